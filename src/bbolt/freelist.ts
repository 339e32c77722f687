/**
 * Keeps which pages are free, and which are pending: they become free when no reader sees them any
 * more. Low pages are used first, so that the end of the file becomes free over time.
 *
 * Invariants: no page is both free and pending; a page freed by transaction T is pending until
 * no reader with a transaction id below T can see it; pages 0 and 1 are neither.
 */
import { assert } from "../base/assert.ts";
import { budget } from "../base/budget.ts";
import { PageBitmap } from "./page-bitmap.ts";

const FIRST_PAGE = 2;
/** Smallest number of pages. A file never becomes shorter than it began. */
const PAGES_MIN = 4;
/** Longest run for which a search position is remembered. */
const HINTED_RUN_MAX = 511;
/**
 * Most pieces to look at for a long run in a very scattered list. Beyond that, new pages are taken.
 */
const PROBES_MAX = 16_384;

/**
 * Maximum number of pages that are released, or cut from the end of the file, at once. Planning a
 * commit cannot pause, so larger amounts are spread over several commits.
 */
const PAGES_PER_CALL_MAX = 16_384;
/** Cost of releasing one page. */
const PAGE_UNITS = 0.05;

interface PendingPages {
  transactionId: number;
  pages: number[];
}

export class Freelist {
  readonly #free = new PageBitmap();
  readonly #pending = new PageBitmap();
  /** Pending pages by ascending transaction id. */
  #pendingByTransaction: PendingPages[] = [];
  #isReleaseBehind = false;
  /** hints[n]: below this page there is no run of n free pages. */
  readonly #hints = new Int32Array(HINTED_RUN_MAX + 1).fill(FIRST_PAGE);

  get freePages(): number {
    return this.#free.count;
  }

  get pendingPages(): number {
    return this.#pending.count;
  }

  /** Adds a free page from the file. Returns false if it is in the list twice. */
  addFree(pageId: number): boolean {
    assert(pageId >= FIRST_PAGE, "meta pages are never free");
    return this.#free.add(pageId);
  }

  /** Returns whether the page is free or about to be. */
  has(pageId: number): boolean {
    return this.#free.has(pageId) || this.#pending.has(pageId);
  }

  /**
   * Marks a page that the running write transaction no longer uses. Returns false if it was free or
   * marked before.
   */
  drop(pageId: number): boolean {
    return !this.#free.has(pageId) && this.#pending.add(pageId);
  }

  /** Takes back the marks of a write transaction that is given up. */
  undrop(pages: readonly number[]): void {
    for (const pageId of pages) this.#pending.remove(pageId);
  }

  /** Makes the marked pages wait for readers older than `transactionId`. */
  settle(transactionId: number, pages: number[]): void {
    const last = this.#pendingByTransaction.at(-1);
    assert(
      last === undefined || last.transactionId < transactionId,
      "transactions settle in order",
    );
    if (pages.length > 0) this.#pendingByTransaction.push({ transactionId, pages });
  }

  /**
   * Frees the pending pages of transactions up to `transactionId`, and calls `freed` for each. If
   * there are more than PAGES_PER_CALL_MAX, the rest is left for the next call.
   */
  release(transactionId: number, freed: (pageId: number) => void): void {
    let lowest = -1;
    let taken = 0;
    let count = 0;
    for (const { transactionId: id, pages } of this.#pendingByTransaction) {
      if (id > transactionId) break;
      for (; pages.length > 0 && count < PAGES_PER_CALL_MAX; count++) {
        const pageId = pages.pop()!;
        this.#pending.remove(pageId);
        this.#free.add(pageId);
        freed(pageId);
        if (lowest < 0 || pageId < lowest) lowest = pageId;
      }
      if (pages.length > 0) break;
      taken++;
    }
    budget.spend(count * PAGE_UNITS);
    this.#isReleaseBehind = count === PAGES_PER_CALL_MAX;
    if (taken > 0) this.#pendingByTransaction = this.#pendingByTransaction.slice(taken);
    if (lowest >= 0) this.#lowerHints(lowest);
  }

  /**
   * Frees ahead of their turn those pending pages of the latest transaction that neither a reader nor the durable
   * state can see, and calls `freed` for each.
   */
  releaseLatest(
    transactionId: number,
    isUnseen: (pageId: number) => boolean,
    freed: (pageId: number) => void,
  ): void {
    const latest = this.#pendingByTransaction.at(-1);
    if (latest?.transactionId !== transactionId) return;
    const kept: number[] = [];
    for (const pageId of latest.pages) {
      if (isUnseen(pageId)) {
        this.#pending.remove(pageId);
        this.#free.add(pageId);
        freed(pageId);
      } else kept.push(pageId);
    }
    if (kept.length < latest.pages.length) this.#lowerHints(FIRST_PAGE);
    latest.pages = kept;
  }

  /** True if the last `release` stopped at its limit. */
  get isReleaseBehind(): boolean {
    return this.#isReleaseBehind;
  }

  /** Takes the lowest run of free pages. Returns -1 if there is none, or none was found quickly. */
  allocate(pageCount: number): number {
    assert(pageCount > 0, "a run has pages");
    if (this.#free.count < pageCount) return -1;
    const hinted = pageCount <= HINTED_RUN_MAX;
    let at = this.#free.next(hinted ? this.#hints[pageCount]! : FIRST_PAGE);
    for (let probes = 0; at >= 0; probes++) {
      if (probes === PROBES_MAX) {
        if (hinted) this.#hints[pageCount] = at;
        return -1;
      }
      const run = this.#free.runLength(at, pageCount);
      if (run === pageCount) {
        for (let i = 0; i < pageCount; i++) this.#free.remove(at + i);
        if (hinted) this.#hints[pageCount] = at + pageCount;
        return at;
      }
      at = this.#free.next(at + run);
    }
    if (hinted) this.#hints[pageCount] = 0x7fffffff;
    return -1;
  }

  /** Returns pages to the list, because their transaction is given up. */
  unallocate(pageId: number, pageCount: number): void {
    for (let i = 0; i < pageCount; i++) this.#free.add(pageId + i);
    this.#lowerHints(pageId);
  }

  /**
   * Returns the number of free pages directly below `pageCount`, the high-water mark, up to
   * PAGES_PER_CALL_MAX.
   */
  tailPages(pageCount: number): number {
    let end = pageCount;
    const endMin = Math.max(PAGES_MIN, pageCount - PAGES_PER_CALL_MAX);
    while (end > endMin && this.#free.has(end - 1)) end--;
    return pageCount - end;
  }

  /** Removes the free pages from `pageCount` on, which leave the file. */
  cutTail(pageCount: number, pageCountBefore: number): void {
    for (let pageId = pageCount; pageId < pageCountBefore; pageId++) this.#free.remove(pageId);
  }

  /** Returns the free and the pending pages in a new set. */
  toBitmap(): PageBitmap {
    return this.#free.copy(this.#pending);
  }

  /** Clears the bits of the free and the pending pages in `target`, which has one bit for each page. */
  clearListed(target: Int32Array): void {
    this.#free.clearIn(target);
    this.#pending.clearIn(target);
  }

  #lowerHints(pageId: number): void {
    for (let n = 1; n <= HINTED_RUN_MAX; n++) {
      const from = Math.max(FIRST_PAGE, pageId - n + 1);
      if (this.#hints[n]! > from) this.#hints[n] = from;
    }
  }
}
