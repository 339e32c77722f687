/**
 * Makes a member of a cluster accept no entries while its log is about to fill the disk. The log is released only
 * after a snapshot, and once the archive has it, so a burst can outrun that. A follower then falls behind, and a leader
 * holds proposals back. The wait is limited, because it cannot help if something else has filled the disk.
 */
import type { Clock } from "../../io/index.ts";
import type { FreeSpace } from "./free-space.ts";
import type { SpaceAccount } from "./space-account.ts";

export interface DiskBackpressureParts {
  readonly account: Pick<SpaceAccount, "isDiskExhausted" | "measureDisk">;
  readonly free: Pick<FreeSpace, "databaseBytes" | "isOutdated">;
  readonly wal: { readonly sizeBytes: number };
  readonly logTrimmer: { isPending(): boolean; shrink(done: () => void): void };
  readonly clock: Clock;
  /** A single voter rejects writes instead. */
  readonly isSingleVoter: () => boolean;
  readonly isLeader: () => boolean;
}

const WAIT_MS_MAX = 3000;
/** Time for which a leader waits for the archive to take its log. */
const READER_WAIT_MS = 2000;

export class DiskBackpressure {
  readonly #parts: DiskBackpressureParts;
  /** Start of the current shortage, or Infinity. */
  #sinceMs = Number.POSITIVE_INFINITY;

  constructor(parts: DiskBackpressureParts) {
    this.#parts = parts;
  }

  /** Returns whether new entries must wait, and releases what it can of the log. */
  holdsEntries(): boolean {
    const { account, free, wal, logTrimmer, clock, isSingleVoter } = this.#parts;
    if (wal.sizeBytes > free.databaseBytes / 2 && free.isOutdated()) account.measureDisk();
    if (wal.sizeBytes <= free.databaseBytes || !account.isDiskExhausted() || isSingleVoter()) {
      this.#sinceMs = Number.POSITIVE_INFINITY;
      return false;
    }
    const nowMs = clock.monotonicMs();
    this.#sinceMs = Math.min(this.#sinceMs, nowMs);
    if (nowMs - this.#sinceMs >= WAIT_MS_MAX) return false;
    if (!logTrimmer.isPending()) logTrimmer.shrink(ignore);
    return true;
  }

  /**
   * Returns whether the log can no longer be kept for the archive, which then needs a new base. A follower gives it up
   * sooner than a leader, because it keeps the log only in case it becomes the leader.
   */
  abandonsReaders(): boolean {
    const { free, wal, clock, isSingleVoter, isLeader } = this.#parts;
    if (isLeader()) return clock.monotonicMs() - this.#sinceMs >= READER_WAIT_MS;
    return wal.sizeBytes > free.databaseBytes && !isSingleVoter();
  }
}

function ignore(): void {}
