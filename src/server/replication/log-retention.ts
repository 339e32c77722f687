/**
 * Decides how much of the log stays in memory. Entries that followers will soon need are kept, within a
 * limit; beyond it they are read from disk (`stored-log.ts`). The member asks after each durable commit
 * of its database.
 *
 *   always kept     the last `entriesKept` entries, for members that come back after a short absence
 *   kept if needed  entries that a follower or another reader of the log needs
 *   never kept      more than `bytesMax` in total, or than `bytesKept` if no follower needs the oldest entries
 */

export interface LogRetentionLimits {
  readonly entriesKept: number;
  readonly bytesKept: number;
  readonly bytesMax: number;
}

export const LOG_RETENTION: LogRetentionLimits = {
  entriesKept: 5000,
  bytesKept: 16 * 1024 * 1024,
  bytesMax: 256 * 1024 * 1024,
};

/**
 * Number of the entries for returning members that stay in memory if the others can be read from disk. Entries that
 * live for longer than a few seconds need a full garbage collection, which pauses the member.
 */
export const LOADED_CATCHUP_ENTRIES = 32;

const UNLOADED_BYTES_MIN = 512 * 1024 * 1024;

/**
 * Returns the maximum size of the entries that are kept on disk for followers. If a link outruns the writes, less than
 * the database's size is written during a transfer. As much again is allowed for the time of the installation.
 */
export function unloadedBytesMax(databaseBytes: number): number {
  return Math.max(UNLOADED_BYTES_MIN, 2 * databaseBytes);
}

export interface LogInMemory {
  /** Oldest entry in memory. */
  readonly firstIndex: number;
  readonly appliedIndex: number;
  /** Last entry that the database holds durably. A snapshot can replace entries up to here. */
  readonly durableIndex: number;
  /** Last index that no follower or other reader of the log needs. Infinity if there is none. */
  readonly neededAfter: number;
  /** Size of all entries in memory. */
  readonly bytes: number;
  /** Returns the size of an entry. Called for entries from `firstIndex` on, in order. */
  readonly bytesOf: (index: number) => number;
}

/** Returns the last index to drop, or `firstIndex - 1` to drop nothing. */
export function compactTo(log: LogInMemory, limits: LogRetentionLimits = LOG_RETENTION): number {
  const { firstIndex, appliedIndex, durableIndex, neededAfter } = log;
  // Only entries that a snapshot can replace may be dropped.
  const ceiling = Math.min(appliedIndex, durableIndex);
  const unneeded = Math.min(ceiling, appliedIndex - limits.entriesKept);
  let index = Math.max(Math.min(unneeded, neededAfter), firstIndex - 1);
  let bytes = log.bytes;
  for (let at = firstIndex; at <= index; at++) bytes -= log.bytesOf(at);
  for (; index < ceiling; index++) {
    const bytesLimit = index >= neededAfter ? limits.bytesMax : limits.bytesKept;
    if (bytes <= bytesLimit) break;
    bytes -= log.bytesOf(index + 1);
  }
  return index;
}
