/**
 * Ends transfers of the database that make no progress. No page can be reused while a transfer is open, so the file
 * would otherwise grow with every write. The closer the pinned pages are to the quota, the shorter the timeout is.
 */
import type { Database, DatabaseSnapshot } from "../../database/index.ts";
import type { Clock, Logger } from "../../io/index.ts";
import type { SpaceAccount } from "./space-account.ts";

export interface StalledReadersParts {
  readonly account: SpaceAccount;
  readonly database: Pick<Database, "transfers" | "pinnedBytes">;
  /** Returns true if the database is in memory, and memory is short. */
  readonly lacksMemory: () => boolean;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Time without progress that is tolerated, by the fraction of the quota that is pinned, in descending order. */
const PATIENCE: readonly { readonly fraction: number; readonly stalledMs: number }[] = [
  { fraction: 3 / 4, stalledMs: 2000 },
  { fraction: 1 / 2, stalledMs: 30_000 },
];

export class StalledReaders {
  readonly #parts: StalledReadersParts;
  readonly #progress = new WeakMap<DatabaseSnapshot, { reads: number; sinceMs: number }>();

  constructor(parts: StalledReadersParts) {
    this.#parts = parts;
  }

  check(): void {
    const { account, database, lacksMemory, clock, logger } = this.#parts;
    if (database.transfers.size === 0) return;
    const nowMs = clock.monotonicMs();
    const pinnedBytes = database.pinnedBytes();
    const pinned = lacksMemory() ? 1 : pinnedBytes / account.limits.quotaBytes;
    const patienceMs = PATIENCE.find(({ fraction }) => pinned >= fraction)?.stalledMs ?? Infinity;
    for (const transfer of database.transfers) {
      const progress = this.#progress.get(transfer);
      if (progress?.reads !== transfer.reads) {
        this.#progress.set(transfer, { reads: transfer.reads, sinceMs: nowMs });
      } else if (nowMs - progress.sinceMs >= patienceMs) {
        logger.warn(
          "ending a stalled transfer of the database, because it keeps space from being reused",
          {
            "stalled-seconds": Math.round((nowMs - progress.sinceMs) / 1000),
            "pinned-bytes": pinnedBytes,
          },
        );
        transfer.revoke();
      }
    }
  }
}
