/**
 * Divides a member's disk, and says how much of it must be free. The member, `doctor`, the alert CairnDiskAlmostFull
 * and restores all take their figures from here.
 */
import { assert } from "./assert.ts";

/** Share of the member's space up to which history may grow the database. A second database needs as much. */
export const HISTORY_DISK_SHARE: number = 1 / 3;
/** Shares of the space that the database leaves: for the log that is kept for peers, and for one segment. */
export const PEER_LOG_DISK_SHARE: number = 1 / 3;
export const SEGMENT_DISK_SHARE: number = 1 / 16;
/** Share of the free space for entries that the database does not hold durably yet. Both files store them. */
export const BACKLOG_DISK_SHARE: number = 1 / 8;
/** Reserve on each disk for the last admitted write, the log between two trims, and the pages that commits copy. */
export const DISK_RESERVE_BYTES: number = 5 << 20;

/** Space that a second database must leave free. At most, it is one segment of the log. */
const SPARE_BYTES = { min: 2 << 20, max: 64e6 };
/** Space that a member should have beside a second database. At most, it is four segments. */
const HEADROOM_BYTES = { min: 16e6, max: 256e6 };

// The log has a current and a next segment.
const LOG_SHARE = (1 - HISTORY_DISK_SHARE) * (PEER_LOG_DISK_SHARE + 2 * SEGMENT_DISK_SHARE);
assert(2 * HISTORY_DISK_SHARE + LOG_SHARE <= 1, "two databases and the log fit on the disk");
assert(2 * BACKLOG_DISK_SHARE < 1, "the backlog fits into the free space");
assert(DISK_RESERVE_BYTES + SPARE_BYTES.min <= HEADROOM_BYTES.min, "the reserve fits the headroom");

/** Returns the space that must remain free while a second database is written. */
export function spareDiskBytes(databaseBytes: number, capacityBytes: number = 0): number {
  return margin(SPARE_BYTES, databaseBytes, capacityBytes);
}

/** Returns the free space that a member should have for the log and a second database. */
export function neededDiskBytes(databaseBytes: number, capacityBytes: number = 0): number {
  return databaseBytes + margin(HEADROOM_BYTES, databaseBytes, capacityBytes);
}

/** A margin grows with the database, and with the size of the disk because the log's segments do. */
function margin(limits: typeof SPARE_BYTES, databaseBytes: number, capacityBytes: number): number {
  const bytes = Math.ceil(Math.max(databaseBytes / 4, capacityBytes * SEGMENT_DISK_SHARE));
  return Math.min(limits.max, Math.max(limits.min, bytes));
}
