/**
 * Allocator for the blocks of `RevisionHistory`. Each chunk holds blocks of one size class, and is
 * released when its last block is freed, so that a compaction returns memory to the system.
 *
 * A reference is the number of a chunk followed by the block's offset in it. Reference 0 is "none".
 */
import { assert } from "../../base/assert.ts";

export const CHUNK_BITS = 14;
const CHUNK_WORDS = 1 << CHUNK_BITS;
export const CHUNK_MASK = CHUNK_WORDS - 1;
const NO_WORDS = new Uint32Array(0);
/** Maximum number of empty chunks to keep, because a growing block passes through several classes. */
const SPARE_CHUNKS_MAX = 2;

interface Chunk {
  readonly index: number;
  readonly sizeClass: number;
  usedBlocks: number;
  /** Offset of the first block that was never used. */
  unusedOffset: number;
  /** Reference of the first freed block, whose first word refers to the next one. */
  firstFree: number;
  /** Position in the list of chunks that have room, or -1 if the chunk is full. */
  position: number;
}

export class HistoryBlocks {
  /** Words of each chunk. Chunk 0 is never used. */
  readonly words: Uint32Array[] = [NO_WORDS];
  readonly #chunks: (Chunk | null)[] = [null];
  readonly #blockWords: readonly number[];
  /** Chunks that have room, by size class. */
  readonly #withRoom: Chunk[][];
  readonly #freeIndexes: number[] = [];
  readonly #spare: Uint32Array[] = [];

  /** `blockWords` is the size of a block in each class. */
  constructor(blockWords: readonly number[]) {
    this.#blockWords = blockWords;
    this.#withRoom = blockWords.map((): Chunk[] => []);
  }

  /** Returns a block whose content is undefined. */
  allocate(sizeClass: number): number {
    const withRoom = this.#withRoom[sizeClass]!;
    const chunk = withRoom.length > 0 ? withRoom[withRoom.length - 1]! : this.#addChunk(sizeClass);
    const blockWords = this.#blockWords[sizeClass]!;
    let block = chunk.firstFree;
    if (block === 0) {
      block = chunk.index * CHUNK_WORDS + chunk.unusedOffset;
      chunk.unusedOffset += blockWords;
    } else {
      chunk.firstFree = this.words[chunk.index]![block & CHUNK_MASK]!;
    }
    chunk.usedBlocks++;
    if (chunk.firstFree === 0 && chunk.unusedOffset + blockWords > CHUNK_WORDS) this.#unlist(chunk);
    return block;
  }

  free(block: number): void {
    const chunk = this.#chunks[block >>> CHUNK_BITS]!;
    const words = this.words[chunk.index]!;
    words[block & CHUNK_MASK] = chunk.firstFree;
    chunk.firstFree = block;
    if (chunk.position < 0) this.#list(chunk);
    if (--chunk.usedBlocks > 0) return;
    this.#unlist(chunk);
    if (this.#spare.length < SPARE_CHUNKS_MAX) this.#spare.push(words);
    this.words[chunk.index] = NO_WORDS;
    this.#chunks[chunk.index] = null;
    this.#freeIndexes.push(chunk.index);
  }

  sizeClass(block: number): number {
    return this.#chunks[block >>> CHUNK_BITS]!.sizeClass;
  }

  allocatedBytes(): number {
    const chunks = this.words.length - 1 - this.#freeIndexes.length + this.#spare.length;
    return chunks * CHUNK_WORDS * Uint32Array.BYTES_PER_ELEMENT;
  }

  #addChunk(sizeClass: number): Chunk {
    const index = this.#freeIndexes.pop() ?? this.words.length;
    assert(index < 1 << (32 - CHUNK_BITS), "revision history is full");
    const chunk = { index, sizeClass, usedBlocks: 0, unusedOffset: 0, firstFree: 0, position: -1 };
    this.words[index] = this.#spare.pop() ?? new Uint32Array(CHUNK_WORDS);
    this.#chunks[index] = chunk;
    this.#list(chunk);
    return chunk;
  }

  #list(chunk: Chunk): void {
    chunk.position = this.#withRoom[chunk.sizeClass]!.push(chunk) - 1;
  }

  #unlist(chunk: Chunk): void {
    const withRoom = this.#withRoom[chunk.sizeClass]!;
    const last = withRoom.pop()!;
    if (last !== chunk) {
      withRoom[chunk.position] = last;
      last.position = chunk.position;
    }
    chunk.position = -1;
  }
}
