/**
 * Stores the bytes of all keys in large chunks, without an object for each key. A 32-bit reference
 * names a key: number of the chunk, and offset in units of eight bytes.
 *
 * Slot layout: length as 16 bits little-endian, or 0xffff and the length as 32 bits; then the
 * bytes, rounded up to whole units. Reference 0 is never used.
 *
 * Slots are only appended. A freed slot leaves a hole, and a chunk is released when its last key is
 * freed or has been moved to another chunk (key-relocation.ts).
 */
import { assert } from "../../base/assert.ts";
import { budget } from "../../base/budget.ts";
import { copyRange, writeUint32 } from "../../base/bytes.ts";
import type { MemorySearch } from "./memory-search.ts";

const UNIT_BYTES = 8;
export const CHUNK_UNITS_BITS = 17;
export const CHUNK_UNITS: number = 1 << CHUNK_UNITS_BITS;
const CHUNK_BYTES = CHUNK_UNITS * UNIT_BYTES;
const LONG_LENGTH = 0xffff;
/** Longest key that a bulk load writes into the open chunk by itself. */
export const PLAIN_KEY_BYTES_MAX = 1022;
/** Keys are relocated when holes exceed this fraction of the arena. */
const HOLES_PART_MAX = 1 / 8;
/**
 * Maximum fraction of the keys that one pass relocates. They exist twice until the pass ends, and
 * memory may be short.
 */
const RELOCATED_PART_MAX = 1 / 16;
const RELOCATED_UNITS_MIN = 4 * CHUNK_UNITS;
const RELEASED = new Uint8Array(0);

export class KeyArena {
  readonly #chunks: Uint8Array[] = [];
  /** Units of each chunk that hold keys, and units that were freed. */
  readonly #usedUnits: number[] = [];
  readonly #holeUnits: number[] = [];
  /** Indexes of released chunks. */
  readonly #freeChunkIndexes: number[] = [];
  /** Indexes of the chunks whose keys are being relocated. */
  readonly #draining = new Set<number>();
  #bumpChunk = 0;
  /**
   * Next unused unit of the chunk that is being filled. Unit 0 of chunk 0 is never used, so that no
   * reference is 0.
   */
  #bumpUnit = 1;
  #allocatedBytes = 0;
  /** Number of bytes that were equal in the last `compareFrom`. */
  matched = 0;

  constructor() {
    this.#addChunk(CHUNK_BYTES);
  }

  /** Copies a key into the arena and returns its reference. */
  add(key: Uint8Array): number {
    const headerBytes = key.length < LONG_LENGTH ? 2 : 6;
    const units = (headerBytes + key.length + UNIT_BYTES - 1) >>> 3;
    const reference = this.#allocate(units);
    const chunk = this.#chunks[reference >>> CHUNK_UNITS_BITS]!;
    const at = (reference & (CHUNK_UNITS - 1)) * UNIT_BYTES;
    if (headerBytes === 2) {
      chunk[at] = key.length & 0xff;
      chunk[at + 1] = key.length >>> 8;
    } else {
      chunk[at] = 0xff;
      chunk[at + 1] = 0xff;
      writeUint32(chunk, at + 2, key.length);
    }
    copyRange(key, 0, key.length, chunk, at + headerBytes);
    return reference;
  }

