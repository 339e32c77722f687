/**
 * Rows of the bucket `key` that one batch adds, until they are durable. They come in ascending
 * order, so a binary search finds them. There is no object for a row: short values are copied into
 * borrowed chunks, and a reader gets a copy of its own.
 */
import { assert } from "../base/assert.ts";
import { copyPart, copyRange, EMPTY_BYTES } from "../base/bytes.ts";
import { ChunkLoan } from "../base/chunk-loan.ts";
import type { BucketWriter } from "../bbolt/index.ts";
import { REVISION_KEY_BYTES, TOMBSTONE_KEY_BYTES, writeRevisionKey } from "./revision-key.ts";

/** Size from which a value is kept as it is, rather than copied. */
export const LONG_ROW_BYTES: number = 16 * 1024;
const FIRST_CAPACITY = 1024;
/** Most rows of a buffer that is kept after its batch. */
const KEPT_CAPACITY_MAX = 1 << 16;
const TOMBSTONE_BIT = 0x80000000;
const PLACE_STRIDE = 3;

export class RevisionBuffer {
  #mains = new Float64Array(FIRST_CAPACITY);
  #subs = new Uint32Array(FIRST_CAPACITY);
  /** Three numbers for each value: its index in `#parts`, its start and its end. */
  #places = new Int32Array(FIRST_CAPACITY * PLACE_STRIDE);
  /** Chunks and long values. */
  #parts: Uint8Array[] = [];
  readonly #loan = new ChunkLoan();
  #chunk = EMPTY_BYTES;
  #chunkPart = 0;
  #chunkEnd = 0;
  readonly #rowKey = new Uint8Array(REVISION_KEY_BYTES);
  readonly #tombstoneKey = new Uint8Array(TOMBSTONE_KEY_BYTES);
  #count = 0;
  #bytes = 0;

  /** Size of the values. */
  get bytes(): number {
    return this.#bytes;
  }

  get count(): number {
    return this.#count;
  }

  append(main: number, sub: number, tombstone: boolean, value: Uint8Array, length: number): void {
    const last = this.#count - 1;
    if (last >= 0) {
      const lastMain = this.#mains[last]!;
      const ascends =
        main > lastMain || (main === lastMain && sub > this.#subs[last]! % TOMBSTONE_BIT);
      assert(ascends, "rows of the key bucket are appended in order");
    }
    if (this.#count === this.#mains.length) this.#grow();
    this.#mains[this.#count] = main;
    this.#subs[this.#count] = tombstone ? (sub | TOMBSTONE_BIT) >>> 0 : sub;
    let part = 0;
    let start = 0;
    if (length >= LONG_ROW_BYTES) {
      assert(length === value.length, "a long value has memory of its own");
      part = this.#parts.push(value) - 1;
    } else {
      if (this.#chunkEnd + length >= this.#chunk.length) this.#takeChunk();
      part = this.#chunkPart;
      start = this.#chunkEnd;
      copyRange(value, 0, length, this.#chunk, start);
      this.#chunkEnd = start + length;
    }
    const place = this.#count++ * PLACE_STRIDE;
    this.#places[place] = part;
    this.#places[place + 1] = start;
    this.#places[place + 2] = start + length;
    this.#bytes += length;
  }

  /** Returns the value of a row, unless it is a deletion. */
  get(main: number, sub: number): Uint8Array | undefined {
    if (this.#count === 0 || main < this.#mains[0]!) return undefined;
    const index = this.firstAtOrAfter(main, sub);
    const isThere = index < this.#count && this.#mains[index] === main;
    return isThere && this.#subs[index] === sub ? this.value(index) : undefined;
  }

  /** Returns the index of the first row at or after (main, sub), or `count` if there is none. */
  firstAtOrAfter(main: number, sub: number): number {
    let low = 0;
    let high = this.#count;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const at = this.#mains[middle]!;
      if (at < main || (at === main && this.#subs[middle]! % TOMBSTONE_BIT < sub)) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  main(index: number): number {
    return this.#mains[index]!;
  }

  sub(index: number): number {
    return this.#subs[index]! % TOMBSTONE_BIT;
  }

  isTombstone(index: number): boolean {
    return this.#subs[index]! >= TOMBSTONE_BIT;
  }

  /** Returns the value of a row in memory that never changes. */
  value(index: number): Uint8Array {
    const place = index * PLACE_STRIDE;
    const part = this.#parts[this.#places[place]!]!;
    const start = this.#places[place + 1]!;
    const end = this.#places[place + 2]!;
    return end - start >= LONG_ROW_BYTES ? part : copyPart(part, start, end);
  }

  /** Writes the rows from index `from` on into the tree. */
  putInto(bucket: BucketWriter, from: number): void {
    const places = this.#places;
    for (let i = from; i < this.#count; i++) {
      const tombstone = this.isTombstone(i);
      const key = tombstone ? this.#tombstoneKey : this.#rowKey;
      writeRevisionKey(key, this.main(i), this.sub(i), tombstone);
      const place = i * PLACE_STRIDE;
      bucket.put(key, this.#parts[places[place]!]!, places[place + 1]!, places[place + 2]!);
    }
  }

  clear(): void {
    this.#count = 0;
    this.#bytes = 0;
    this.#parts = [];
    this.#chunk = EMPTY_BYTES;
    this.#loan.returnAll();
    if (this.#mains.length > KEPT_CAPACITY_MAX) {
      this.#mains = new Float64Array(FIRST_CAPACITY);
      this.#subs = new Uint32Array(FIRST_CAPACITY);
      this.#places = new Int32Array(FIRST_CAPACITY * PLACE_STRIDE);
    }
  }

  #takeChunk(): void {
    this.#chunk = this.#loan.take();
    this.#chunkPart = this.#parts.push(this.#chunk) - 1;
    this.#chunkEnd = 0;
  }

  #grow(): void {
    const mains = new Float64Array(this.#mains.length * 2);
    mains.set(this.#mains);
    this.#mains = mains;
    const subs = new Uint32Array(this.#subs.length * 2);
    subs.set(this.#subs);
    this.#subs = subs;
    const places = new Int32Array(this.#places.length * 2);
    places.set(this.#places);
    this.#places = places;
  }
}
