/**
 * Warns when a sync of the write-ahead log hangs. The warning tells operators why the member is slow,
 * and why it may have stepped down (raft/disk-comparison.ts).
 */
import type { Logger } from "../../io/index.ts";

/** Election timeouts without a stalled sync after which the disk counts as recovered. */
const RECOVERY_ELECTIONS = 10;

export class DiskWatch {
  readonly #logger: Logger;
  readonly #limitMs: number;
  #isStalled = false;
  /** Time at which a sync was last seen stalled, or null if the disk has recovered since. */
  #lastStallMs: number | null = null;
  /** Number of syncs that took an election timeout or longer. */
  stalls = 0;

  constructor(logger: Logger, limitMs: number) {
    this.#logger = logger;
    this.#limitMs = limitMs;
  }

  isStalled(stalledMs: number): boolean {
    return stalledMs >= this.#limitMs;
  }

  /** Called at every tick. */
  note(stalledMs: number, nowMs: number): void {
    const wasStalled = this.#isStalled;
    const lastStallMs = this.#lastStallMs;
    this.#isStalled = this.isStalled(stalledMs);
    if (this.#isStalled) {
      if (!wasStalled) this.stalls++;
      this.#lastStallMs = nowMs;
      if (lastStallMs !== null) return;
      this.#logger.warn(
        "a WAL sync has been stalled for an election timeout; this " +
          "member will not campaign until the disk recovers, and steps down if the others are faster",
        { "stalled-ms": Math.round(stalledMs) },
      );
    } else if (lastStallMs !== null && nowMs - lastStallMs >= RECOVERY_ELECTIONS * this.#limitMs) {
      this.#lastStallMs = null;
      this.#logger.info("the WAL disk has recovered; syncs are completing again");
    }
  }
}