  free(reference: number): void {
    const index = reference >>> CHUNK_UNITS_BITS;
    const units = this.#unitsOf(reference);
    this.#usedUnits[index]! -= units;
    this.#holeUnits[index]! += units;
    if (this.#usedUnits[index] === 0 && index !== this.#bumpChunk) this.#release(index);
  }

  /**
   * Selects the sparsest chunks, whose keys `relocate` moves from now on. Returns false if the holes
   * are too few to be worth it.
   */
  drainSparseChunks(): boolean {
    const used = this.#usedUnits;
    const holes = this.#holeUnits;
    const sparse: number[] = [];
    let allUsed = 0;
    let allHoles = 0;
    for (let index = 0; index < used.length; index++) {
      if (index === this.#bumpChunk) continue;
      allUsed += used[index]!;
      allHoles += holes[index]!;
      if (holes[index]! > (used[index]! + holes[index]!) * HOLES_PART_MAX) sparse.push(index);
    }
    if (allHoles <= (allUsed + allHoles) * HOLES_PART_MAX) return false;
    let unitsLeft = Math.max(RELOCATED_UNITS_MIN, allUsed * RELOCATED_PART_MAX);
    for (const index of sparse.sort((a, b) => used[a]! - used[b]!)) {
      if (unitsLeft <= 0) break;
      this.#draining.add(index);
      unitsLeft -= used[index]!;
    }
    return true;
  }

  /** Returns whether one of the selected chunks still has keys. */
  isDraining(): boolean {
    return this.#draining.size > 0;
  }

  /** Moves a key if its chunk is being drained, and returns its current reference. */
  relocate(reference: number): number {
    const index = reference >>> CHUNK_UNITS_BITS;
    if (!this.#draining.has(index)) return reference;
    const bytes = this.#unitsOf(reference) * UNIT_BYTES;
    const moved = this.#allocate(bytes / UNIT_BYTES);
    const from = (reference & (CHUNK_UNITS - 1)) * UNIT_BYTES;
    const to = (moved & (CHUNK_UNITS - 1)) * UNIT_BYTES;
    const target = this.#chunks[moved >>> CHUNK_UNITS_BITS]!;
    copyRange(this.#chunks[index]!, from, from + bytes, target, to);
    budget.spendItem(bytes);
    this.free(reference);
    return moved;
  }

  length(reference: number): number {
    const chunk = this.#chunks[reference >>> CHUNK_UNITS_BITS]!;
    const at = (reference & (CHUNK_UNITS - 1)) * UNIT_BYTES;
    const short = chunk[at]! | (chunk[at + 1]! << 8);
    return short < LONG_LENGTH ? short : readUint32(chunk, at + 2);
  }

  /** Returns a copy of the key. */
  copy(reference: number): Uint8Array {
    const out = new Uint8Array(this.length(reference));
    this.copyInto(reference, out, 0);
    return out;
  }

  /** Copies the key into `target` from `offset` on, where there is room for it. */
  copyInto(reference: number, target: Uint8Array, offset: number): void {
    const chunk = this.#chunks[reference >>> CHUNK_UNITS_BITS]!;
    const at = (reference & (CHUNK_UNITS - 1)) * UNIT_BYTES;
    const length = this.length(reference);
    const start = at + this.#headerBytes(chunk, at);
    copyRange(chunk, start, start + length, target, offset);
  }

  equals(reference: number, key: Uint8Array): boolean {
    const chunk = this.#chunks[reference >>> CHUNK_UNITS_BITS]!;
    const at = (reference & (CHUNK_UNITS - 1)) * UNIT_BYTES;
    const length = key.length;
    let start = at + 2;
    const short = chunk[at]! | (chunk[at + 1]! << 8);
    if (short === LONG_LENGTH) {
      if (readUint32(chunk, at + 2) !== length) return false;
      start = at + 6;
    } else if (short !== length) {
      return false;
    }
    for (let i = length - 1; i >= 0; i--) {
      if (chunk[start + i] !== key[i]) return false;
    }
    return true;
  }

  /** Whether the key contains the bytes that are searched. */
  contains(reference: number, search: MemorySearch): boolean {
    const chunk = this.#chunks[reference >>> CHUNK_UNITS_BITS]!;
    const at = (reference & (CHUNK_UNITS - 1)) * UNIT_BYTES;
    const start = at + this.#headerBytes(chunk, at);
    return search.isWithin(chunk, start, start + this.length(reference));
  }

  /**
   * Compares the stored key with `key`. The first `from` bytes are known to be equal. Returns a
   * negative number if the stored key comes first. `matched` is then the number of equal bytes.
   */
  compareFrom(reference: number, key: Uint8Array, from: number): number {
    const chunk = this.#chunks[reference >>> CHUNK_UNITS_BITS]!;
    const at = (reference & (CHUNK_UNITS - 1)) * UNIT_BYTES;
    let storedLength = chunk[at]! | (chunk[at + 1]! << 8);
    let start = at + 2;
    if (storedLength === LONG_LENGTH) {
      storedLength = readUint32(chunk, at + 2);
      start = at + 6;
    }
    const keyLength = key.length;
    const length = Math.min(storedLength, keyLength);
    let i = from;
    while (i < length && chunk[start + i] === key[i]) i++;
    this.matched = i;
    return i < length ? chunk[start + i]! - key[i]! : storedLength - keyLength;
  }

  /** Extends the lowest and highest value of each byte from `offset` on to those of this key. */
  widen(reference: number, offset: number, lows: Uint8Array, highs: Uint8Array): void {
    const chunk = this.#chunks[reference >>> CHUNK_UNITS_BITS]!;
    const at = (reference & (CHUNK_UNITS - 1)) * UNIT_BYTES;
    const start = at + this.#headerBytes(chunk, at) + offset;
    const count = Math.min(this.length(reference) - offset, lows.length);
    for (let i = 0; i < count; i++) {
      const byte = chunk[start + i]!;
      if (byte < lows[i]!) lows[i] = byte;
      if (byte > highs[i]!) highs[i] = byte;
    }
  }

  /**
   * Returns `count` bytes of a key from `offset` on as one number with the same order. Byte i is a
   * digit of a system with sizes[i] digits, from 1 for lows[i]. Digits behind the end of the key
   * are 0.
   */
  numberOf(
    reference: number,
    offset: number,
    count: number,
    lows: Uint8Array,
    sizes: Uint16Array,
  ): number {
    const chunk = this.#chunks[reference >>> CHUNK_UNITS_BITS]!;
    const at = (reference & (CHUNK_UNITS - 1)) * UNIT_BYTES;
    const start = at + this.#headerBytes(chunk, at) + offset;
    const end = this.length(reference) - offset;
    let value = 0;
    for (let i = 0; i < count; i++) {
      value = value * sizes[i]! + (i < end ? chunk[start + i]! - lows[i]! + 1 : 0);
    }
    return value;
  }

  /**
   * Returns the chunk for new slots, for loading in bulk. The caller writes plain keys from the
   * next unused unit on, and notes the new end.
   */
  openChunk(): Uint8Array {
    return this.#chunks[this.#bumpChunk]!;
  }

  get openChunkIndex(): number {
    return this.#bumpChunk;
  }

  get openUnit(): number {
    return this.#bumpUnit;
  }

  noteLoaded(unit: number): void {
    assert(unit >= this.#bumpUnit && unit <= CHUNK_UNITS, "slots are loaded in order");
    this.#usedUnits[this.#bumpChunk]! += unit - this.#bumpUnit;
    this.#bumpUnit = unit;
  }

  /** Returns the size of the chunks. */
  allocatedBytes(): number {
    return this.#allocatedBytes;
  }

  #headerBytes(chunk: Uint8Array, at: number): number {
    return (chunk[at]! & chunk[at + 1]!) === 0xff ? 6 : 2;
  }

  #unitsOf(reference: number): number {
    const length = this.length(reference);
    return ((length < LONG_LENGTH ? 2 : 6) + length + UNIT_BYTES - 1) >>> 3;
  }

  #allocate(units: number): number {
    if (units > CHUNK_UNITS) {
      const own = this.#addChunk(units * UNIT_BYTES);
      this.#usedUnits[own] = units;
      return (own << CHUNK_UNITS_BITS) >>> 0;
    }
    if (this.#bumpUnit + units > CHUNK_UNITS) {
      const full = this.#bumpChunk;
      this.#bumpChunk = this.#addChunk(CHUNK_BYTES);
      this.#bumpUnit = 0;
      if (this.#usedUnits[full] === 0) this.#release(full);
    }
    const reference = ((this.#bumpChunk << CHUNK_UNITS_BITS) | this.#bumpUnit) >>> 0;
    this.#bumpUnit += units;
    this.#usedUnits[this.#bumpChunk]! += units;
    return reference;
  }

  #addChunk(bytes: number): number {
    const index = this.#freeChunkIndexes.pop() ?? this.#chunks.length;
    assert(index < 1 << (32 - CHUNK_UNITS_BITS), "key arena is full");
    this.#chunks[index] = new Uint8Array(bytes);
    this.#usedUnits[index] = 0;
    this.#holeUnits[index] = 0;
    this.#allocatedBytes += bytes;
    return index;
  }

  #release(index: number): void {
    this.#allocatedBytes -= this.#chunks[index]!.length;
    this.#chunks[index] = RELEASED;
    this.#holeUnits[index] = 0;
    this.#draining.delete(index);
    // Chunk 0 is not used again, because its first slot would have the reference 0.
    if (index > 0) this.#freeChunkIndexes.push(index);
  }
}

function readUint32(bytes: Uint8Array, at: number): number {
  return (
    (bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24)) >>> 0
  );
}
