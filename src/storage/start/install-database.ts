/**
 * Puts the database of another member in the place of a corrupt one, while the member is stopped.
 * The log is intact, so no promise of this member is lost. What happens depends on the entry at
 * which the fetched state ends:
 *
 *   in the log, same term     the file becomes the database; the log continues from there
 *   after the end of the log  the log records the file as a snapshot received from another member; then the file
 *                             becomes the database (adopt-snapshot.ts)
 *   before the log begins     rejected, because entries in between are missing
 */
import type { MemberPaths } from "../../base/member-paths.ts";
import type { Disk } from "../../io/index.ts";
import { type WalReport, WriteAheadLog } from "../../wal/index.ts";
import { compareWithLog, type Mismatch } from "../install/compare-history.ts";
import { ReceivedSnapshots } from "../install/received-snapshots.ts";
import { switchDatabase } from "../install/switch-database.ts";
import type { VerifiedDatabase } from "../install/verify-database.ts";

/** Returns the path of a fetched database until it is installed. A start removes such a file. */
export function fetchedPath({ snapshotDirectory }: MemberPaths): string {
  return `${snapshotDirectory}/repair.snap.db.part`;
}

/**
 * Replaces the database by the fetched one. A crash at any point leaves the old database or the new
 * one, with a log that fits it. See SwitchOptions for `releaseOld`. After a Mismatch, nothing has changed.
 * Throws DiskError.
 */
export async function installDatabase(
  disk: Disk,
  paths: MemberPaths,
  fetched: VerifiedDatabase,
  releaseOld: () => void,
): Promise<"in-log" | "ahead" | Mismatch> {
  const comparison = compareWithLog(fetched, disk, paths.walDirectory);
  if ("reason" in comparison) return comparison;
  const { kind, log } = comparison;
  const path = kind === "ahead" ? await replaceLog(disk, paths, fetched, log) : fetchedPath(paths);
  switchDatabase(disk, path, paths.databasePath, { releaseOld });
  return kind;
}

/**
 * Restarts the log from the fetched state, and returns the new path of its file. Term and
 * vote are kept unless the state has a newer term.
 */
async function replaceLog(
  disk: Disk,
  paths: MemberPaths,
  { index, term, release }: VerifiedDatabase,
  report: WalReport,
): Promise<string> {
  const files = new ReceivedSnapshots(disk, paths.snapshotDirectory);
  const path = files.pathOf(index);
  disk.rename(fetchedPath(paths), path);
  disk.syncDirectory(files.directory);
  const { previous } = report;
  const options = { disk, directory: paths.walDirectory };
  const { log, recovered } = WriteAheadLog.open(options, previous.index, previous.index);
  try {
    const own = recovered.hardState;
    const isNewTerm = own.term < term;
    log.requireRelease(release);
    log.replaceBySnapshot(index, term);
    log.append([], {
      term: isNewTerm ? term : own.term,
      vote: isNewTerm ? 0n : own.vote,
      commit: index,
    });
    await flushed(log);
  } finally {
    log.close();
  }
  return path;
}

export function flushed(log: WriteAheadLog): Promise<void> {
  return new Promise((resolve, reject) => {
    log.onFailure = reject;
    log.flush(resolve);
  });
}
