/** Searches the log for membership changes. */
import type { Disk } from "../io/index.ts";
import type { Entry } from "../raft/index.ts";
import { listSegments, readPastDamage } from "./recovery.ts";
import { Replay } from "./replay.ts";
import type { SnapshotMark } from "./types.ts";
import { WalDamage } from "./wal-damage.ts";

/**
 * Returns the membership changes after the entry `start`, oldest first. Returns null if the log
 * does not continue from there: it begins later, a received snapshot replaced it, or it is damaged.
 * Throws DiskError.
 */
export function membershipEntriesAfter(
  disk: Disk,
  directory: string,
  start: SnapshotMark,
): readonly Entry[] | null {
  const newReplay = (): Replay => new Replay(start.index, start.index, "membership");
  try {
    const segments = listSegments(disk, directory);
    const { replay, end } = readPastDamage(disk, directory, segments, start.index, newReplay);
    const { index, term } = replay.previous;
    const continues = index === start.index && (term === start.term || term === -1);
    return continues && !(end instanceof WalDamage) ? replay.entries : null;
  } catch (error) {
    if (error instanceof WalDamage) return null;
    throw error;
  }
}
