/**
 * Older revisions of all keys, oldest first. The latest ones of a key are in a block that grows up
 * to 512 revisions. A full block moves to the key's list of segments, which is searched by
 * bisection. A key with a million revisions therefore needs neither a large copy nor a long walk.
 *
 * A revision takes three words: main low, main high, and sub with TOMBSTONE_BIT. A block starts
 * with the number of its revisions, which is never 0, and the id of its list of segments, or 0.
 */

import { budget } from "../../base/budget.ts";
import { TWO_32 } from "../../base/bytes.ts";
import { CHUNK_BITS, CHUNK_MASK, HistoryBlocks } from "./history-blocks.ts";

const HEADER_WORDS = 2;
const REVISION_WORDS = 3;
/** Capacity of a block of class c is 2^c revisions. */
const CLASS_MAX = 9;
/** Class of the block that follows a full one of the largest class. */
const CLASS_NEXT = 6;
const BLOCK_WORDS = Array.from(
  { length: CLASS_MAX + 1 },
  (_, sizeClass): number => HEADER_WORDS + (REVISION_WORDS << sizeClass),
);
/** Number of revisions that can be visited for one unit of the budget. */
const VISITS_PER_UNIT = 64;

export class RevisionHistory {
  readonly #blocks = new HistoryBlocks(BLOCK_WORDS);
  readonly #chunks = this.#blocks.words;
  /** Lists of segments by id, oldest segment first. No list and no segment is empty. */
  readonly #segments = new Map<number, Uint32Array[]>();
  #lastListId = 0;
  #segmentBytes = 0;
  #revisions = 0;
  /** Where the last search ended, for `stepBack`. */
  #foundWords: Uint32Array = new Uint32Array(0);
  #foundSlot = 0;
  #foundStart = 0;
  /** Results of the last successful `findAtOrBefore`. */
  foundMain = 0;
  foundSub = 0;

  /** Adds a revision that is newer than all others. Returns the new reference. */
  push(head: number, main: number, subAndTombstone: number): number {
    const block = head === 0 ? this.#allocate(0, 0) : this.#withRoom(head);
    const chunk = this.#chunks[block >>> CHUNK_BITS]!;
    const at = block & CHUNK_MASK;
    const count = chunk[at]!;
    const slot = at + HEADER_WORDS + count * REVISION_WORDS;
    // The word keeps the low 32 bits.
    chunk[slot] = main;
    chunk[slot + 1] = Math.floor(main / TWO_32);
    chunk[slot + 2] = subAndTombstone;
    chunk[at] = count + 1;
    this.#revisions++;
    return block;
  }

