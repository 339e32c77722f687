/**
 * Moves pages from the end of the file into free ones, so that the file can become shorter while it
 * is used. It works in slices within normal write transactions. A pass reads every page from
 * `firstPageId` on into memory, and the commit writes them to the lowest free pages.
 *
 * Buckets within buckets stay in place; etcd has none.
 */
import { assert } from "../base/assert.ts";
import { budget } from "../base/budget.ts";
import { equalBytes } from "../base/bytes.ts";
import type { WriteTransaction } from "./write-transaction.ts";

export class TailMove {
  readonly #firstPageId: number;
  /** Current bucket; null for the bucket of buckets. */
  #bucket: Uint8Array | null = null;
  /** Key to continue from in that bucket; null at its beginning. */
  #from: Uint8Array | null = null;
  #isDone = false;

  /** Frees the pages from `firstPageId` on. */
  constructor(firstPageId: number) {
    assert(firstPageId >= 2, "meta pages stay where they are");
    this.#firstPageId = firstPageId;
  }

  /**
   * Moves pages until the budget is spent, and returns true when the pass is done. The transaction
   * may have other changes, too.
   */
  step(write: WriteTransaction): boolean {
    while (!this.#isDone) {
      const root = write.tree;
      const bucket = this.#bucket === null ? root : root.bucket(this.#bucket);
      this.#from = bucket?.moveFrom(this.#firstPageId, this.#from) ?? null;
      if (this.#from === null) this.#nextBucket(write);
      if (budget.isSpent()) break;
    }
    return this.#isDone;
  }

  #nextBucket(write: WriteTransaction): void {
    const cursor = write.tree.cursor();
    let more = this.#bucket === null ? cursor.first() : cursor.seek(this.#bucket);
    if (more && this.#bucket !== null && equalBytes(cursor.key(), this.#bucket)) {
      more = cursor.next();
    }
    while (more && !cursor.isBucket()) more = cursor.next();
    if (more) this.#bucket = cursor.key().slice();
    else this.#isDone = true;
  }
}
