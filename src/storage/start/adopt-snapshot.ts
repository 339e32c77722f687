/**
 * Finishes or removes a snapshot that was being received when the process ended. Called once at a
 * start, under the lock of the database file, before the database and the log are opened.
 *
 * A received snapshot is the member's state from the moment that its mark in the write-ahead log is
 * durable. So:
 *
 *   newest mark > the database's applied index   the snapshot becomes the database (its file was made durable
 *                                                before the mark)
 *   otherwise                                    the snapshot is removed: the database is at least as new, or the
 *                                                mark was never written
 *
 * Running it again after another crash ends in the same state.
 */

import { DatabaseImage } from "../../database/index.ts";
import { attempt, type Disk, type Logger } from "../../io/index.ts";
import { makeLogDurable, newestSnapshotMark } from "../../wal/index.ts";
import { ReceivedSnapshots } from "../install/received-snapshots.ts";
import { switchDatabase } from "../install/switch-database.ts";
import { DamagedFiles } from "./start-problem.ts";

export interface AdoptionOptions {
  readonly disk: Disk;
  readonly logger: Logger;
  readonly snapshotDirectory: string;
  readonly databasePath: string;
  readonly walDirectory: string;
  /** True if there is a write-ahead log. */
  readonly hasLog: boolean;
}

/**
 * Returns the index of the snapshot that replaced the database, or 0. Handles opened earlier then
 * still refer to the old file (`DiskFile.isCurrent`). Throws StartProblem, WalDamage or DiskError.
 */
export function adoptReceivedSnapshot(options: AdoptionOptions): number {
  const { disk, snapshotDirectory } = options;
  const files = new ReceivedSnapshots(disk, snapshotDirectory);
  // A file that cannot be removed only takes up space.
  for (const name of files.parts()) attempt(() => disk.remove(`${snapshotDirectory}/${name}`));
  const present = files.present();
  if (present.length === 0) return 0;
  const adopted = options.hasLog ? adopt(options, files) : 0;
  for (const index of present) files.discard(index);
  return adopted;
}

function adopt(options: AdoptionOptions, files: ReceivedSnapshots): number {
  const { disk, logger, databasePath, walDirectory } = options;
  const mark = newestSnapshotMark(disk, walDirectory);
  if (mark === null) return 0;
  const own = appliedIndexOf(disk, databasePath);
  if (typeof own === "number" && own >= mark.index) return 0;
  const path = files.pathOf(mark.index);
  if (!disk.exists(path)) {
    // Opening the database reports what is wrong with it.
    if (typeof own === "string") return 0;
    throw new DamagedFiles(
      "failed to find database snapshot file (snap: snapshot file doesn't exist): " +
        "the write-ahead log continues from a received snapshot at index " +
        `${mark.index}, but neither the database nor ${path} has reached that index; ` +
        "restore this member, or remove it from the cluster and add it again",
    );
  }
  const received = appliedIndexOf(disk, path);
  if (typeof received === "string") throw new DamagedFiles(received);
  if (received !== mark.index) {
    throw new DamagedFiles(
      `the received snapshot ${path} contains the state at index ${received}, ` +
        "which is not the expected index; the file has been replaced",
    );
  }
  logger.info("Recovering from snapshot backend", { path, "snapshot-index": mark.index });
  // After a kill the mark may exist only in the system's memory. It must not be lost while the new
  // database survives.
  makeLogDurable(disk, walDirectory);
  switchDatabase(disk, path, databasePath);
  return mark.index;
}

/** Returns a text if the file cannot be read. */
function appliedIndexOf(disk: Disk, path: string): number | string {
  const image = DatabaseImage.open(disk, path);
  if (typeof image === "string") return image;
  try {
    return image.appliedIndex;
  } finally {
    image.close();
  }
}
