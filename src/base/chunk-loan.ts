/**
 * Lends reusable memory to buffers that are filled and emptied many times per second. Memory that is
 * allocated for every batch would survive a young collection, and only a full one could free it.
 *
 * The free chunks are held by the current borrowers and by nothing else, so the garbage collector
 * releases them once the thread is idle.
 */
export const CHUNK_BYTES: number = 128 * 1024;
const FREE_CHUNKS_MAX = 128;

let sharedFree = new WeakRef<Uint8Array[]>([]);

/** Chunks that are borrowed one by one and returned together. */
export class ChunkLoan {
  #free: Uint8Array[] | undefined;
  #taken: Uint8Array[] = [];

  /** Returns a chunk with arbitrary content. */
  take(): Uint8Array {
    this.#free ??= sharedFree.deref();
    if (this.#free === undefined) {
      this.#free = [];
      sharedFree = new WeakRef(this.#free);
    }
    const chunk = this.#free.pop() ?? new Uint8Array(new ArrayBuffer(CHUNK_BYTES));
    this.#taken.push(chunk);
    return chunk;
  }

  /** Returns all chunks. No view of them may be used afterwards. */
  returnAll(): void {
    this.#free?.push(...this.#taken.slice(0, FREE_CHUNKS_MAX - this.#free.length));
    this.#free = undefined;
    this.#taken = [];
  }
}
