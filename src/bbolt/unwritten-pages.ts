/**
 * Pages that a write transaction has encoded, until they are in the file. Most of them are never read
 * in that time, so they are kept in borrowed chunks, and a reader gets a copy. A long run has memory
 * of its own.
 */
import { EMPTY_BYTES } from "../base/bytes.ts";
import { ChunkLoan } from "../base/chunk-loan.ts";
import { LONG_RUN_BYTES, Page } from "./page.ts";

export interface EncodedRun {
  readonly pageId: number;
  readonly bytes: Uint8Array;
  /** The run as a page, once it has been read. */
  page: Page | null;
}

export class UnwrittenPages {
  readonly #pageBytes: number;
  readonly #runs = new Map<number, EncodedRun>();
  readonly #loan = new ChunkLoan();
  #chunk = EMPTY_BYTES;
  #chunkEnd = 0;

  constructor(pageBytes: number) {
    this.#pageBytes = pageBytes;
  }

  /** Adds a run of pages and returns its zeroed memory, which the caller must fill at once. */
  add(pageId: number, pageCount: number): Uint8Array {
    const length = pageCount * this.#pageBytes;
    const isBorrowed = length <= LONG_RUN_BYTES;
    const bytes = isBorrowed ? this.#borrow(length) : new Uint8Array(new ArrayBuffer(length));
    this.#runs.set(pageId, { pageId, bytes, page: null });
    return bytes;
  }

  /** Returns a page whose memory is never reused. */
  get(pageId: number): Page | undefined {
    const run = this.#runs.get(pageId);
    if (run === undefined) return undefined;
    if (run.page === null) {
      const { bytes } = run;
      const { buffer } = bytes.length <= LONG_RUN_BYTES ? bytes.slice() : bytes;
      run.page = new Page(pageId, bytes.length / this.#pageBytes, buffer as ArrayBuffer);
    }
    return run.page;
  }

  /** Returns all runs. Their bytes are valid until `clear` is called. */
  runs(): Iterable<EncodedRun> {
    return this.#runs.values();
  }

  clear(): void {
    this.#runs.clear();
    this.#loan.returnAll();
    this.#chunk = EMPTY_BYTES;
  }

  #borrow(length: number): Uint8Array {
    if (this.#chunkEnd + length > this.#chunk.length) {
      this.#chunk = this.#loan.take().fill(0);
      this.#chunkEnd = 0;
    }
    this.#chunkEnd += length;
    return this.#chunk.subarray(this.#chunkEnd - length, this.#chunkEnd);
  }
}
