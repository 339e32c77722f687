/**
 * Loads many entries into an index. The caller writes directly into the memory of keys and entries,
 * because at a restart the code is not compiled, and a call for each key and field would take long.
 * Entries get the ids 1, 2, 3, ..., the first ones in key order.
 *
 * The caller writes a plain key (PLAIN_KEY_BYTES_MAX) at `unit` of the open chunk: two bytes of
 * length, the bytes, rounded up to units of eight. Any other key goes through `addKey`.
 */
import { ENTRY_CHUNK_MASK, ENTRY_WORDS, type EntryPool } from "./entry-pool.ts";
import { CHUNK_UNITS, CHUNK_UNITS_BITS, type KeyArena } from "./key-arena.ts";
import type { RecordSizes } from "./record-sizes.ts";
import type { RevisionHistory } from "./revision-history.ts";

export class SortedLoad {
  readonly #keys: KeyArena;
  readonly #entries: EntryPool;
  readonly #history: RevisionHistory;
  /** The caller adds the sizes of all keys and values. */
  readonly sizes: RecordSizes;
  /** Last used id. */
  id = 0;
  /** Chunk of keys that is being filled, as bytes and as words. */
  keyBytes!: Uint8Array;
  keyWords!: Uint32Array;
  /** Number of that chunk, in the upper bits as references have it. */
  chunkReference = 0;
  /** Next unused unit of that chunk. */
  unit = 0;
  /** Entries of deleted keys, ascending. */
  readonly dead: number[] = [];

  constructor(keys: KeyArena, entries: EntryPool, history: RevisionHistory, sizes: RecordSizes) {
    this.sizes = sizes;
    this.#keys = keys;
    this.#entries = entries;
    this.#history = history;
    this.#open();
  }

  /** Returns the chunk with the entry. Chunks come in order. */
  entryChunk(id: number): Uint32Array {
    return this.#entries.chunkOf(id);
  }

  /** Adds a key of any length. Another chunk and unit may be open afterwards. */
  addKey(key: Uint8Array): number {
    this.#keys.noteLoaded(this.unit);
    const reference = this.#keys.add(key);
    this.#open();
    return reference;
  }

  /** Copies the first `length` bytes of a key to the start of `target`. */
  copyKeyInto(reference: number, length: number, target: Uint8Array): void {
    target.set(this.#keys.copy(reference).subarray(0, length));
  }

  /** Returns the byte offset of a key's slot in the open chunk, or -1 if it is in another. */
  slotOf(reference: number): number {
    const isHere = reference >>> CHUNK_UNITS_BITS === this.#keys.openChunkIndex;
    return isHere ? (reference & (CHUNK_UNITS - 1)) * 8 : -1;
  }

  /** Notes that an entry belongs to a deleted key. */
  noteDead(id: number): void {
    this.dead.push(id);
    this.sizes.keyBytes -= this.#keys.length(this.#entries.keyReference(id));
  }

  /** Adds an older revision to an entry, the oldest first. */
  addOlder(id: number, main: number, subAndTombstone: number): void {
    const words = this.#entries.chunkOf(id);
    const at = (id & ENTRY_CHUNK_MASK) * ENTRY_WORDS + 6;
    words[at] = this.#history.push(words[at]!, main, subAndTombstone);
  }

  /** Continues behind the entry `id`, after others were added. */
  goOn(id: number): void {
    this.id = id;
    this.#open();
  }

  /** Ends the load, or interrupts it. */
  finish(): void {
    this.#keys.noteLoaded(this.unit);
    this.#entries.noteLoaded(this.id);
  }

  #open(): void {
    const chunk = this.#keys.openChunk();
    if (chunk !== this.keyBytes) {
      this.keyBytes = chunk;
      this.keyWords = new Uint32Array(chunk.buffer);
      this.chunkReference = (this.#keys.openChunkIndex << CHUNK_UNITS_BITS) >>> 0;
    }
    this.unit = this.#keys.openUnit;
  }
}