  /**
   * Moves from the revision that was just found to the one before it, without a search. Returns false
   * if that needs a search. Nothing may have changed since the last one.
   */
  stepBack(): boolean {
    const slot = this.#foundSlot - REVISION_WORDS;
    if (slot < this.#foundStart) return false;
    const main = mainAt(this.#foundWords, slot);
    if (main === this.foundMain) return false;
    this.#foundSlot = slot;
    this.foundMain = main;
    this.foundSub = this.#foundWords[slot + 2]!;
    return true;
  }

  /** Finds the newest revision at or before `revision`, and sets `foundMain` and `foundSub`. */
  findAtOrBefore(head: number, revision: number): boolean {
    if (head === 0) return false;
    const chunk = this.#chunks[head >>> CHUNK_BITS]!;
    const at = head & CHUNK_MASK;
    if (this.#findIn(chunk, at + HEADER_WORDS, chunk[at]!, revision) >= 0) return true;
    const segments = this.#segmentsOf(head);
    const segment = segments?.[lastSegmentAtOrBefore(segments, revision)];
    if (segment === undefined) return false;
    return this.#findIn(segment, 0, segment.length / REVISION_WORDS, revision) >= 0;
  }

  /** Returns the newest revision of a reference that is not 0. */
  newestMain(head: number): number {
    const chunk = this.#chunks[head >>> CHUNK_BITS]!;
    const at = head & CHUNK_MASK;
    return mainAt(chunk, at + HEADER_WORDS + (chunk[at]! - 1) * REVISION_WORDS);
  }

  /** Visits (main, sub with TOMBSTONE_BIT) from the newest to the first one after `since`. */
  forEachDescending(
    head: number,
    since: number,
    visit: (main: number, subAndTombstone: number) => void,
  ): void {
    if (head === 0) return;
    const chunk = this.#chunks[head >>> CHUNK_BITS]!;
    const at = head & CHUNK_MASK;
    if (!visitDescending(chunk, at + HEADER_WORDS, chunk[at]!, since, visit)) return;
    const segments = this.#segmentsOf(head);
    if (segments === undefined) return;
    for (let i = segments.length - 1; i >= 0; i--) {
      const segment = segments[i]!;
      if (!visitDescending(segment, 0, segment.length / REVISION_WORDS, since, visit)) return;
    }
  }

  /**
   * Drops all revisions older than the newest one at or before `revision`, and that one, too, if
   * `dropFound` returns true for (main, sub). Returns the new reference, or 0 if nothing is left.
   */
  trim(
    head: number,
    revision: number,
    dropFound: (main: number, subAndTombstone: number) => boolean,
  ): number {
    const chunk = this.#chunks[head >>> CHUNK_BITS]!;
    const at = head & CHUNK_MASK;
    const position = this.#findIn(chunk, at + HEADER_WORDS, chunk[at]!, revision);
    if (position >= 0) {
      this.#dropSegments(head, Number.POSITIVE_INFINITY);
      const isDropped = dropFound(this.foundMain, this.foundSub);
      return this.#keepFrom(head, isDropped ? position + 1 : position);
    }
    const segments = this.#segmentsOf(head);
    const index = segments === undefined ? -1 : lastSegmentAtOrBefore(segments, revision);
    if (segments === undefined || index < 0) return head;
    this.#dropSegments(head, index);
    const oldest = segments[0]!;
    const count = oldest.length / REVISION_WORDS;
    let first = this.#findIn(oldest, 0, count, revision);
    if (dropFound(this.foundMain, this.foundSub)) first++;
    if (first === count) this.#dropSegments(head, 1);
    else if (first > 0) {
      segments[0] = oldest.slice(first * REVISION_WORDS);
      this.#segmentBytes -= oldest.byteLength - segments[0].byteLength;
      this.#revisions -= first;
    }
    return head;
  }

  /** Frees all revisions of a reference. */
  freeAll(head: number): void {
    if (head === 0) return;
    this.#dropSegments(head, Number.POSITIVE_INFINITY);
    this.#revisions -= this.#chunks[head >>> CHUNK_BITS]![head & CHUNK_MASK]!;
    this.#blocks.free(head);
  }

  /** Returns the number of revisions of all keys. */
  revisionCount(): number {
    return this.#revisions;
  }

  allocatedBytes(): number {
    return this.#blocks.allocatedBytes() + this.#segmentBytes;
  }

  /**
   * Returns the position of the newest of `count` revisions with main <= revision, or -1. Sets
   * `foundMain` and `foundSub` if there is one.
   */
  #findIn(words: Uint32Array, start: number, count: number, revision: number): number {
    let low = 0;
    let high = count;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (mainAt(words, start + middle * REVISION_WORDS) <= revision) low = middle + 1;
      else high = middle;
    }
    if (low === 0) return -1;
    const slot = start + (low - 1) * REVISION_WORDS;
    this.#foundWords = words;
    this.#foundSlot = slot;
    this.#foundStart = start;
    this.foundMain = mainAt(words, slot);
    this.foundSub = words[slot + 2]!;
    return low - 1;
  }

  #segmentsOf(head: number): Uint32Array[] | undefined {
    const listId = this.#chunks[head >>> CHUNK_BITS]![(head & CHUNK_MASK) + 1]!;
    return listId === 0 ? undefined : this.#segments.get(listId);
  }

