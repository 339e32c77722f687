/**
 * Finds entry ids by key: a hash table in 256 segments. Each grows and shrinks on its own, so that
 * resizing never takes long. A slot has the id (0 if it is empty) and the full hash, so that most
 * lookups of other keys compare no bytes.
 */
import { budget } from "../../base/budget.ts";

const SEGMENT_BITS = 8;
const SEGMENT_COUNT = 1 << SEGMENT_BITS;
const SEGMENT_SLOTS_MIN = 16;
/** Words of a segment that can be rehashed for one unit of the budget. */
const WORDS_PER_UNIT = 256;

/** Returns whether the entry has this key. */
export interface KeyEquality {
  hasKey(id: number, key: Uint8Array): boolean;
}

export class KeyHash {
  readonly #segments: Uint32Array[] = [];
  readonly #counts = new Uint32Array(SEGMENT_COUNT);
  readonly #seed: number;
  readonly #entries: KeyEquality;

  constructor(entries: KeyEquality, seed: number) {
    this.#entries = entries;
    this.#seed = seed >>> 0;
    for (let i = 0; i < SEGMENT_COUNT; i++) {
      this.#segments.push(new Uint32Array(SEGMENT_SLOTS_MIN * 2));
    }
  }

  /** Returns the id of the key, or 0. */
  find(key: Uint8Array): number {
    const hash = this.#hashOf(key, key.length);
    const segment = this.#segments[hash >>> (32 - SEGMENT_BITS)]!;
    const mask = segment.length - 2;
    let at = (hash << 1) & mask;
    for (;;) {
      const id = segment[at]!;
      if (id === 0) return 0;
      if (segment[at + 1] === hash && this.#entries.hasKey(id, key)) return id;
      at = (at + 2) & mask;
    }
  }

  /** Adds a key that is not there yet. */
  insert(key: Uint8Array, id: number): void {
    this.insertFrom(key, key.length, id);
  }

  /** Inserts the key that is the first `length` bytes of `bytes`. */
  insertFrom(bytes: Uint8Array, length: number, id: number): void {
    const hash = this.#hashOf(bytes, length);
    const which = hash >>> (32 - SEGMENT_BITS);
    let segment = this.#segments[which]!;
    const count = ++this.#counts[which]!;
    if (count * 8 > segment.length * 3) {
      segment = resized(segment, segment.length * 2);
      this.#segments[which] = segment;
    }
    place(segment, id, hash);
  }

  /** Removes a key if it is there. Later slots move up, so that no marker is needed. */
  remove(key: Uint8Array, id: number): void {
    const hash = this.#hashOf(key, key.length);
    const which = hash >>> (32 - SEGMENT_BITS);
    const segment = this.#segments[which]!;
    const mask = segment.length - 2;
    let at = (hash << 1) & mask;
    while (segment[at] !== id) {
      if (segment[at] === 0) return;
      at = (at + 2) & mask;
    }
    this.#counts[which]!--;
    let hole = at;
    for (;;) {
      at = (at + 2) & mask;
      if (segment[at] === 0) break;
      const home = (segment[at + 1]! << 1) & mask;
      // A slot may fill the hole only if its own place is not behind the hole.
      if (((at - home) & mask) < ((at - hole) & mask)) continue;
      segment[hole] = segment[at]!;
      segment[hole + 1] = segment[at + 1]!;
      hole = at;
    }
    segment[hole] = 0;
    segment[hole + 1] = 0;
    // A segment grows when it is three quarters full, and shrinks at a quarter of that.
    if (this.#counts[which]! * 32 < segment.length * 3 && segment.length > SEGMENT_SLOTS_MIN * 2) {
      this.#segments[which] = resized(segment, segment.length / 2);
    }
  }

  /** Number of keys. */
  count(): number {
    let total = 0;
    for (const count of this.#counts) total += count;
    return total;
  }

  allocatedBytes(): number {
    let total = 0;
    for (const segment of this.#segments) total += segment.byteLength;
    return total;
  }

  /** Multiplies over the bytes, and ends like MurmurHash3. */
  #hashOf(bytes: Uint8Array, length: number): number {
    let hash = this.#seed ^ length;
    for (let i = 0; i < length; i++) hash = Math.imul(hash ^ bytes[i]!, 0x01000193);
    hash ^= hash >>> 16;
    hash = Math.imul(hash, 0x85ebca6b);
    hash ^= hash >>> 13;
    hash = Math.imul(hash, 0xc2b2ae35);
    return (hash ^ (hash >>> 16)) >>> 0;
  }
}

function place(segment: Uint32Array, id: number, hash: number): void {
  const mask = segment.length - 2;
  let at = (hash << 1) & mask;
  while (segment[at] !== 0) at = (at + 2) & mask;
  segment[at] = id;
  segment[at + 1] = hash;
}

function resized(segment: Uint32Array, words: number): Uint32Array {
  const next = new Uint32Array(words);
  for (let at = 0; at < segment.length; at += 2) {
    if (segment[at] !== 0) place(next, segment[at]!, segment[at + 1]!);
  }
  budget.spend(segment.length / WORDS_PER_UNIT);
  return next;
}
