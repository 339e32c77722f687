import { utf8 } from "../../base/bytes.ts";
import { TreeFile } from "../../bbolt/index.ts";
import type { Disk } from "../../io/index.ts";
import { BUCKET_NAMES } from "../buckets.ts";

/** Replaces the file "db" with one that has every bucket except that of the alarms. */
export function withoutAlarms(disk: Disk): void {
  disk.remove("db");
  const tree = TreeFile.open(disk.open("db", { create: true }), { pageCacheBytes: 0 });
  const write = tree.beginWrite();
  for (const name of BUCKET_NAMES) if (name !== "alarm") write.root().createBucket(utf8(name));
  write.commitNow();
  tree.close();
}
