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
    const { rootPageId, rootChecksum, rootSequence: sequence } = meta;
    this.#root = new TreeReader(file, { rootPageId, rootChecksum, sequence, inline: null });
  }

  /** The bucket of buckets. */
  root(): BucketReader {
    this.#assertOpen();
    return this.#root;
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
