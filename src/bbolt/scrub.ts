/**
 * Makes one pass over a file that is in use: it verifies every page (tree-walk.ts), and adds the
 * checksums that other writers left out. Between steps it remembers only a position, so a slow pass
 * does not keep old pages from being reused. Pages that are written behind that position, or appended
 * to a bucket after the pass has entered it, are verified by the next pass.
 */
import { budget } from "../base/budget.ts";
import { compareBytes, equalBytes } from "../base/bytes.ts";
import { NO_CHECKSUM } from "./page.ts";
import { storedChecksum } from "./page-checksum.ts";
import type { ReadTransaction } from "./read-transaction.ts";
import { isPlainLeaf, type VerifiedPage, type WalkPosition, walkTree } from "./tree-walk.ts";
import type { TreeWriter } from "./tree-writer.ts";
import type { WriteTransaction } from "./write-transaction.ts";

const FIRST_KEY = new Uint8Array(0);

export class TreeScrub {
  verifiedPages = 0;
  /** Number of pages whose checksum was missing in themselves or in their parent, and is being added. */
  rewrittenPages = 0;
  /** Null when the pass is done. */
  #position: WalkPosition | null = [];
  /** Top-level bucket in which the pass has paused, and the last key that it had at the first pause. */
  #end: { bucket: Uint8Array; key: Uint8Array } | null = null;

  /**
   * Verifies pages of `read` until the budget is spent, and returns true when the pass is done.
   * `writer` is called only if a checksum must be added. Throws TreeDamage.
   */
  step(read: ReadTransaction, writer: () => WriteTransaction): boolean {
    if (this.#position === null) return true;
    for (const verified of walkTree(read.file, read.meta, { from: this.#position })) {
      const { page, place } = verified;
      if (place.checksum === NO_CHECKSUM) {
        this.rewrittenPages += page.pageCount;
        addChecksum(verified, writer());
      } else this.verifiedPages += page.pageCount;
      if (budget.isSpent() && isPlainLeaf(page)) {
        this.#position = this.#positionAfter(verified, read);
        return this.#position === null;
      }
    }
    this.#position = null;
    return true;
  }

  #positionAfter({ place }: VerifiedPage, read: ReadTransaction): WalkPosition | null {
    const { buckets, upper } = place;
    const name = buckets.at(-1);
    if (name === undefined) return upper === null ? null : [upper];
    if (upper !== null && !(buckets.length === 1 && this.#isAppended(name, upper, read))) {
      return [...buckets, upper];
    }
    return [...buckets.slice(0, -1), Uint8Array.of(...name, 0)];
  }

  /** Returns whether `key` lies behind all keys that a top-level bucket had when the pass entered it. */
  #isAppended(bucket: Uint8Array, key: Uint8Array, read: ReadTransaction): boolean {
    if (this.#end === null || !equalBytes(this.#end.bucket, bucket)) {
      const entries = read.root().bucket(bucket)!.cursor();
      this.#end = { bucket, key: entries.last() ? entries.key().slice() : FIRST_KEY };
    }
    return compareBytes(key, this.#end.key) > 0;
  }
}

function addChecksum({ page, place }: VerifiedPage, write: WriteTransaction): void {
  let tree: TreeWriter | undefined = write.tree;
  for (const name of place.buckets) tree = tree?.bucket(name);
  const key = page.count > 0 ? page.key(0) : FIRST_KEY;
  const checksum = storedChecksum(page.bytes);
  if (checksum === NO_CHECKSUM) tree?.rewritePath(key);
  else tree?.recordChecksum(key, page.pageId, checksum);
}
