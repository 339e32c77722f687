/** Finds and creates the server's buckets in a tree. */
import { assert } from "../base/assert.ts";
import type { BucketReader, BucketWriter, TreeFile } from "../bbolt/index.ts";
import {
  BUCKET_NAMES,
  type BucketName,
  bucketNameBytes,
  META_CONSISTENT_INDEX,
} from "./buckets.ts";
import { numberOf } from "./revision-key.ts";

/** Creates the buckets that the file lacks, durably. */
export function createBuckets(tree: TreeFile): void {
  const reader = tree.beginRead();
  const missing = BUCKET_NAMES.some(
    (name) => reader.root().bucket(bucketNameBytes(name)) === undefined,
  );
  reader.close();
  if (!missing) return;
  const writer = tree.beginWrite();
  for (const name of BUCKET_NAMES) writer.root().createBucketIfMissing(bucketNameBytes(name));
  writer.commitNow();
}

/** Returns the last log entry whose effects are in a state. */
export function appliedIndexIn(root: BucketReader): number {
  return numberOf(bucketOf(root, "meta").get(META_CONSISTENT_INDEX));
}

export function bucketOf(root: BucketWriter, name: BucketName): BucketWriter;
export function bucketOf(root: BucketReader, name: BucketName): BucketReader;
export function bucketOf(root: BucketReader, name: BucketName): BucketReader {
  const bucket = root.bucket(bucketNameBytes(name));
  assert(bucket !== undefined, `bucket ${name} exists`);
  return bucket;
}
