import type { RestorePoint } from "../../../base/revision-rules.ts";
import { latestRevision } from "../../../database/index.ts";
import type { Disk } from "../../../io/index.ts";
import { WriteTimes } from "../../../mvcc/index.ts";
import { openFileDatabase } from "../file-store.ts";

/** Returns the revision of a verified database or snapshot, and the latest time that it has recorded. */
export function readRestorePoint(disk: Disk, path: string): RestorePoint {
  const database = openFileDatabase(disk.open(path, { readOnly: true }));
  try {
    const wallMs = new WriteTimes(database).latestSecond() * 1000;
    return { revision: latestRevision(database), wallMs };
  } finally {
    database.close();
  }
}
