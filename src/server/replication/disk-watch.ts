/**
 * Warns when a sync of the write-ahead log hangs. The warning tells operators why the member is slow,
 * and why it may have stepped down (raft/disk-comparison.ts).
 */
import type { Logger } from "../../io/index.ts";

export class DiskWatch {
  readonly #logger: Logger;
  readonly #limitMs: number;
  #isStalled = false;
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
  note(stalledMs: number): void {
    if (this.isStalled(stalledMs) === this.#isStalled) return;
    this.#isStalled = !this.#isStalled;
    if (this.#isStalled) {
      this.stalls++;
      this.#logger.warn(
        "a WAL sync has been stalled for an election timeout; this " +
          "member will not campaign until the disk recovers, and steps down if the others are faster",
        { "stalled-ms": Math.round(stalledMs) },
      );
    } else this.#logger.info("the WAL disk has recovered; syncs are completing again");
  }
}
