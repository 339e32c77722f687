/**
 * Keeps long scans out of the page cache. A leaf enters the cache only when it is read from the file
 * twice within a short time. Until then it is one of a few recent pages, which serve the records
 * that follow in the same leaf.
 *
 * This protects the cached pages of other clients. It also lets the pages of a scan become garbage
 * while they are young, so that they are freed without a full collection.
 */
import { LONG_RUN_BYTES, type Page } from "./page.ts";

/** Number of page ids that are remembered; a power of two. */
const HISTORY_COUNT = 2048;
const RECENT_COUNT = 4;
/**
 * Number of reads after which a long run may evict other pages. Only a full collection frees an evicted page, so
 * long runs that took turns in the cache would pile up as garbage.
 */
const LONG_RUN_READS = 16;

export class PageAdmission {
  readonly #history = new Int32Array(HISTORY_COUNT);
  /** Number of reads of each page in `#history`. */
  readonly #readCounts = new Uint8Array(HISTORY_COUNT);
  readonly #recent: (Page | null)[] = new Array(RECENT_COUNT).fill(null);
  #next = 0;

  /** Notes a page that was read from the file, and returns whether it belongs in the cache. */
  admits(page: Page, hasRoom: boolean): boolean {
    if (!page.isLeaf) return true;
    const slot = page.pageId & (HISTORY_COUNT - 1);
    const readCount = this.#history[slot] === page.pageId ? this.#readCounts[slot]! + 1 : 1;
    const isAdmitted =
      readCount >= (hasRoom || page.bytes.length <= LONG_RUN_BYTES ? 2 : LONG_RUN_READS);
    this.#history[slot] = page.pageId;
    this.#readCounts[slot] = isAdmitted ? 1 : readCount;
    if (isAdmitted) return true;
    this.keepRecent(page);
    return false;
  }

  keepRecent(page: Page): void {
    this.#recent[this.#next] = page;
    this.#next = (this.#next + 1) % RECENT_COUNT;
  }

  recent(pageId: number): Page | null {
    for (const page of this.#recent) if (page?.pageId === pageId) return page;
    return null;
  }

  /** Drops a page whose place in the file is about to be reused. */
  forget(pageId: number): void {
    for (let i = 0; i < RECENT_COUNT; i++) {
      if (this.#recent[i]?.pageId === pageId) this.#recent[i] = null;
    }
  }
}
