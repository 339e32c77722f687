/**
 * Makes one pass over a file that is in use: it reads every page from the disk, which verifies its
 * checksum, and rewrites the pages that have none. Between steps it remembers only a bucket and a
 * key, so a slow pass does not keep old pages from being reused. Pages that are written behind that
 * position, or appended to a bucket after the pass has entered it, are verified by the next pass.
 *
 * Buckets within buckets are skipped; etcd has none.
 */
import { budget } from "../base/budget.ts";
import { compareBytes, copyPart } from "../base/bytes.ts";
import { decodeBucketValue } from "./bucket-value.ts";
import { DEPTH_MAX, type Page } from "./page.ts";
import { hasChecksum } from "./page-checksum.ts";
import { PassingMemory } from "./passing-memory.ts";
import type { ReadTransaction } from "./read-transaction.ts";
import type { WriteTransaction } from "./write-transaction.ts";

const FIRST_KEY = new Uint8Array(0);

export class TreeScrub {
  verifiedPages = 0;
  /** Number of pages that had no checksum, and were added to a write transaction. */
  rewrittenPages = 0;
  /** Current bucket; null for the bucket of buckets. */
  #bucket: Uint8Array | null = null;
  /** First key of the next leaf in that bucket. */
  #from: Uint8Array = FIRST_KEY;
  /** Last key that the bucket had when the pass entered it; null for the bucket of buckets. */
  #last: Uint8Array | null = null;
  #isDone = false;
  readonly #memory = new PassingMemory();

  /**
   * Verifies pages of `read` until the budget is spent, and returns true when the pass is done.
   * `writer` is called only if a page must be rewritten. Throws TreeDamage.
   */
  step(read: ReadTransaction, writer: () => WriteTransaction): boolean {
    while (!this.#isDone) {
      const rootPageId = this.#rootPageId(read);
      const next = rootPageId === 0 ? null : this.#verifyPath(read, rootPageId, writer);
      if (next === null || (this.#last !== null && compareBytes(next, this.#last) > 0)) {
        this.#nextBucket(read);
      } else this.#from = next;
      if (budget.isSpent()) break;
    }
    return this.#isDone;
  }

  /** Returns 0 if the bucket is gone, or is stored in its parent, whose checksum covers it. */
  #rootPageId(read: ReadTransaction): number {
    if (this.#bucket === null) return read.meta.rootPageId;
    const cursor = read.root().cursor();
    const isFound = cursor.seek(this.#bucket) && compareBytes(cursor.key(), this.#bucket) === 0;
    if (!isFound || !cursor.isBucket()) return 0;
    const header = decodeBucketValue(cursor.value());
    if (typeof header === "string") throw read.file.damage(read.meta.rootPageId, header);
    return header.rootPageId;
  }

  /**
   * Verifies the next leaf, and each branch whose first leaf it is. Returns the key of the leaf
   * after it, or null.
   */
  #verifyPath(
    { file }: ReadTransaction,
    rootPageId: number,
    writer: () => WriteTransaction,
  ): Uint8Array | null {
    const from = this.#from;
    let next: Uint8Array | null = null;
    let pageId = rootPageId;
    let isFirstVisit = from === FIRST_KEY;
    for (let depth = 0; depth < DEPTH_MAX; depth++) {
      let page = isFirstVisit ? null : file.page(pageId);
      if (page === null || page.isLeaf) {
        page = file.readPage(pageId, this.#memory);
        this.#note(page, writer);
      }
      if (page.isLeaf) return next;
      const found = page.search(from);
      const index = found >= 0 ? found : Math.max(~found - 1, 0);
      if (index + 1 < page.count) next = copyKey(page, index + 1);
      isFirstVisit ||= found >= 0;
      pageId = page.child(index);
    }
    throw file.damage(pageId, "is part of a loop");
  }

  #note(page: Page, writer: () => WriteTransaction): void {
    if (hasChecksum(page.bytes)) {
      this.verifiedPages += page.pageCount;
      return;
    }
    this.rewrittenPages += page.pageCount;
    const root = writer().tree;
    const bucket = this.#bucket === null ? root : root.bucket(this.#bucket);
    bucket?.rewritePath(page.count > 0 ? page.key(0) : FIRST_KEY);
  }

  #nextBucket(read: ReadTransaction): void {
    const before = this.#bucket ?? FIRST_KEY;
    const cursor = read.root().cursor();
    let more = cursor.seek(before);
    while (more && (!cursor.isBucket() || compareBytes(cursor.key(), before) === 0)) {
      more = cursor.next();
    }
    this.#isDone = !more;
    if (!more) return;
    this.#bucket = cursor.key().slice();
    this.#from = FIRST_KEY;
    const entries = read.root().bucket(this.#bucket)!.cursor();
    this.#last = entries.last() ? entries.key().slice() : FIRST_KEY;
  }
}

function copyKey(page: Page, index: number): Uint8Array {
  const at = page.keyAt(index);
  return copyPart(page.bytes, at, at + page.keyBytes(index));
}
