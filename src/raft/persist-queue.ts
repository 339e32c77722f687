/**
 * Keeps writes that are not durable yet, and the messages that wait for them. A message leaves, in
 * order, once the write of its Ready is reported durable (ready.ts).  Invariants: sequences ascend;
 * `lastIndex` never grows, so that a report never covers an entry that was overwritten in the
 * meantime, even by an equal one (etcd's async_storage_writes_append_aba_race).
 */
import type { Message } from "./message.ts";

/**
 * Most records. While the disk hangs, further Readys join the last record and are reported with it.
 */
const RECORDS_MAX = 4096;

export interface PersistRecord {
  readonly sequence: number;
  /** Index up to which entries are durable after this write; 0 for none. */
  lastIndex: number;
  /** Index of the snapshot that this record installs; 0 for none. */
  readonly snapshotIndex: number;
  /** Commit index of the hard state in this write. */
  readonly commit: number;
  takenAtTick: number;
  held: Message[];
}

export class PersistQueue {
  readonly #records: PersistRecord[] = [];

  isEmpty(): boolean {
    return this.#records.length === 0;
  }

  get count(): number {
    return this.#records.length;
  }

  add(record: PersistRecord): void {
    const last = this.#records[this.#records.length - 1];
    const isShared = this.#records.length >= RECORDS_MAX && last !== undefined;
    if (!isShared || last.snapshotIndex > 0 || record.snapshotIndex > 0) {
      this.#records.push(record);
      return;
    }
    // The messages leave later than they could, which is safe. The record keeps the age of its
    // oldest write.
    for (const message of record.held) last.held.push(message);
    const { takenAtTick, held } = last;
    const lastIndex = record.lastIndex > 0 ? record.lastIndex : last.lastIndex;
    this.#records[this.#records.length - 1] = { ...record, lastIndex, takenAtTick, held };
  }

  /** Adds messages that promise nothing newer than the last record. */
  holdWithLast(held: Message[]): void {
    const last = this.#records[this.#records.length - 1]!;
    last.held = last.held.length === 0 ? held : last.held.concat(held);
  }

  /**
   * Notes that entries from `index` on were replaced, so that older records no longer cover them.
   */
  truncate(index: number): void {
    for (const record of this.#records) {
      if (record.lastIndex >= index) record.lastIndex = index - 1;
    }
  }

  /** Returns the next record that `persisted(sequence)` covers, oldest first, or null. */
  take(sequence: number): PersistRecord | null {
    const first = this.#records[0];
    if (first === undefined || first.sequence > sequence) return null;
    this.#records.shift();
    return first;
  }

  /** Leaves ticks out of the age of all writes. */
  missTicks(count: number): void {
    for (const record of this.#records) record.takenAtTick += count;
  }

  /** Returns the age of the oldest unfinished write. */
  ageTicks(nowTick: number): number {
    const first = this.#records[0];
    return first === undefined ? 0 : nowTick - first.takenAtTick;
  }
}
