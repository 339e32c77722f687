/**
 * Walks over every page of a tree and the buckets in it, in slices. It rebuilds a freelist that is
 * not stored, and is part of the check. It ends, because the visitor accepts no page twice.
 */
import { budget } from "../base/budget.ts";
import { compareBytes } from "../base/bytes.ts";
import { decodeBucketValue } from "./bucket-value.ts";
import type { Page } from "./page.ts";

export interface ReachVisitor {
  /**
   * Reads the page and marks its run as used. Returns null to skip what is below it. Its keys must
   * be at least `lower` and less than `upper`, unless these are null. `isRoot` is true for the root
   * of a bucket.
   */
  visit(
    pageId: number,
    lower: Uint8Array | null,
    upper: Uint8Array | null,
    isRoot: boolean,
  ): Page | null;
  /** Called for an element of `page` that claims to be a bucket but is none. */
  badBucket(page: Page, reason: string): void;
}

/** Receives the entries of one top-level bucket in key order, unless that bucket is inline. */
export interface BucketObserver {
  readonly name: Uint8Array;
  /** The key and the value are valid only during the call. */
  visit(key: Uint8Array, value: Uint8Array): void;
}

/** The tree that a page belongs to: the bucket of buckets, the observed bucket, or another one. */
type Owner = "top" | "observed" | "other";

/** Cost of looking at one element. */
const ELEMENT_UNITS = 0.2;

interface Frame {
  page: Page;
  next: number;
  upper: Uint8Array | null;
  owner: Owner;
}

export class ReachWalk {
  readonly #visitor: ReachVisitor;
  readonly #frames: Frame[] = [];
  readonly #observer: BucketObserver | null;

  constructor(visitor: ReachVisitor, rootPageId: number, observer: BucketObserver | null = null) {
    this.#visitor = visitor;
    this.#observer = observer;
    this.#enter(rootPageId, null, null, true, "top");
  }

  /** Visits pages until the budget is spent. Returns true when the walk is done. */
  step(): boolean {
    do {
      const frame = this.#frames.at(-1);
      if (frame === undefined) return true;
      const { page, owner } = frame;
      if (frame.next >= page.count) {
        this.#frames.pop();
        continue;
      }
      const index = frame.next++;
      if (!page.isLeaf) {
        const upper = index + 1 < page.count ? page.key(index + 1) : frame.upper;
        this.#enter(page.child(index), page.key(index), upper, false, owner);
      } else {
        if (owner === "observed") this.#observer!.visit(page.key(index), page.value(index));
        if (page.isBucket(index)) this.#enterBucket(page, index, owner);
      }
      budget.spend(ELEMENT_UNITS);
    } while (!budget.isSpent());
    return this.#frames.length === 0;
  }

  #enter(
    pageId: number,
    lower: Uint8Array | null,
    upper: Uint8Array | null,
    isRoot: boolean,
    owner: Owner,
  ): void {
    const page = this.#visitor.visit(pageId, lower, upper, isRoot);
    if (page !== null) this.#frames.push({ page, next: 0, upper, owner });
  }

  #enterBucket(page: Page, index: number, parent: Owner): void {
    const name = parent === "top" ? this.#observer?.name : undefined;
    const isObserved = name !== undefined && compareBytes(page.key(index), name) === 0;
    const owner = isObserved ? "observed" : "other";
    const header = decodeBucketValue(page.value(index));
    if (typeof header === "string") this.#visitor.badBucket(page, header);
    else if (header.inline === null) this.#enter(header.rootPageId, null, null, true, owner);
    else if (header.inline.holdsBucket()) {
      this.#visitor.badBucket(page, "holds an inline bucket with a bucket in it");
    }
  }
}
