/**
 * The one writer. Changes are collected in memory. `plan` balances the trees, assigns pages and
 * returns the plan of the commit, and `commit` runs it. The next writer may begin during the
 * commit, but may plan only after it.
 */
import { assert } from "../base/assert.ts";
import { budget } from "../base/budget.ts";
import type { DiskError } from "../io/index.ts";
import type { BucketWriter } from "./bucket.ts";
import { type CommitPlan, joinRuns } from "./commit-plan.ts";
import type { Freelist } from "./freelist.ts";
import { encodeFreelistPage, freelistChecksum, freelistPageCount } from "./freelist-page.ts";
import { encodeMetaPage, type Meta, NO_FREELIST } from "./meta.ts";
import type { Page } from "./page.ts";
import type { PagedFile, Soon } from "./paged-file.ts";
import type { TreeDamage } from "./tree-damage.ts";
import { type CommitStage, TreeWriter, type WriterStore } from "./tree-writer.ts";
import { UnwrittenPages } from "./unwritten-pages.ts";
import { type MapPage, UsageMap } from "./usage-map.ts";

/** Part of the TreeFile that a writer needs. */
export interface WriterHost {
  readonly file: PagedFile;
  readonly freelist: Freelist;
  /** Number of pages of the stored freelist; 0 if it is not stored. */
  freelistPageCount: number;
  /** The usage map that was stored last, if its pages are still allocated. */
  usageMap: UsageMap | null;
  /** Label for the meta pages of later commits. */
  label: Uint8Array | undefined;
  /** Longest freelist that is stored. See `TreeFileOptions`. */
  readonly freelistBytesMax: number;
  /** Returns the transaction up to which freed pages may be reused. */
  releasableTransactionId(): number;
  /** Asserts that no earlier commit is running. */
  assertIdle(): void;
  rolledBack(transaction: WriteTransaction): void;
  begun(transaction: WriteTransaction): void;
  committed(transaction: WriteTransaction, error: DiskError | null): void;
}

/** The file grows in large steps, so that most commits change no metadata of the file system. */
const GROWTH_BYTES_MIN = 1 << 20;
const GROWTH_BYTES_MAX = 16 << 20;
const GROWTH_DIVISOR = 8;

/** Returns the room beyond its pages that a file gets when it grows. */
export function growthStepBytes(pageCount: number, pageBytes: number): number {
  const part = (pageCount * pageBytes) / GROWTH_DIVISOR;
  const step = Math.min(Math.max(part, GROWTH_BYTES_MIN), GROWTH_BYTES_MAX);
  return Math.ceil(step / pageBytes) * pageBytes;
}

/** Cost of turning a page into a node, and of encoding it again. */
const CHANGED_PAGE_UNITS = 10;

export class WriteTransaction implements WriterStore {
  readonly pageBytes: number;
  transactionId: number;
  /** See `makeProvisional`. */
  isProvisional = false;
  readonly #host: WriterHost;
  readonly #base: Meta;
  readonly #root: TreeWriter;
  #state: "open" | "planned" | "committing" | "ended" = "open";
  #plan: CommitPlan | null = null;
  #meta: Meta | null = null;
  #pageCount: number;
  readonly #dropped: number[] = [];
  readonly #allocated: { pageId: number; pageCount: number }[] = [];
  /** Number of pages of the freelist from this transaction on. */
  freelistPageCount = 0;
  /** The usage map from this transaction on. Known after `plan`. */
  usageMap: UsageMap | null = null;
  /** Number of stored pages that were changed. The time that `plan` takes grows with it. */
  changedPages = 0;
  readonly #pages: UnwrittenPages;
  /** Called when a part of the commit begins. Some parts begin several times. */
  onStage: (stage: CommitStage) => void = () => {};

  constructor(host: WriterHost, base: Meta) {
    this.#host = host;
    this.#base = base;
    this.#pageCount = base.pageCount;
    this.pageBytes = base.pageBytes;
    this.#pages = new UnwrittenPages(base.pageBytes);
    this.transactionId = base.transactionId + 1;
    const { rootPageId, rootChecksum, rootSequence: sequence } = base;
    this.#root = new TreeWriter(this, { rootPageId, rootChecksum, sequence, inline: null });
  }

