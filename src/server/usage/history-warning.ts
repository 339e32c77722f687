/** Tells a program that has opened a store without a retention when the store consists mostly of history. */
import { byteSizeText } from "../../base/byte-size.ts";
import type { Logger } from "../../io/index.ts";
import type { Store } from "../../mvcc/index.ts";
import type { SpaceAccount } from "../quotas/space-account.ts";

export interface HistoryWarningParts {
  readonly store: Pick<Store, "revision">;
  readonly account: Pick<SpaceAccount, "usedBytes" | "use">;
  readonly hasRetention: () => boolean;
  readonly logger: Logger;
}

const HISTORY_BYTES_MIN = 256 * 1024 * 1024;
/** Ratio of history to live data from which the warning is due. */
const HISTORY_RATIO_MIN = 10;

export class HistoryWarning {
  readonly #parts: HistoryWarningParts;
  readonly #startRevision: number;
  #hasWarned = false;

  constructor(parts: HistoryWarningParts) {
    this.#parts = parts;
    this.#startRevision = parts.store.revision();
  }

  /** Checks after each write instead of periodically, because a script may run for only a moment. */
  onApplied(): void {
    const { store, account, hasRetention, logger } = this.#parts;
    if (this.#hasWarned || account.usedBytes() <= HISTORY_BYTES_MIN || hasRetention()) return;
    // A program that has just gained the option sets the retention before its first write.
    if (store.revision() === this.#startRevision) return;
    const { historyBytes, liveBytes } = account.use();
    if (historyBytes <= Math.max(HISTORY_BYTES_MIN, liveBytes * HISTORY_RATIO_MIN)) return;
    this.#hasWarned = true;
    logger.warn(
      "most of the store consists of overwritten and deleted values, which are kept until it is full; " +
        'to remove them earlier, pass an option such as { history: "1h" } to open',
      { history: byteSizeText(historyBytes), live: byteSizeText(liveBytes) },
    );
  }
}
