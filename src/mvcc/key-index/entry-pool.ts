/**
 * Entries of all keys: the newest revision of each, and where its key and older revisions are. An
 * entry has nine 32-bit words.
 *
 * | word | meaning |
 * |---|---|
 * | 0 | reference of the key bytes; in a free entry a link to the next free one |
 * | 1 | newest revision, low 32 bits |
 * | 2 | create revision, low 32 bits (0 for a tombstone) |
 * | 3 | bits 0-15: newest revision, high; bits 16-31: create revision, high |
 * | 4 | sub of the newest revision; bit 31: it is a tombstone |
 * | 5 | version, low 32 bits |
 * | 6 | reference of the newest block of older revisions, 0 for none |
 * | 7 | bits 0-15: version, high; bit 30: the entry is free; bit 31: the newest record has a lease |
 * | 8 | bytes of the newest value (0 for a tombstone) |
 *
 * So revisions and versions are below 2^48. Id 0 is never used. A word keeps the low 32 bits of a
 * number.
 */

import { assert } from "../../base/assert.ts";
import { TWO_32 } from "../../base/bytes.ts";
import { SlotChunks } from "./slot-chunks.ts";

const CHUNK_BITS = 13;
const CHUNK_MASK = (1 << CHUNK_BITS) - 1;
const WORDS = 9;
export const ENTRY_WORDS: number = WORDS;
/** An id's place in its chunk. */
export const ENTRY_CHUNK_MASK: number = CHUNK_MASK;
/** No revision reaches it: the index has 48 bits for each. */
export const REVISION_LIMIT: number = 2 ** 48;
export const TOMBSTONE_BIT = 0x80000000;
export const LEASED_BIT = 0x80000000;
const FREE_BIT = 0x40000000;

export class EntryPool {
  readonly #slots = new SlotChunks(CHUNK_BITS, WORDS, (words, at) => {
    words[at + 7] = FREE_BIT;
  });
  readonly #chunks: readonly Uint32Array[] = this.#slots.chunks;

  /** Adds an entry. The caller calls `setNewest` next. */
  add(keyReference: number): number {
    const id = this.#slots.allocate();
    const chunk = this.#chunk(id);
    const at = (id & CHUNK_MASK) * WORDS;
    // `setNewest` always follows and writes the other words.
    chunk[at] = keyReference;
    chunk[at + 6] = 0;
    return id;
  }

  remove(id: number): void {
    this.#slots.free(id);
  }

  count(): number {
    return this.#slots.count;
  }

  /** Returns the highest id that was ever used, plus one. */
  idLimit(): number {
    return this.#slots.limit;
  }

  /** Returns whether an id that was used before is free now. */
  isFree(id: number): boolean {
    return (this.#chunk(id)[(id & CHUNK_MASK) * WORDS + 7]! & FREE_BIT) !== 0;
  }

  #chunk(id: number): Uint32Array {
    return this.#chunks[id >>> CHUNK_BITS]!;
  }

  /** Returns the chunk for the next ids, for loading in bulk. */
  chunkOf(id: number): Uint32Array {
    return this.#slots.reserve(id);
  }

  /** Notes that the caller wrote all entries up to `id`, behind those that were there. */
  noteLoaded(id: number): void {
    this.#slots.noteLoaded(id);
  }

  keyReference(id: number): number {
    return this.#chunk(id)[(id & CHUNK_MASK) * WORDS]!;
  }

  setKeyReference(id: number, reference: number): void {
    this.#chunk(id)[(id & CHUNK_MASK) * WORDS] = reference;
  }

  mod(id: number): number {
    const chunk = this.#chunk(id);
    const at = (id & CHUNK_MASK) * WORDS;
    return (chunk[at + 3]! & 0xffff) * TWO_32 + chunk[at + 1]!;
  }

  create(id: number): number {
    const chunk = this.#chunk(id);
    const at = (id & CHUNK_MASK) * WORDS;
    return (chunk[at + 3]! >>> 16) * TWO_32 + chunk[at + 2]!;
  }

  /** Returns the sub of the newest revision with TOMBSTONE_BIT. */
  subAndTombstone(id: number): number {
    return this.#chunk(id)[(id & CHUNK_MASK) * WORDS + 4]!;
  }

  isTombstone(id: number): boolean {
    return this.#chunk(id)[(id & CHUNK_MASK) * WORDS + 4]! >= TOMBSTONE_BIT;
  }

  version(id: number): number {
    const chunk = this.#chunk(id);
    const at = (id & CHUNK_MASK) * WORDS;
    return (chunk[at + 7]! & 0xffff) * TWO_32 + chunk[at + 5]!;
  }

  valueBytes(id: number): number {
    return this.#chunk(id)[(id & CHUNK_MASK) * WORDS + 8]!;
  }

  isLeased(id: number): boolean {
    return this.#chunk(id)[(id & CHUNK_MASK) * WORDS + 7]! >= LEASED_BIT;
  }

  history(id: number): number {
    return this.#chunk(id)[(id & CHUNK_MASK) * WORDS + 6]!;
  }

  setHistory(id: number, reference: number): void {
    this.#chunk(id)[(id & CHUNK_MASK) * WORDS + 6] = reference;
  }

  /** Replaces the newest revision. A deletion has 0 for create revision, version and length. */
  setNewest(
    id: number,
    mod: number,
    subAndTombstone: number,
    create: number,
    version: number,
    leased: boolean,
    valueBytes: number,
  ): void {
    assert(mod < REVISION_LIMIT && version < REVISION_LIMIT, "revision or version beyond 2^48");
    const chunk = this.#chunk(id);
    const at = (id & CHUNK_MASK) * WORDS;
    chunk[at + 1] = mod;
    chunk[at + 2] = create;
    // The create revision is not above the newest one.
    chunk[at + 3] =
      mod < TWO_32 ? 0 : Math.floor(mod / TWO_32) | (Math.floor(create / TWO_32) << 16);
    chunk[at + 4] = subAndTombstone;
    chunk[at + 5] = version;
    chunk[at + 7] = Math.floor(version / TWO_32) | (leased ? LEASED_BIT : 0);
    chunk[at + 8] = valueBytes;
  }

  allocatedBytes(): number {
    return this.#slots.allocatedBytes();
  }
}
