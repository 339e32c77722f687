/**
 * The image of a restore is a database with the keys, leases and users of a source, and nothing about a cluster.
 * At the restore's log entry, the image receives everything else from the live database and then replaces it.
 */
import type * as z from "zod/mini";
import { imageSummary } from "../../api/answers/restore-status.ts";
import { assert } from "../../base/assert.ts";
import { utf8, utf8Text } from "../../base/bytes.ts";
import { parseStored } from "../../base/stored-json.ts";
import {
  type BucketName,
  type Database,
  DatabaseDamage,
  type LastRestore,
  latestRevision,
  META_CONF_STATE,
  META_FINISHED_COMPACTION,
  META_SCHEDULED_COMPACTION,
  META_STORAGE_VERSION,
  readEndedRestores,
  readLastRestore,
  revisionKey,
  writeEndedRestores,
  writeLastRestore,
} from "../../database/index.ts";
import { raiseAuthRevision } from "../auth/index.ts";
import { NeededRelease } from "../cluster/index.ts";
import { CommandKind } from "./command.ts";
import { IdempotencyRecords } from "./idempotency-records.ts";
import { type RestoreRequest, revisionAfterRestore } from "./restore-request.ts";

export const AUTH_BUCKETS: readonly BucketName[] = ["auth", "authUsers", "authRoles"];
const CLUSTER_BUCKETS: readonly BucketName[] = ["members", "members_removed", "cluster", "alarm"];
const META_IMAGE = utf8("cairnImage");

export type ImageSummary = Readonly<z.output<typeof imageSummary>>;

/** Completes an image whose rows have been copied. */
export function sealImage(image: Database, summary: ImageSummary): void {
  markCompacted(image, summary.sourceRevision);
  image.put("meta", META_IMAGE, utf8(JSON.stringify(summary)));
}

/** Throws DatabaseDamage if the database is not an image. */
export function readImageSummary(image: Database): ImageSummary {
  const value = image.get("meta", META_IMAGE);
  if (value === undefined) throw new DatabaseDamage(image.path, "it is not the image of a restore");
  return parseStored(utf8Text(value), "the summary of an image", imageSummary);
}

/**
 * Turns an image into the state after its log entry. The caller commits the image, and then replaces the live
 * database with it. The result depends only on the arguments, and the work does not depend on the number of keys.
 * An image that has already been adopted is left unchanged, so the call can be repeated after a crash.
 */
export function adoptImage(
  image: Database,
  live: Database,
  entry: { readonly index: number; readonly term: number },
  request: RestoreRequest,
): LastRestore {
  if (image.appliedIndex() === entry.index) return readLastRestore(image)!;
  assert(live.appliedIndex() === entry.index - 1, "the entries before a restore must be applied");
  if (readImageSummary(image).sourceRevision !== request.sourceRevision) {
    throw new DatabaseDamage(image.path, "it is the image of another restore");
  }
  image.delete("meta", META_IMAGE);
  for (const bucket of CLUSTER_BUCKETS) replaceBucket(image, live, bucket);
  if (request.withUsers) raiseAuthRevision(image, live);
  else for (const bucket of AUTH_BUCKETS) replaceBucket(image, live, bucket);
  for (const key of [META_CONF_STATE, META_STORAGE_VERSION]) {
    const value = live.get("meta", key);
    if (value !== undefined) image.put("meta", key, value.slice());
  }
  new IdempotencyRecords(live).copyTo(image);
  new NeededRelease(image).note(CommandKind.restore);
  const previousRevision = Math.max(1, latestRevision(live));
  const revision = revisionAfterRestore(previousRevision, request);
  // etcd's tools take the revision from the last row.
  image.appendRevision(revision, 0, false, new Uint8Array(0));
  markCompacted(image, revision);
  const restore = { id: request.id, index: entry.index, previousRevision, revision };
  writeLastRestore(image, restore);
  writeEndedRestores(image, [...readEndedRestores(live), request.id]);
  image.setApplied(entry.index, entry.term);
  return restore;
}

/** An image has no history, so the compaction is recorded as finished. */
function markCompacted(image: Database, revision: number): void {
  for (const key of [META_SCHEDULED_COMPACTION, META_FINISHED_COMPACTION]) {
    image.put("meta", key, revisionKey(revision, 0, false));
  }
}

function replaceBucket(target: Database, source: Database, bucket: BucketName): void {
  const keys: Uint8Array[] = [];
  target.forEach(bucket, (key) => keys.push(key.slice()));
  for (const key of keys) target.delete(bucket, key);
  source.forEach(bucket, (key, value) => target.put(bucket, key.slice(), value.slice()));
}
