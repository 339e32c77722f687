/**
 * Counts the keys of ranges at older revisions. If few keys were created or deleted since then,
 * they are subtracted from the current number. Otherwise the range is walked. For callers that
 * count again and again, such as pages of a long list, the keys of that walk are kept, and later
 * counts inside the range use them.
 */
import { budget } from "../../base/budget.ts";
import { compareBytes, isOpenEnd } from "../../base/bytes.ts";
import type { KeyIndex } from "./key-index.ts";

/** Up to this number, subtracting creations and deletions is always faster than a walk. */
const FEW_TOGGLES = 1024;
const TOGGLES_PER_UNIT = 16;
/** Number of walks that are kept: two, so that states can be compared. */
const KEPT_MAX = 2;

export class PastCounts {
  readonly #index: KeyIndex;
  /** Kept walks, the newest first. */
  #kept: readonly PastKeys[] = [];

  constructor(index: KeyIndex) {
    this.#index = index;
  }

  /** Returns the number of keys at a revision, or null if the range must be scanned for it. */
  countWithoutScan(key: Uint8Array, rangeEnd: Uint8Array, revision: number): number | null {
    const known = this.#find(key, rangeEnd, revision);
    if (known !== undefined) return known.count(key, rangeEnd);
    const togglesCount = this.#index.toggles.countAfter(revision);
    if (this.#needsWalk(key, rangeEnd, togglesCount)) return null;
    budget.spend(togglesCount / TOGGLES_PER_UNIT);
    return this.#index.countLive(key, rangeEnd) - this.#netOfLast(togglesCount, key, rangeEnd);
  }

  /**
   * Prepares fast counts inside of a range. Each call of the returned function does a step and
   * returns whether more is left.
   */
  prepare(key: Uint8Array, rangeEnd: Uint8Array, revision: number): () => boolean {
    const togglesCount = this.#index.toggles.countAfter(revision);
    const isFast =
      !this.#needsWalk(key, rangeEnd, togglesCount) || this.#find(key, rangeEnd, revision);
    if (isFast) return () => false;
    const keys = new PastKeys(this.#index, key, rangeEnd, revision);
    return () => {
      if (keys.step()) return true;
      this.#kept = [keys, ...this.#kept].slice(0, KEPT_MAX);
      return false;
    };
  }

  /** Drops walks at revisions before this one, which are compacted. */
  forget(revision: number): void {
    this.#kept = this.#kept.filter((keys) => keys.revision >= revision);
  }

  #needsWalk(key: Uint8Array, rangeEnd: Uint8Array, togglesCount: number): boolean {
    return togglesCount > FEW_TOGGLES && togglesCount > this.#index.countLive(key, rangeEnd);
  }

  #find(key: Uint8Array, rangeEnd: Uint8Array, revision: number): PastKeys | undefined {
    return this.#kept.find((keys) => keys.revision === revision && keys.holds(key, rangeEnd));
  }

  #netOfLast(togglesCount: number, key: Uint8Array, rangeEnd: Uint8Array): number {
    const index = this.#index;
    const isOpen = isOpenEnd(rangeEnd);
    return index.toggles.netOfLast(
      togglesCount,
      (id) => index.compareKey(id, key) >= 0 && (isOpen || index.compareKey(id, rangeEnd) < 0),
    );
  }
}

/** Keys of a range that existed at one revision. Their entries stay as long as that can be read. */
class PastKeys {
  readonly revision: number;
  readonly #index: KeyIndex;
  readonly #key: Uint8Array;
  readonly #rangeEnd: Uint8Array;
  /** Entries in the order of their keys. */
  readonly #ids: number[] = [];
  #nextKey: Uint8Array;

  constructor(index: KeyIndex, key: Uint8Array, rangeEnd: Uint8Array, revision: number) {
    this.#index = index;
    this.#key = key;
    this.#rangeEnd = rangeEnd;
    this.#nextKey = key;
    this.revision = revision;
  }

  /** Looks at entries until the budget is spent. Returns whether there are more. */
  step(): boolean {
    const index = this.#index;
    let isFirst = true;
    let hasMore = false;
    index.scan(this.#nextKey, this.#rangeEnd, true, (id) => {
      hasMore = !isFirst && budget.isSpent();
      if (hasMore) {
        this.#nextKey = index.copyKey(id);
        return false;
      }
      isFirst = false;
      if (index.locateLive(id, this.revision)) this.#ids.push(id);
      return true;
    });
    return hasMore;
  }

  holds(key: Uint8Array, rangeEnd: Uint8Array): boolean {
    if (compareBytes(key, this.#key) < 0) return false;
    if (isOpenEnd(this.#rangeEnd)) return true;
    return !isOpenEnd(rangeEnd) && compareBytes(rangeEnd, this.#rangeEnd) <= 0;
  }

  count(key: Uint8Array, rangeEnd: Uint8Array): number {
    const end = isOpenEnd(rangeEnd) ? this.#ids.length : this.#countBefore(rangeEnd);
    return Math.max(0, end - this.#countBefore(key));
  }

  #countBefore(key: Uint8Array): number {
    let low = 0;
    let high = this.#ids.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#index.compareKey(this.#ids[middle]!, key) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
