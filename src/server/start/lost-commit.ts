/**
 * Recovers from a disk that dropped a write of the database's last commit. The database returns to the
 * commit before, and the member applies the missing entries again, as it does after a crash.
 */
import type { MemberPaths } from "../../base/member-paths.ts";
import { findLostCommit, type LostCommit } from "../../bbolt/index.ts";
import { appliedIndexIn } from "../../database/index.ts";
import type { Disk, DiskFile, Logger } from "../../io/index.ts";
import { verifyLog, WalDamage } from "../../wal/index.ts";

/** Changes nothing unless the log has the entries. `file` is the locked database. Throws DiskError. */
export function discardLostCommit(
  { disk, logger }: { readonly disk: Disk; readonly logger: Logger },
  { walDirectory }: MemberPaths,
  file: DiskFile,
): void {
  const lost = findRepeatableCommit(disk, walDirectory, file);
  if (lost === null) return;
  const appliedIndex = appliedIndexIn(lost.previous);
  lost.discard();
  logger.warn("the disk lost a write to the database file; recovering from the write-ahead log", {
    path: file.path,
    page: lost.damage.pageId,
    reason: lost.damage.reason,
    "applied-index": appliedIndex,
  });
}

/** Returns the last commit of the locked database if it is incomplete and the log has its entries. */
export function findRepeatableCommit(
  disk: Disk,
  walDirectory: string,
  file: DiskFile,
): LostCommit | null {
  const lost = findLostCommit(file);
  return lost !== null && continuesFrom(disk, walDirectory, appliedIndexIn(lost.previous))
    ? lost
    : null;
}

function continuesFrom(disk: Disk, walDirectory: string, index: number): boolean {
  if (!disk.exists(walDirectory)) return false;
  try {
    const { verdict, previous, lastIndex } = verifyLog(disk, walDirectory);
    return verdict !== "damaged" && previous.index <= index && index <= lastIndex;
  } catch (error) {
    if (error instanceof WalDamage) return false;
    throw error;
  }
}
