/**
 * Allocates numbered slots of a fixed size in chunks, and releases each chunk whose last slot is
 * freed. Slots never move. New ones come from the lowest chunk that has room, so that the higher
 * chunks drain. Slot 0 is never used.
 *
 * Each chunk has its own list of free slots. The first word of a free slot is the position of the
 * next one in the chunk plus one, or 0 at the end of the list.
 */
import { assert } from "../../base/assert.ts";

/** Limit of slot numbers, because the key tree uses bit 31 as a flag. */
const SLOT_LIMIT = 2 ** 31;

export class SlotChunks {
  /** Released chunks are replaced by a shared one in which every slot is free. */
  readonly chunks: Uint32Array[] = [];
  readonly #bits: number;
  readonly #slotWords: number;
  readonly #markFree: (words: Uint32Array, at: number) => void;
  readonly #freeHeads: number[] = [];
  readonly #freeCounts: number[] = [];
  #released: Uint32Array | null = null;
  #releasedCount = 0;
  /** No chunk before this one has a free slot. */
  #firstWithRoom = 0;
  #freeCount = 0;
  #limit = 1;

  /** A chunk has 2^`bits` slots. `markFree` lets the owner recognize a free slot by its contents. */
  constructor(
    bits: number,
    slotWords: number,
    markFree: (words: Uint32Array, at: number) => void = () => {},
  ) {
    this.#bits = bits;
    this.#slotWords = slotWords;
    this.#markFree = markFree;
  }

  /** Highest slot that was ever used, plus one. */
  get limit(): number {
    return this.#limit;
  }

  /** Number of slots in use. */
  get count(): number {
    return this.#limit - 1 - this.#freeCount;
  }

  /** Returns an unused slot with arbitrary contents. */
  allocate(): number {
    if (this.#freeCount === 0) {
      this.reserve(this.#limit);
      return this.#limit++;
    }
    while (this.#freeCounts[this.#firstWithRoom] === 0) this.#firstWithRoom++;
    const index = this.#firstWithRoom;
    if (this.chunks[index] === this.#released) {
      this.chunks[index] = this.#released.slice();
      this.#releasedCount--;
    }
    const position = this.#freeHeads[index]! - 1;
    this.#freeHeads[index] = this.chunks[index]![position * this.#slotWords]!;
    this.#freeCounts[index]!--;
    this.#freeCount--;
    return (index << this.#bits) + position;
  }

  free(slot: number): void {
    const index = slot >>> this.#bits;
    const position = slot - (index << this.#bits);
    const words = this.chunks[index]!;
    words[position * this.#slotWords] = this.#freeHeads[index]!;
    this.#markFree(words, position * this.#slotWords);
    this.#freeHeads[index] = position + 1;
    this.#freeCount++;
    if (index < this.#firstWithRoom) this.#firstWithRoom = index;
    if (++this.#freeCounts[index]! < 1 << this.#bits) return;
    this.#released ??= this.#newFreeChunk();
    this.chunks[index] = this.#released;
    this.#freeHeads[index] = 1;
    this.#releasedCount++;
  }

  /** Adds chunks up to the one with this slot, and returns that chunk. */
  reserve(slot: number): Uint32Array {
    assert(slot < SLOT_LIMIT, "the key index is full");
    const index = slot >>> this.#bits;
    while (this.chunks.length <= index) {
      this.chunks.push(new Uint32Array(this.#slotWords << this.#bits));
      this.#freeHeads.push(0);
      this.#freeCounts.push(0);
    }
    return this.chunks[index]!;
  }

  /** Marks all slots up to `last` as used, after the caller has written them in bulk. */
  noteLoaded(last: number): void {
    assert(this.#freeCount === 0 && last >= this.count, "slots are loaded without gaps");
    this.#limit = last + 1;
  }

  allocatedBytes(): number {
    const count = this.chunks.length - this.#releasedCount + (this.#released === null ? 0 : 1);
    return count * ((this.#slotWords * 4) << this.#bits);
  }

  #newFreeChunk(): Uint32Array {
    const slots = 1 << this.#bits;
    const words = new Uint32Array(slots * this.#slotWords);
    for (let position = 0; position < slots; position++) {
      words[position * this.#slotWords] = position + 1 < slots ? position + 2 : 0;
      this.#markFree(words, position * this.#slotWords);
    }
    return words;
  }
}
