/** Holds one committed state. Its pages are not reused before `close`. */
import { assert } from "../base/assert.ts";
import type { BucketReader } from "./bucket.ts";
import type { Meta } from "./meta.ts";
import type { PagedFile } from "./paged-file.ts";
import { TreeReader } from "./tree-reader.ts";

export class ReadTransaction {
  readonly transactionId: number;
  /** Meta of the state, for checks and copies. */
  readonly meta: Readonly<Meta>;
  readonly #file: PagedFile;
  readonly #release: (transactionId: number) => void;
  readonly #root: TreeReader;
  #open = true;

  constructor(file: PagedFile, meta: Meta, release: (transactionId: number) => void) {
    this.transactionId = meta.transactionId;
    this.meta = meta;
    this.#file = file;
    this.#release = release;
    const { rootPageId, rootSequence } = meta;
    this.#root = new TreeReader(file, { rootPageId, sequence: rootSequence, inline: null });
  }

  /** The bucket of buckets. */
  root(): BucketReader {
    this.#assertOpen();
    return this.#root;
  }

  /** Number of pages of the state, used or free. */
  pageCount(): number {
    return this.meta.pageCount;
  }

  /**
   * Reads the bytes of a page from the file. Pages that this state does not use may change at any
   * time.
   */
  readPage(pageId: number): Uint8Array {
    assert(pageId >= 0 && pageId < this.meta.pageCount, "a page of the state is read");
    const bytes = new Uint8Array(this.meta.pageBytes);
    this.readRaw(bytes, 0, bytes.length, pageId * this.meta.pageBytes);
    return bytes;
  }

  /** Reads any part of the file, past the page cache. */
  readRaw(target: Uint8Array, offset: number, length: number, position: number): void {
    this.#assertOpen();
    this.#file.readRaw(target, offset, length, position);
  }

  /** File of the state, for the check. */
  get file(): PagedFile {
    this.#assertOpen();
    return this.#file;
  }

  close(): void {
    this.#assertOpen();
    this.#open = false;
    this.#release(this.transactionId);
  }

  #assertOpen(): void {
    assert(this.#open, "the read transaction is open");
  }
}