  /** Drops the oldest `count` segments. */
  #dropSegments(head: number, count: number): void {
    const segments = this.#segmentsOf(head);
    if (segments === undefined || count === 0) return;
    for (const dropped of segments.splice(0, count)) {
      this.#revisions -= dropped.length / REVISION_WORDS;
      this.#segmentBytes -= dropped.byteLength;
    }
    if (segments.length > 0) return;
    const chunk = this.#chunks[head >>> CHUNK_BITS]!;
    const at = head & CHUNK_MASK;
    this.#segments.delete(chunk[at + 1]!);
    chunk[at + 1] = 0;
  }

  /** Returns the block, or its replacement if it has no room for another revision. */
  #withRoom(block: number): number {
    const chunk = this.#chunks[block >>> CHUNK_BITS]!;
    const at = block & CHUNK_MASK;
    const count = chunk[at]!;
    const sizeClass = this.#blocks.sizeClass(block);
    if (count < 1 << sizeClass) return block;
    if (sizeClass < CLASS_MAX) return this.#moved(block, sizeClass + 1);
    const segment = chunk.slice(at + HEADER_WORDS, at + HEADER_WORDS + count * REVISION_WORDS);
    const listId = chunk[at + 1]! || this.#addList();
    this.#segments.get(listId)!.push(segment);
    this.#segmentBytes += segment.byteLength;
    this.#blocks.free(block);
    return this.#allocate(CLASS_NEXT, listId);
  }

  #addList(): number {
    do this.#lastListId = (this.#lastListId % (TWO_32 - 1)) + 1;
    while (this.#segments.has(this.#lastListId));
    this.#segments.set(this.#lastListId, []);
    return this.#lastListId;
  }

  /** Drops the revisions of a block before `first`, and moves the rest to the smallest class. */
  #keepFrom(block: number, first: number): number {
    if (first === 0) return block;
    const chunk = this.#chunks[block >>> CHUNK_BITS]!;
    const at = block & CHUNK_MASK;
    const left = chunk[at]! - first;
    this.#revisions -= first;
    if (left === 0) {
      this.#blocks.free(block);
      return 0;
    }
    const start = at + HEADER_WORDS;
    chunk.copyWithin(
      start,
      start + first * REVISION_WORDS,
      start + (first + left) * REVISION_WORDS,
    );
    chunk[at] = left;
    const fitting = 32 - Math.clz32(left - 1);
    return fitting < this.#blocks.sizeClass(block) ? this.#moved(block, fitting) : block;
  }

  #moved(block: number, sizeClass: number): number {
    const chunk = this.#chunks[block >>> CHUNK_BITS]!;
    const at = block & CHUNK_MASK;
    const target = this.#blocks.allocate(sizeClass);
    const targetChunk = this.#chunks[target >>> CHUNK_BITS]!;
    const targetAt = target & CHUNK_MASK;
    const words = HEADER_WORDS + chunk[at]! * REVISION_WORDS;
    for (let i = 0; i < words; i++) targetChunk[targetAt + i] = chunk[at + i]!;
    this.#blocks.free(block);
    return target;
  }

  #allocate(sizeClass: number, listId: number): number {
    const block = this.#blocks.allocate(sizeClass);
    const chunk = this.#chunks[block >>> CHUNK_BITS]!;
    const at = block & CHUNK_MASK;
    chunk[at] = 0;
    chunk[at + 1] = listId;
    return block;
  }
}

function mainAt(words: Uint32Array, slot: number): number {
  return words[slot + 1]! * TWO_32 + words[slot]!;
}

/** Returns the index of the newest segment that starts at or before `revision`, or -1. */
function lastSegmentAtOrBefore(segments: readonly Uint32Array[], revision: number): number {
  let low = 0;
  let high = segments.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (mainAt(segments[middle]!, 0) <= revision) low = middle + 1;
    else high = middle;
  }
  return low - 1;
}

/** Visits the revisions after `since`, newest first. Returns whether all `count` were visited. */
function visitDescending(
  words: Uint32Array,
  start: number,
  count: number,
  since: number,
  visit: (main: number, subAndTombstone: number) => void,
): boolean {
  budget.spend(count / VISITS_PER_UNIT);
  for (let i = count - 1; i >= 0; i--) {
    const slot = start + i * REVISION_WORDS;
    const main = mainAt(words, slot);
    if (main <= since) return false;
    visit(main, words[slot + 2]!);
  }
  return true;
}
