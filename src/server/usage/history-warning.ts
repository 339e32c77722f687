/** Warns a program if a store without a retention consists mostly of history, and limits that in a new store. */
import { byteSizeText } from "../../base/byte-size.ts";
import type { Clock, Logger } from "../../io/index.ts";
import type { Store } from "../../mvcc/index.ts";
import type { SpaceAccount } from "../quotas/space-account.ts";

export interface HistoryWarningParts {
  readonly store: Pick<Store, "revision">;
  readonly account: Pick<SpaceAccount, "usedBytes" | "use">;
  readonly hasRetention: () => boolean;
  /** Discards up to half of the history. Absent if the store keeps it until it is full. */
  readonly halve?: (() => void) | undefined;
  readonly clock: Clock;
  readonly logger: Logger;
}

const HISTORY_BYTES_MIN = 256 * 1024 * 1024;
/** Ratio of history to live data from which the warning is due. */
const HISTORY_RATIO_MIN = 10;
/** Minimum time between two compactions, each of which reads all live data. */
const HALVE_MS = 60_000;

export class HistoryWarning {
  readonly #parts: HistoryWarningParts;
  readonly #startRevision: number;
  #hasWarned = false;
  #halveMs = Number.NEGATIVE_INFINITY;

  constructor(parts: HistoryWarningParts) {
    this.#parts = parts;
    this.#startRevision = parts.store.revision();
  }

  /** Checks after each write instead of periodically, because a script may run for only a moment. */
  onApplied(): void {
    const { store, account, hasRetention, halve, clock, logger } = this.#parts;
    if (account.usedBytes() <= HISTORY_BYTES_MIN || hasRetention()) return;
    if (halve ? clock.monotonicMs() < this.#halveMs : this.#hasWarned) return;
    // A program that has just gained the option sets the retention before its first write.
    if (store.revision() === this.#startRevision) return;
    const { historyBytes, liveBytes } = account.use();
    if (historyBytes <= Math.max(HISTORY_BYTES_MIN, liveBytes * HISTORY_RATIO_MIN)) return;
    if (halve) this.#halveMs = clock.monotonicMs() + HALVE_MS;
    halve?.();
    if (this.#hasWarned) return;
    this.#hasWarned = true;
    logger.warn(
      "most of the store consists of overwritten and deleted values, " +
        (halve
          ? "so the oldest ones are removed after an hour"
          : "which are kept until it is full") +
        '; to choose how long they stay, pass an option such as { history: "1h" } to open',
      { history: byteSizeText(historyBytes), live: byteSizeText(liveBytes) },
    );
  }
}