  /**
   * Returns the bucket of buckets. It can be read until the commit is done, or the next writer
   * plans its own.
   */
  root(): BucketWriter {
    if (this.#state === "ended") this.#host.file.refuseAfterFailure();
    assert(this.#state !== "ended", "the write transaction has not ended");
    return this.#root;
  }

  /** Root bucket with the methods for this folder. */
  get tree(): TreeWriter {
    assert(this.#state === "open", "the write transaction takes changes");
    return this.#root;
  }

  /** High-water mark in pages, including the changes so far. */
  get pageCount(): number {
    return this.#pageCount;
  }

  /** State that this transaction creates. Known after `plan`. */
  get meta(): Meta {
    assert(this.#meta !== null, "the write transaction is planned");
    return this.#meta;
  }

  /**
   * Makes this a provisional commit, which writes its pages but no meta page. New readers and
   * writers build on its state, but a crash returns to the last regular commit. This bounds the
   * memory of changes that must become durable together.
   */
  makeProvisional(): void {
    this.assertWritable();
    this.isProvisional = true;
    // The id selects the meta page. It keeps its parity, so that the next regular commit does not
    // overwrite the meta page of the durable state.
    this.transactionId = this.#base.transactionId + 2;
  }

  /** Ends the changes and returns the plan of the commit. Its buffers are reused once they are written. */
  plan(): CommitPlan {
    if (this.#plan !== null) return this.#plan;
    this.assertWritable();
    const host = this.#host;
    host.assertIdle();
    this.releasePages();
    const { rootPageId, rootChecksum } = this.#root.finish(true) ?? this.#base;
    const freelist = this.#planFreelist();
    const mapPages = this.#planUsageMap(freelist !== null);
    const meta: Meta = {
      pageBytes: this.pageBytes,
      rootPageId,
      rootChecksum,
      rootSequence: this.#root.sequence(),
      freelistPageId: freelist?.pageId ?? NO_FREELIST,
      freelistChecksum: freelist === null ? null : freelistChecksum(freelist.bytes),
      pageCount: this.#pageCount,
      transactionId: this.transactionId,
      label: host.label,
      usageMap: this.isProvisional ? undefined : this.usageMap?.root,
    };
    const parts: { pageId: number; bytes: Uint8Array }[] = [...this.#pages.runs(), ...mapPages];
    if (freelist !== null) parts.push(freelist);
    this.#meta = meta;
    this.#plan = {
      transactionId: this.transactionId,
      pageBytes: this.pageBytes,
      growToBytes: this.#growth(),
      neededBytes: this.#pageCount * this.pageBytes,
      runs: joinRuns(parts, this.pageBytes),
      metaPageId: this.transactionId % 2,
      meta: this.isProvisional ? null : encodeMetaPage(meta, this.transactionId % 2),
      truncateToBytes: this.isProvisional ? null : this.#cut(),
    };
    this.#state = "planned";
    return this.#plan;
  }

  /**
   * Makes the changes durable. `done` is called after both syncs, or at once if a write fails.
   * After an error the file's content is unknown, and the caller must end the process. With `soon`,
   * which calls back in a later turn, the pages are written in pieces.
   */
  commit(done: (error: DiskError | null) => void, soon: Soon | null = null): void {
    const plan = this.plan();
    this.#begin();
    this.#host.file.run(
      plan,
      () => this.#written(),
      (error) => {
        this.#end(error);
        done(error);
      },
      soon,
    );
  }

  /** Commits before it returns. Throws DiskError. */
  commitNow(): void {
    const plan = this.plan();
    this.#begin();
    this.#host.file.runNow(plan, () => this.#written());
    this.#end(null);
  }

  /** Drops the changes, of which nothing was written. */
  rollback(): void {
    assert(this.#state === "open" || this.#state === "planned", "only an open writer rolls back");
    const { freelist } = this.#host;
    freelist.undrop(this.#dropped);
    for (const { pageId, pageCount } of this.#allocated) {
      // Pages above the old high-water mark were never in the list.
      if (pageId < this.#base.pageCount) freelist.unallocate(pageId, pageCount);
    }
    // The plan took free pages at the end out of the list.
    for (let pageId = this.#pageCount; pageId < this.#base.pageCount; pageId++) {
      freelist.addFree(pageId);
    }
    this.#state = "ended";
    this.#host.rolledBack(this);
  }

  /** Pages that this transaction no longer uses. */
  get dropped(): number[] {
    return this.#dropped;
  }

  /** Runs that this transaction has taken into use. */
  get allocated(): readonly { pageId: number; pageCount: number }[] {
    return this.#allocated;
  }

  // The buckets call these methods.

  noteChanged(page: Page): void {
    this.changedPages += page.pageCount;
    budget.spend(CHANGED_PAGE_UNITS * page.pageCount);
  }

  assertWritable(): void {
    assert(this.#state === "open", "the write transaction takes changes");
  }

  releasePages(): void {
    const { file, freelist } = this.#host;
    freelist.release(this.#host.releasableTransactionId(), (pageId) => file.forget(pageId));
  }

  page(pageId: number, checksum: number): Page {
    return this.#pages.get(pageId) ?? this.#host.file.cachedPage(pageId, checksum);
  }

  passingPage(pageId: number, checksum: number): Page {
    return this.#pages.get(pageId) ?? this.#host.file.passingPage(pageId, checksum);
  }

  lastingPage(page: Page): Page {
    return this.#host.file.lastingPage(page);
  }

  damaged(pageId: number, reason: string): TreeDamage {
    return this.#host.file.damage(pageId, reason);
  }

  allocate(pageCount: number): number {
    let pageId = this.#host.freelist.allocate(pageCount);
    if (pageId < 0) {
      pageId = this.#pageCount;
      this.#pageCount += pageCount;
    }
    this.#allocated.push({ pageId, pageCount });
    return pageId;
  }

  free(pageId: number, pageCount: number): void {
    for (let id = pageId; id < pageId + pageCount; id++) {
      if (!this.#host.freelist.drop(id))
        throw this.damaged(id, "is both in use and free, or used twice");
      this.#dropped.push(id);
    }
  }

  addRun(pageId: number, pageCount: number): Uint8Array {
    return this.#pages.add(pageId, pageCount);
  }

  #planFreelist(): { pageId: number; bytes: Uint8Array } | null {
    const { freelist, freelistBytesMax } = this.#host;
    if (this.#base.freelistPageId !== NO_FREELIST) {
      this.free(this.#base.freelistPageId, this.#host.freelistPageCount);
    }
    if (this.isProvisional) return null;
    this.#cutTail(); // before counting: what leaves the file need not be listed
    const { usageMap } = this.#host;
    const listed = freelist.freePages + freelist.pendingPages + (usageMap?.pageCount ?? 0);
    const pageCount = freelistPageCount(listed, this.pageBytes);
    if (pageCount * this.pageBytes > freelistBytesMax) {
      return null;
    }
    usageMap?.free(this);
    const pageId = this.allocate(pageCount);
    this.freelistPageCount = pageCount;
    this.#cutTail();
    const free = freelist.toBitmap();
    return { pageId, bytes: encodeFreelistPage(free, pageId, pageCount, this.pageBytes) };
  }

  /** Returns the pages to write for the usage map, which takes the place of a long freelist. */
  #planUsageMap(isFreelistStored: boolean): MapPage[] {
    if (isFreelistStored) return [];
    const { usageMap, freelist } = this.#host;
    this.usageMap = usageMap;
    if (this.isProvisional) return [];
    const size = { pageBytes: this.pageBytes, pageCount: this.#pageCount };
    const { map, changed } = UsageMap.plan(usageMap, freelist, this, size);
    this.usageMap = map;
    return changed;
  }

  /** Lowers the high-water mark if the last pages are free. */
  #cutTail(): void {
    const cut = this.#host.freelist.tailPages(this.#pageCount);
    if (cut === 0) return;
    this.#host.freelist.cutTail(this.#pageCount - cut, this.#pageCount);
    this.#pageCount -= cut;
  }

  #growthStep(): number {
    return growthStepBytes(this.#pageCount, this.pageBytes);
  }

  #growth(): number {
    const needed = this.#pageCount * this.pageBytes;
    return needed > this.#host.file.sizeBytes ? needed + this.#growthStep() : 0;
  }

  /**
   * Returns the length to which the file should be cut. It keeps one step of room, because it would
   * soon grow again.
   */
  #cut(): number | null {
    const keep = this.#pageCount * this.pageBytes + this.#growthStep();
    const slack = this.#host.file.sizeBytes - keep;
    const isShrinking = this.#pageCount < this.#base.pageCount;
    return isShrinking && slack >= this.#growthStep() ? keep : null;
  }

  #begin(): void {
    assert(this.#state === "planned", "a transaction is committed once");
    this.#state = "committing";
    this.onStage("write");
    this.#host.begun(this);
    this.#host.file.beginWriting(this.#pages);
  }

  #written(): void {
    this.#host.file.endWriting();
    this.#pages.clear();
  }

  #end(error: DiskError | null): void {
    this.#state = "ended";
    this.#host.committed(this, error);
  }
}
