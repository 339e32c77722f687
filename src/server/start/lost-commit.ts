/**
 * Recovers from a disk that dropped a write of the database's last commit. The database returns to the
 * commit before, and the member applies the missing entries again, as it does after a crash.
 */
import type { MemberPaths } from "../../base/member-paths.ts";
import { findLostCommit } from "../../bbolt/index.ts";
import { appliedIndexIn } from "../../database/index.ts";
import type { Disk, DiskFile, Logger } from "../../io/index.ts";
import { verifyLog, WalDamage } from "../../wal/index.ts";

/** Changes nothing unless the log has the entries. `file` is the locked database. Throws DiskError. */
export function discardLostCommit(
  { disk, logger }: { readonly disk: Disk; readonly logger: Logger },
  { walDirectory }: MemberPaths,
  file: DiskFile,
): void {
  const lost = findLostCommit(file);
  if (lost === null) return;
  const appliedIndex = appliedIndexIn(lost.previous);
  if (!continuesFrom(disk, walDirectory, appliedIndex)) return;
  lost.discard();
  logger.warn("the disk lost a write to the database file; recovering from the write-ahead log", {
    path: file.path,
    page: lost.damage.pageId,
    reason: lost.damage.reason,
    "applied-index": appliedIndex,
  });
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
