/**
 * Checks a whole state in steps. It verifies every page of the tree (tree-walk.ts), and that each page
 * below the high-water mark is either used once or free.
 */
import { budget, type Steps } from "../base/budget.ts";
import { equalBytes } from "../base/bytes.ts";
import {
  type FreePages,
  hasUnverifiableFreelist,
  PAGE_ID_UNITS,
  readFreePages,
} from "./free-pages.ts";
import type { Meta } from "./meta.ts";
import { NO_CHECKSUM, type Page } from "./page.ts";
import { PageBitmap } from "./page-bitmap.ts";
import { storedChecksum } from "./page-checksum.ts";
import type { PagedFile } from "./paged-file.ts";
import type { TreeDamage } from "./tree-damage.ts";
import { type VerifiedPage, walkTree } from "./tree-walk.ts";

const PROBLEMS_MAX = 100;
const META_PAGES = 2;
/** Cost of passing one entry to the observer. */
const ENTRY_UNITS = 0.2;

/** A state of a file, such as that of a read transaction. */
export interface FileState {
  readonly file: PagedFile;
  readonly meta: Readonly<Meta>;
}

/** Receives the entries of one top-level bucket in key order, unless that bucket is inline. */
export interface BucketObserver {
  readonly name: Uint8Array;
  /** The key and the value are valid only during the call. */
  visit(key: Uint8Array, value: Uint8Array): void;
}

export class TreeCheck {
  /** Descriptions of at most 100 problems, and one more if there were others. */
  readonly problems: string[] = [];
  /** First problem that makes the state unusable. That excludes a freelist that opening would rebuild. */
  damage: TreeDamage | null = null;
  /** Number of the tree's pages that were verified so far, and the sum of their checksums modulo 2^32. */
  verifiedPages = 0;
  checksumSum = 0;
  /** False if a parent did not record the checksum of a page, so that an earlier version could pass. */
  hasAllChecksums = true;
  readonly #state: FileState;
  readonly #steps: Steps<void>;
  readonly #used = new PageBitmap();
  #free: PageBitmap | null = null;
  #observer: BucketObserver | null = null;
  #failure: unknown = null;

  /** `freePages` is checked in place of the freelist or the usage map that the file stores. */
  constructor(state: FileState, freePages: FreePages | null = null) {
    this.#state = state;
    this.#steps = this.#check(freePages);
  }

  /**
   * Passes the entries of a bucket to `observer` as their pages are checked, until corruption is
   * found. Must be called before the first step.
   */
  observe(observer: BucketObserver): void {
    this.#observer = observer;
  }

  /** Checks about one page. Returns true when the check is done. */
  advance(): boolean {
    if (this.#failure !== null) throw this.#failure;
    try {
      return this.#steps.next().done === true;
    } catch (error) {
      // The steps have ended, which must not be taken for a finished check.
      this.#failure = error;
      throw error;
    }
  }

  /** Checks pages until the budget is spent. Returns true when the check is done. */
  step(): boolean {
    while (!this.advance()) if (budget.isSpent()) return false;
    return true;
  }

  /** Runs the whole check at once, for tools and tests. */
  run(): string[] {
    do budget.renew();
    while (!this.step());
    return this.problems;
  }

  *#check(given: FreePages | null): Steps<void> {
    const { file, meta } = this.#state;
    const stored = given ?? (yield* readFreePages(file, meta));
    if (typeof stored === "string") this.#report(meta.freelistPageId, `the freelist ${stored}`);
    else if (stored !== null) {
      this.#free = stored.free.copy();
      for (let i = 0; i < stored.freelistPageCount; i++) {
        if (!this.#free.add(meta.freelistPageId + i))
          this.#reportFree(meta.freelistPageId + i, "both in use and free");
      }
    }
    const skips = (pageId: number): boolean => !this.#markUsed(pageId);
    const onDamage = (damage: TreeDamage): void => this.#reportDamage(damage);
    for (const verified of walkTree(file, meta, { skips, onDamage })) {
      this.#count(verified);
      yield;
    }
    if (this.#free !== null) yield* this.#findLostPages(this.#free);
  }

  #count({ page, place }: VerifiedPage): void {
    for (let i = 1; i < page.pageCount; i++) this.#markUsed(page.pageId + i);
    this.verifiedPages += page.pageCount;
    this.checksumSum = (this.checksumSum + storedChecksum(page.bytes)) | 0;
    if (place.checksum === NO_CHECKSUM) this.hasAllChecksums = false;
    if (page.isLeaf && place.buckets.length === 1) this.#passEntries(page, place.buckets[0]!);
  }

  #passEntries(leaf: Page, bucket: Uint8Array): void {
    const observer = this.#observer;
    if (observer === null || this.damage !== null || !equalBytes(bucket, observer.name)) return;
    for (let i = 0; i < leaf.count; i++) observer.visit(leaf.key(i), leaf.value(i));
    budget.spend(leaf.count * ENTRY_UNITS);
  }

  /** Returns false if the page cannot be part of the tree. */
  #markUsed(pageId: number): boolean {
    const { file, meta } = this.#state;
    if (pageId >= meta.pageCount) {
      this.#reportDamage(file.damage(pageId, `beyond the high-water mark ${meta.pageCount}`));
      return false;
    }
    if (!this.#used.add(pageId)) {
      this.#reportDamage(file.damage(pageId, "used more than once"));
      return false;
    }
    if (this.#free?.has(pageId) === true) this.#reportFree(pageId, "both in use and free");
    return true;
  }

  *#findLostPages(free: PageBitmap): Steps<void> {
    const { pageCount } = this.#state.meta;
    const isComplete = META_PAGES + this.#used.count + free.count === pageCount;
    if (isComplete && this.problems.length === 0) return;
    for (let id = META_PAGES; id < pageCount; id++) {
      if (!this.#used.has(id) && !free.has(id)) this.#reportFree(id, "neither in use nor free");
      budget.spend(PAGE_ID_UNITS);
      if (budget.isSpent()) yield;
    }
  }

  /** Reports that the free pages contradict the tree. */
  #reportFree(pageId: number, reason: string): void {
    const { file, meta } = this.#state;
    if (this.damage !== null || hasUnverifiableFreelist(meta)) this.#report(pageId, reason);
    else this.#reportDamage(file.damage(pageId, reason));
  }

  #reportDamage(damage: TreeDamage): void {
    this.damage ??= damage;
    this.#report(damage.pageId, damage.reason);
  }

  #report(pageId: number, reason: string): void {
    if (this.problems.length < PROBLEMS_MAX) this.problems.push(`page ${pageId}: ${reason}`);
    else if (this.problems.length === PROBLEMS_MAX) this.problems.push("and more problems");
  }
}
