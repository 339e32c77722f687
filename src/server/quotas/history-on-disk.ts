/**
 * Decides when history must give way to the disk. It may grow the file to a third of the space that the member can
 * use, which leaves room for a restore test or a received snapshot. Live data may grow the file beyond that.
 *
 * If other files fill the disk of a follower that the cluster can spare, its history is not compacted for that disk,
 * because all members would lose it.
 */

import { HISTORY_DISK_SHARE } from "../../base/disk-budget.ts";
import type { Database } from "../../database/index.ts";
import type { SpaceAccount } from "./space-account.ts";

export interface HistoryOnDiskParts {
  readonly account: SpaceAccount;
  readonly database: Pick<Database, "fileBytes" | "sizeBytes" | "openReadTransactions">;
  readonly defragmenter: { run(done: () => void): void };
  /** Returns whether this member is a follower without which a quorum is connected. */
  readonly isDispensable: () => boolean;
}

/** A compaction starts at this fraction of the limit, because writes continue while it runs. */
const START_FRACTION = 7 / 8;
/** Writes wait for it from this fraction on, because commits also need free pages. */
const DELAY_FRACTION = 15 / 16;
/** Smallest fraction of the database that is worth a compaction, which reads all live data. */
const HISTORY_FRACTION_MIN = 1 / 8;
/** Smallest fraction of the database for which writes wait, instead of growing the file. */
const DELAYING_FRACTION_MIN = 1 / 4;

export class HistoryOnDisk {
  readonly #parts: HistoryOnDiskParts;
  /** Part of the file that history may fill even beyond the limit, because history did not grow it beyond the limit. */
  #keptBytes: number;
  /** True during a defragmentation, and after it until the next compaction. */
  #isDefragmented = false;

  constructor(parts: HistoryOnDiskParts) {
    this.#parts = parts;
    this.#keptBytes = parts.database.fileBytes();
  }

  isExceeded(): boolean {
    const { account, database } = this.#parts;
    const fileBytes = database.fileBytes();
    if (fileBytes <= Math.max(this.#keptBytes, this.#limitBytes())) this.#keptBytes = fileBytes;
    const usedBytes = account.usedBytes();
    if (usedBytes < this.#ceilingBytes() * START_FRACTION) return false;
    if (account.use().historyBytes >= usedBytes * HISTORY_FRACTION_MIN) return !this.#isExcused();
    // Live data has grown the file.
    this.#keptBytes = fileBytes;
    return false;
  }

  /** Returns whether a write would grow the file beyond its limit, although a compaction is about to make room. */
  shouldDelay(bytes: number): boolean {
    const { account } = this.#parts;
    const usedBytes = account.usedBytes();
    const pendingBytes = account.pendingBytes();
    if (usedBytes + pendingBytes + bytes <= this.#ceilingBytes() * DELAY_FRACTION) return false;
    if (account.use().historyBytes < usedBytes * DELAYING_FRACTION_MIN) return false;
    return !this.#isExcused() && (pendingBytes > 0 || this.isExceeded());
  }

  /** Returns to the disk what a burst, an open snapshot or scattered free pages have added to the file. */
  returnExcess(): void {
    const { account, database, defragmenter } = this.#parts;
    const ceilingBytes = this.#ceilingBytes();
    if (this.#isDefragmented || database.sizeBytes() <= ceilingBytes) return;
    if (account.usedBytes() > ceilingBytes * START_FRACTION) return;
    if (this.#isExcused() || database.openReadTransactions() > 0) return;
    this.#isDefragmented = true;
    defragmenter.run(() => {});
  }

  noteCompaction(): void {
    this.#isDefragmented = false;
  }

  #limitBytes(): number {
    return this.#parts.account.usableDiskBytes() * HISTORY_DISK_SHARE;
  }

  /** Returns the size up to which history may fill the database. */
  #ceilingBytes(): number {
    return Math.max(this.#limitBytes(), this.#keptBytes);
  }

  #isExcused(): boolean {
    return this.#parts.account.isDiskCrowded() && this.#parts.isDispensable();
  }
}
