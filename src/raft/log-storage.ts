/**
 * Raft's read-only view of the stored log. The server keeps these entries in memory, beside the
 * write-ahead log; `MemoryLog` is the plain implementation.
 *
 * Contract: by the time `persisted(sequence)` is reported, the storage must show everything that
 * the Readys up to that sequence wrote, and may show it earlier. A Ready's entries replace
 * everything from their first index on, and its snapshot replaces the whole log. Only applied
 * entries that `snapshot()` covers may be dropped. All calls return at once.
 */
import { assert } from "../base/assert.ts";
import { ENTRY_MEMORY_BYTES } from "../base/entry-kind.ts";
import { NO_MEMBERS } from "./conf-change.ts";
import { copyOfEntries, ENTRY_MEMBERSHIP, type Entry, fittingCount } from "./entry.ts";
import type { SnapshotMetadata } from "./message.ts";

export interface LogStorage {
  /** Returns the index of the oldest entry, or the last index + 1 if there is none. */
  firstIndex(): number;
  lastIndex(): number;
  /**
   * Returns the last index at which the state may have changed in a way that the entries do not
   * reproduce, or 0. A follower that lacks this entry needs a snapshot, even if the entry is stored.
   */
  baseIndex(): number;
  /**
   * Returns the term of an entry or of the one before the first; -1 if it is not known any more.
   */
  termAt(index: number): number;
  /**
   * Returns entries of [start, end) that fit into `bytesMax`, but at least one. All of them must be
   * there. Only for entries that `snapshot()` covers, it may return none; raft then asks again.
   */
  entries(start: number, end: number, bytesMax: number): Entry[];
  /**
   * Returns the newest state that a follower can be sent, or null if there is none yet. Raft then
   * asks again.
   */
  snapshot(): SnapshotMetadata | null;
  /** Returns an index after which the log has no membership change. */
  membershipThrough(): number;
}

export const NO_SNAPSHOT: SnapshotMetadata = { index: 0, term: 0, configuration: NO_MEMBERS };

export class MemoryLog implements LogStorage {
  /** Index of the entry before the first one: where the log was compacted, or 0. */
  #previousIndex = 0;
  #previousTerm = 0;
  #entries: Entry[] = [];
  #snapshot: SnapshotMetadata = NO_SNAPSHOT;
  /** Running total of the sizes: before the first entry, and after each one. */
  #totals: number[] = [0];
  #membershipThrough = 0;
  #baseIndex = 0;

  /** Memory that the entries take. */
  get bytes(): number {
    return this.bytesAfter(0);
  }

  /** Returns the memory that the entries after `index` take. */
  bytesAfter(index: number): number {
    const count = this.#entries.length;
    const at = Math.min(count, Math.max(0, index - this.#previousIndex));
    return this.#totals[count]! - this.#totals[at]!;
  }

  /** Returns the memory that an entry takes, or 0 if it is not there. */
  bytesOf(index: number): number {
    return this.bytesAfter(index - 1) - this.bytesAfter(index);
  }

  membershipThrough(): number {
    return this.#membershipThrough;
  }

  baseIndex(): number {
    return this.#baseIndex;
  }

  setBaseIndex(index: number): void {
    this.#baseIndex = index;
  }

  /** Lets an empty log begin after this entry. */
  beginAfter(index: number, term: number): void {
    this.#entries = [];
    this.#totals = [0];
    this.#previousIndex = index;
    this.#previousTerm = term;
  }

  firstIndex(): number {
    return this.#previousIndex + 1;
  }

  lastIndex(): number {
    return this.#previousIndex + this.#entries.length;
  }

  termAt(index: number): number {
    if (index === this.#previousIndex) return this.#previousTerm;
    return this.#entries[index - this.#previousIndex - 1]?.term ?? -1;
  }

  entries(start: number, end: number, bytesMax: number): Entry[] {
    const from = start - this.#previousIndex - 1;
    const to = end - this.#previousIndex - 1;
    if (from < 0 || from >= to || to > this.#entries.length) {
      const held = `${this.firstIndex()}..${this.lastIndex()}`;
      assert(false, `entries ${start}..${end - 1} of a log that holds ${held}`);
    }
    const count = fittingCount(this.#entries, from, to, bytesMax);
    return copyOfEntries(this.#entries, from, from + count);
  }

  snapshot(): SnapshotMetadata | null {
    return this.#snapshot.index === 0 ? null : this.#snapshot;
  }

  /** Replaces everything from the first entry's index on. */
  append(entries: readonly Entry[]): void {
    if (entries.length === 0) return;
    const at = entries[0]!.index - this.#previousIndex - 1;
    if (at < 0 || at > this.#entries.length) {
      const held = `${this.firstIndex()}..${this.lastIndex()}`;
      assert(false, `entry ${entries[0]!.index} does not join a log of ${held}`);
    }
    if (at < this.#entries.length) {
      this.#entries.length = at;
      this.#totals.length = at + 1;
    }
    let total = this.#totals[at]!;
    for (let i = 0; i < entries.length; i++) {
      const entry = entries[i]!;
      total += entry.data.length + ENTRY_MEMORY_BYTES;
      this.#entries.push(entry);
      this.#totals.push(total);
      if (entry.kind === ENTRY_MEMBERSHIP) this.#membershipThrough = entry.index;
    }
  }

  /** Allows followers to be sent the state at this index. */
  saveSnapshot(metadata: SnapshotMetadata): void {
    if (metadata.index > this.#snapshot.index) this.#snapshot = metadata;
  }

  /** Replaces the whole log by a received snapshot. */
  installSnapshot(metadata: SnapshotMetadata): void {
    this.beginAfter(metadata.index, metadata.term);
    this.#snapshot = metadata;
  }

  /** Drops the entries up to `index`, which a snapshot must cover. */
  compact(index: number): void {
    assert(index <= this.#snapshot.index, `compaction at ${index} beyond the snapshot`);
    if (index <= this.#previousIndex) return;
    this.#previousTerm = this.termAt(index);
    this.#entries.splice(0, index - this.#previousIndex);
    this.#totals.splice(0, index - this.#previousIndex);
    this.#previousIndex = index;
  }
}
