/**
 * Checks a file in slices: every page below the high-water mark is either reachable or free, no
 * page is used twice, keys ascend and are within their parents' bounds, buckets are whole, and a
 * meta page is valid. Reads past the page cache, which verifies the checksums.
 */
import { budget } from "../base/budget.ts";
import { compareBytes } from "../base/bytes.ts";
import { decodeFreelist } from "./freelist-page.ts";
import { decodeMetaPage, NO_FREELIST } from "./meta.ts";
import type { Page } from "./page.ts";
import { PageBitmap } from "./page-bitmap.ts";
import { PassingMemory } from "./passing-memory.ts";
import { type BucketObserver, ReachWalk } from "./reachable.ts";
import type { ReadTransaction } from "./read-transaction.ts";
import { TreeDamage } from "./tree-damage.ts";
import { UsageMap } from "./usage-map.ts";

const PROBLEMS_MAX = 100;
const META_PAGES = 2;
/** Cost of comparing one page id with the used and the free pages. */
const PAGE_ID_UNITS = 0.05;

export class TreeCheck {
  /** Descriptions of at most 100 problems, and one more if there were others. */
  readonly problems: string[] = [];
  readonly #read: ReadTransaction;
  readonly #used = new PageBitmap();
  readonly #free = new PageBitmap();
  readonly #memory = new PassingMemory();
  /** True if the free pages are stored in the file. */
  #freeKnown = false;
  /** Null for a corrupt map as well, because opening the file then finds the free pages by a walk. */
  #usageMap: UsageMap | null = null;
  #walk: ReachWalk | null = null;
  #observer: BucketObserver | null = null;
  #nextPageId = META_PAGES;

  constructor(read: ReadTransaction) {
    this.#read = read;
  }

  /**
   * Passes the entries of a bucket to `observer` as their pages are checked, until the first problem
   * is found. Must be called before the first step.
   */
  observe({ name, visit }: BucketObserver): void {
    this.#observer = {
      name,
      visit: (key, value) => {
        if (this.problems.length === 0) visit(key, value);
      },
    };
  }

  /** Checks pages until the budget is spent. Returns true when the check is done. */
  step(): boolean {
    if (this.#walk === null) {
      this.#checkMetas();
      this.#readFreelist();
      this.#walk = this.#startWalk();
      return false;
    }
    if (!this.#walk.step()) return false;
    return this.#comparePages();
  }

  /** Runs the whole check at once, for tools and tests. */
  run(): string[] {
    do budget.renew();
    while (!this.step());
    return this.problems;
  }

  #report(problem: string): void {
    if (this.problems.length < PROBLEMS_MAX) this.problems.push(problem);
    else if (this.problems.length === PROBLEMS_MAX) this.problems.push("and more problems");
  }

  #checkMetas(): void {
    const { pageBytes, transactionId } = this.#read.meta;
    const reasons: string[] = [];
    for (const slot of [0, 1]) {
      const bytes = new Uint8Array(pageBytes);
      this.#read.readRaw(bytes, 0, pageBytes, slot * pageBytes);
      const meta = decodeMetaPage(bytes);
      // A power cut may have torn one meta page. Then the other one counts.
      if (typeof meta !== "string" && meta.transactionId >= transactionId) return;
      reasons.push(`meta page ${slot} ${typeof meta === "string" ? meta : "is older"}`);
    }
    this.#report(reasons.join("; "));
  }

  #readFreelist(): void {
    const { freelistPageId } = this.#read.meta;
    const read = (length: number, position: number): Uint8Array => {
      const bytes = new Uint8Array(length);
      this.#read.readRaw(bytes, 0, length, position);
      return bytes;
    };
    if (freelistPageId === NO_FREELIST) {
      this.#usageMap = UsageMap.read(read, this.#read.meta);
      for (const id of this.#usageMap?.pageIds() ?? []) this.#free.add(id);
      return;
    }
    const stored = decodeFreelist(read, this.#read.meta);
    if (typeof stored === "string") {
      this.#report(`page ${freelistPageId}: the freelist ${stored}`);
      return;
    }
    this.#freeKnown = true;
    this.#markUsed(freelistPageId, stored.pageCount);
    for (const id of stored.ids) {
      if (!this.#free.add(id)) this.#report(`page ${id}: freed twice`);
    }
  }

  #startWalk(): ReachWalk {
    const visitor = {
      visit: (
        pageId: number,
        lower: Uint8Array | null,
        upper: Uint8Array | null,
        isRoot: boolean,
      ): Page | null => {
        const page = this.#readPage(pageId);
        if (page === null || !this.#markUsed(pageId, page.pageCount)) return null;
        this.#checkBounds(page, lower, upper, isRoot);
        return page;
      },
      badBucket: (page: Page, reason: string) => this.#report(`page ${page.pageId}: ${reason}`),
    };
    return new ReachWalk(visitor, this.#read.meta.rootPageId, this.#observer);
  }

  #readPage(pageId: number): Page | null {
    try {
      return this.#read.file.readPage(pageId, this.#memory);
    } catch (error) {
      if (!(error instanceof TreeDamage)) throw error;
      this.#report(`page ${pageId}: ${error.reason}`);
      // The page itself is in use, so it is not reported as lost, too.
      if (pageId >= META_PAGES && pageId < this.#read.meta.pageCount) this.#used.add(pageId);
      return null;
    }
  }

  /** Returns false if a page of the run was used before. */
  #markUsed(pageId: number, pageCount: number): boolean {
    if (pageId + pageCount > this.#read.meta.pageCount) {
      this.#report(`page ${pageId}: beyond the high-water mark ${this.#read.meta.pageCount}`);
      return false;
    }
    for (let id = pageId; id < pageId + pageCount; id++) {
      if (!this.#used.add(id)) {
        this.#report(`page ${id}: used more than once`);
        return false;
      }
    }
    return true;
  }

  #checkBounds(
    page: Page,
    lower: Uint8Array | null,
    upper: Uint8Array | null,
    isRoot: boolean,
  ): void {
    if (page.count === 0) {
      if (!isRoot) this.#report(`page ${page.pageId}: empty leaf below a branch`);
      return;
    }
    if (lower !== null && compareBytes(page.key(0), lower) < 0) {
      this.#report(
        `page ${page.pageId}: its first key is below the range that its parent page gives it`,
      );
    }
    if (upper !== null && compareBytes(page.key(page.count - 1), upper) >= 0) {
      this.#report(`page ${page.pageId}: its last key overlaps the next page's range`);
    }
  }

  #comparePages(): boolean {
    const { pageCount } = this.#read.meta;
    while (this.#nextPageId < pageCount) {
      const id = this.#nextPageId++;
      const used = this.#used.has(id);
      const free = this.#free.has(id);
      if (used && free) this.#report(`page ${id}: both in use and free`);
      if (this.#freeKnown && !used && !free) this.#report(`page ${id}: neither in use nor free`);
      if (this.#usageMap?.isUsed(id) === !used) {
        this.#report(`page ${id}: ${used ? "both in use and free" : "neither in use nor free"}`);
      }
      budget.spend(PAGE_ID_UNITS);
      if (budget.isSpent()) break;
    }
    return this.#nextPageId >= pageCount;
  }
}
