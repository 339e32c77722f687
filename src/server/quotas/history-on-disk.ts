/**
 * Decides when history must give way to the disk. It may grow the file to a third of the sum of the file's size and the
 * free space, which leaves room for a restore test or a received snapshot. Live data may grow the file beyond that.
 */
import type { Database } from "../../database/index.ts";
import type { SpaceAccount } from "./space-account.ts";

export interface HistoryOnDiskParts {
  readonly account: SpaceAccount;
  readonly database: Pick<Database, "fileBytes" | "openReadTransactions">;
}

const DISK_FRACTION = 1 / 3;
/** A compaction starts at this fraction of the limit, because writes continue while it runs. */
const START_FRACTION = 7 / 8;
/** Smallest fraction of the database that is worth a compaction, which reads all live data. */
const HISTORY_FRACTION_MIN = 1 / 8;

export class HistoryOnDisk {
  readonly #parts: HistoryOnDiskParts;
  /** Size of the file when it last had a reason to grow, other than history. */
  #acceptedBytes: number;
  /** True if the disk has been full since before the latest compaction, which therefore did not help. */
  #isFutile = false;

  constructor(parts: HistoryOnDiskParts) {
    this.#parts = parts;
    this.#acceptedBytes = parts.database.fileBytes();
  }

  isExceeded(): boolean {
    const { account, database } = this.#parts;
    if (this.#isFutile && this.#isDiskFull()) return false;
    this.#isFutile = false;
    const fileBytes = database.fileBytes();
    const limitBytes = (fileBytes + account.freeDiskBytes()) * DISK_FRACTION;
    if (fileBytes <= limitBytes || database.openReadTransactions() > 0) this.accept();
    const usedBytes = account.usedBytes();
    // A large value needs adjacent free pages, so the file can also grow while many pages are free.
    const hasGrown = fileBytes > this.#acceptedBytes;
    if (!hasGrown && usedBytes < Math.max(limitBytes, fileBytes) * START_FRACTION) return false;
    if (account.use().historyBytes >= usedBytes * HISTORY_FRACTION_MIN) return true;
    this.accept();
    return false;
  }

  /** Accepts the current size of the file, so that only further growth causes a compaction. */
  accept(): void {
    this.#acceptedBytes = this.#parts.database.fileBytes();
  }

  /** Notes that this member has requested a compaction for the disk. */
  noteCompaction(): void {
    this.#isFutile = this.#isDiskFull();
  }

  #isDiskFull(): boolean {
    const { account } = this.#parts;
    return account.freeDiskBytes() < account.diskReserveBytes();
  }
}
