/**
 * End of the log that is not known to be durable: entries from `offset` on, and a received snapshot
 * before them. Each goes through: appended -> handed out in a Ready -> reported persisted ->
 * forgotten here, because the storage has it.
 *
 * Invariants: the entry at position i has index offset + i; offset <= handedOut <= offset + count;
 * with a snapshot pending, offset > snapshot.index. From `offset` on, these entries replace those
 * in the storage.
 */
import { assert } from "../base/assert.ts";
import { copyOfEntries, type Entry, fittingCount, NO_ENTRIES } from "./entry.ts";
import type { SnapshotMetadata } from "./message.ts";

const COMPACT_AT_COUNT = 1024;

export class UnstableLog {
  /** Received snapshot that is not installed yet, or null. */
  snapshot: SnapshotMetadata | null = null;
  #snapshotHandedOut = false;
  /** Entries, of which those before `#head` are durable and will be dropped together. */
  #entries: Entry[] = [];
  #head = 0;
  /** Index of the entry at `#head`. */
  #offset: number;
  /** Index of the first entry that was in no Ready yet. */
  #handedOut: number;

  constructor(offset: number) {
    this.#offset = offset;
    this.#handedOut = offset;
  }

  /** Index of the first entry that is not known to be durable. */
  get offset(): number {
    return this.#offset;
  }

  get count(): number {
    return this.#entries.length - this.#head;
  }

  /** Returns the term of an entry or of the snapshot; -1 if it is not here. */
  termAt(index: number): number {
    if (index < this.#offset) return this.snapshot?.index === index ? this.snapshot.term : -1;
    return this.#entries[this.#head + index - this.#offset]?.term ?? -1;
  }

  entries(start: number, end: number, bytesMax: number): Entry[] {
    if (start < this.#offset || start >= end || end > this.#offset + this.count) {
      assert(false, `unstable entries ${start}..${end - 1} of ${this.#offset}+${this.count}`);
    }
    const from = this.#head + start - this.#offset;
    const to = from + end - start;
    const count = fittingCount(this.#entries, from, to, bytesMax);
    return copyOfEntries(this.#entries, from, from + count);
  }

  /** Adds the next entry. */
  push(entry: Entry): void {
    this.#entries.push(entry);
  }

  /**
   * Adds entries, which may replace older ones (thesis 3.5), even some that were in a Ready. The
   * new ones come in a later Ready and replace them on disk.
   */
  replaceFrom(entries: readonly Entry[]): void {
    const first = entries[0]!.index;
    if (first <= this.#offset) {
      if (this.#entries.length > 0) this.#entries = [];
      this.#head = 0;
      this.#offset = first;
      this.#handedOut = first;
    } else {
      const keep = first - this.#offset;
      if (keep > this.count) {
        assert(false, `entry ${first} leaves a hole after ${this.#offset}+${this.count}`);
      }
      this.#entries.length = this.#head + keep;
      this.#handedOut = Math.min(this.#handedOut, first);
    }
    for (let i = 0; i < entries.length; i++) this.#entries.push(entries[i]!);
  }

  /** Replaces everything by a snapshot from the leader. */
  restore(snapshot: SnapshotMetadata): void {
    this.#entries = [];
    this.#head = 0;
    this.#offset = snapshot.index + 1;
    this.#handedOut = this.#offset;
    this.snapshot = snapshot;
    this.#snapshotHandedOut = false;
  }

  takeEntries(): readonly Entry[] {
    const from = this.#head + this.#handedOut - this.#offset;
    if (from === this.#entries.length) return NO_ENTRIES;
    this.#handedOut = this.#offset + this.count;
    return copyOfEntries(this.#entries, from, this.#entries.length);
  }

  takeSnapshot(): SnapshotMetadata | null {
    if (this.#snapshotHandedOut) return null;
    this.#snapshotHandedOut = true;
    return this.snapshot;
  }

  /** Drops the entries up to `index`, which are durable as they are here. */
  persisted(index: number): void {
    if (index < this.#offset) return;
    if (index >= this.#handedOut) {
      assert(false, `persisted ${index}, but only below ${this.#handedOut} was given`);
    }
    this.#head += index + 1 - this.#offset;
    this.#offset = index + 1;
    if (this.#head === this.#entries.length) {
      this.#entries = [];
      this.#head = 0;
    } else if (this.#head >= COMPACT_AT_COUNT && this.#head * 2 >= this.#entries.length) {
      this.#entries = this.#entries.slice(this.#head);
      this.#head = 0;
    }
  }

  /** Drops the snapshot, which is installed, unless there is a newer one. */
  snapshotPersisted(index: number): void {
    if (this.snapshot?.index === index) this.snapshot = null;
  }
}
