/**
 * Decides when history must give way to the disk. It may grow the file to a third of the sum of the file's size and the
 * free space, which leaves room for a restore test or a received snapshot. Live data may grow the file beyond that.
 *
 * If other files fill the disk of a follower that the cluster can spare, its history is not compacted for that disk,
 * because all members would lose it. The follower then exits when the disk is full.
 */
import type { Database } from "../../database/index.ts";
import type { SpaceAccount } from "./space-account.ts";

export interface HistoryOnDiskParts {
  readonly account: SpaceAccount;
  readonly database: Pick<Database, "fileBytes" | "sizeBytes" | "openReadTransactions">;
  readonly defragmenter: { run(done: () => void): void };
  /** Returns whether this member is a follower without which a quorum is connected. */
  readonly isDispensable: () => boolean;
}

const DISK_FRACTION = 1 / 3;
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
  /** Size of the file when it last had a reason to grow, other than history. */
  #acceptedBytes: number;
  /** Size that the file may keep: its size at the start, within the limit or after a defragmentation. */
  #keptBytes: number;

  constructor(parts: HistoryOnDiskParts) {
    this.#parts = parts;
    this.#acceptedBytes = parts.database.fileBytes();
    this.#keptBytes = this.#acceptedBytes;
  }

  isExceeded(): boolean {
    const { account, database } = this.#parts;
    const fileBytes = database.fileBytes();
    const limitBytes = this.#limitBytes();
    if (fileBytes <= limitBytes || database.openReadTransactions() > 0) this.accept();
    const usedBytes = account.usedBytes();
    // A large value needs adjacent free pages, so the file can also grow while many pages are free.
    const hasGrown = fileBytes > this.#acceptedBytes;
    if (!hasGrown && usedBytes < Math.max(limitBytes, fileBytes) * START_FRACTION) return false;
    if (account.use().historyBytes >= usedBytes * HISTORY_FRACTION_MIN) return !this.#isExcused();
    this.accept();
    return false;
  }

  /** Returns whether a write would grow the file beyond its limit, although a compaction is about to make room. */
  shouldDelay(bytes: number): boolean {
    const { account, database } = this.#parts;
    const usedBytes = account.usedBytes();
    const pendingBytes = account.pendingBytes();
    const roomBytes = Math.max(this.#limitBytes(), database.fileBytes()) * DELAY_FRACTION;
    if (usedBytes + pendingBytes + bytes <= roomBytes) return false;
    if (this.#isExcused() || account.use().historyBytes < usedBytes * DELAYING_FRACTION_MIN)
      return false;
    return pendingBytes > 0 || this.isExceeded();
  }

  #limitBytes(): number {
    const { account, database } = this.#parts;
    return (database.fileBytes() + account.freeDiskBytes()) * DISK_FRACTION;
  }

  /**
   * Defragments a file that has grown beyond the limit, once its contents are well below it. History would otherwise
   * fill the room that each burst or open snapshot has added, until the file took the whole disk.
   */
  returnExcess(): void {
    const { account, database, defragmenter } = this.#parts;
    const limitBytes = this.#limitBytes();
    const fileBytes = database.fileBytes();
    if (fileBytes <= this.#keptBytes) return;
    if (database.sizeBytes() <= limitBytes) {
      if (fileBytes <= limitBytes) this.#keptBytes = fileBytes;
      return;
    }
    if (account.usedBytes() > limitBytes * START_FRACTION) return;
    if (this.#isExcused() || database.openReadTransactions() > 0) return;
    this.#keptBytes = Number.POSITIVE_INFINITY;
    defragmenter.run(() => {
      this.#keptBytes = database.fileBytes();
      this.accept();
    });
  }

  /** Accepts the current size of the file, so that only further growth causes a compaction. */
  accept(): void {
    this.#acceptedBytes = this.#parts.database.fileBytes();
  }

  #isExcused(): boolean {
    return this.#parts.account.isDiskCrowded() && this.#parts.isDispensable();
  }
}
