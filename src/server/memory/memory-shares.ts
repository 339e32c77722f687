/**
 * Divides a memory limit into shares for everything that grows with clients' requests. Together the
 * shares leave room for the key index and the runtime.
 */
const MIB = 1024 * 1024;

export interface MemoryShares {
  /** Answers that clients have not read yet. */
  readonly answerBytes: number;
  /** Requests that are incomplete or not yet handled. */
  readonly requestBytes: number;
  /** Events that wait in one watch stream. */
  readonly watchQueueBytes: number;
  /**
   * Rows of the database's open batch. They take about four times as much memory, because each is
   * also copied into a page, and because the previous batch may still be committing.
   */
  readonly batchBytes: number;
  /** Records that are cached in the form of a range response. */
  readonly recordCacheBytes: number;
  /**
   * Fraction of the page cache that may be used. Its pages were read at different times, so they keep
   * several times their size resident in partly empty blocks of the allocator.
   */
  readonly pageCachePart: number;
}

/** Largest shares, used when the process has no memory limit. */
const WIDEST = {
  answerBytes: 512 * MIB,
  requestBytes: 512 * MIB,
  watchQueueBytes: MIB,
  batchBytes: 64 * MIB,
  recordCacheBytes: 32 * MIB,
};

/** Divisor of the limit for each share. */
const PART = 8;
/** Even under pressure, a few large writes can wait for a compaction. */
const REQUEST_BYTES_MIN = 8 * MIB;
const REQUEST_PART_MAX = 32;
/**
 * Divisor of the shares at the first mark. That of requests is only halved there, to what the log accepts, because the
 * body of an HTTP write counts toward it while the write waits.
 */
export const FIRST_MARK_DIVISOR = 4;
const LOG_BYTES_MAX = 512 * MIB;
const PAGE_CACHE_PART = 16;
const WATCH_QUEUE_PART = 1024;
const MEMORY_LOG_PART = 64;
const MEMORY_LOG_BYTES_MAX = 32 * MIB;
const BATCH_PART = 64;
const RECORD_CACHE_PART = 32;
const AUTH_ROW_PART = 64;

/** Returns the page cache's share of a memory limit. */
export function pageCacheShare(limitBytes: number): number {
  return Math.floor(limitBytes / PAGE_CACHE_PART);
}

/** Returns the maximum size of one role or user. Every change of it makes several copies. */
export function authRowShare(limitBytes: number): number {
  return Math.floor(limitBytes / AUTH_ROW_PART);
}

/** Returns the share of the write-ahead log of a member that keeps its files in memory. */
export function memoryLogShare(limitBytes: number): number {
  return Math.min(MEMORY_LOG_BYTES_MAX, Math.floor(limitBytes / MEMORY_LOG_PART));
}

/**
 * Returns the share of a memory limit for log entries in memory (`replication/log-limits.ts`). It
 * does not shrink under pressure, because requests that free memory must pass through the log.
 */
export function logShare(limitBytes: number): number {
  return Math.min(LOG_BYTES_MAX, Math.floor(limitBytes / PART));
}

/** Returns the shares of a limit. Under memory pressure, each is divided further by one of the divisors. */
export function divideMemory(
  limitBytes: number,
  divisor = 1,
  cacheDivisor = divisor,
): MemoryShares {
  const share = (name: keyof typeof WIDEST, part: number, by = divisor): number =>
    Math.min(WIDEST[name], Math.floor(limitBytes / part)) / by;
  return {
    answerBytes: share("answerBytes", PART),
    requestBytes: Math.max(
      share("requestBytes", PART, divisor <= FIRST_MARK_DIVISOR ? Math.min(divisor, 2) : divisor),
      Math.min(REQUEST_BYTES_MIN, limitBytes / REQUEST_PART_MAX),
    ),
    watchQueueBytes: share("watchQueueBytes", WATCH_QUEUE_PART),
    // Smaller batches would save little memory and cost many syncs.
    batchBytes: Math.max(MIB, share("batchBytes", BATCH_PART, cacheDivisor)),
    recordCacheBytes: share("recordCacheBytes", RECORD_CACHE_PART, cacheDivisor),
    pageCachePart: 1 / cacheDivisor,
  };
}
