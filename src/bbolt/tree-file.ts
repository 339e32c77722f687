/**
 * Open database file: the last durable state, its readers and its one writer.
 *
 * Invariants: a reader keeps the state of the last completed commit; pages that an open reader or
 * the durable state uses are never written; at most one transaction takes changes and at most one
 * commit is under way.
 */
import { assert } from "../base/assert.ts";
import { runSteps, type Steps } from "../base/budget.ts";
import type { Allocate, DiskError, DiskFile } from "../io/index.ts";
import { type FreePages, loadFreelist } from "./free-pages.ts";
import { Freelist } from "./freelist.ts";
import { decodeMetaPage, EXTENSION_END, type Meta, NO_FREELIST } from "./meta.ts";
import { createEmpty, isUnfinishedCreation, readNewestMeta } from "./open-file.ts";
import { PageAudit } from "./page-audit.ts";
import { PageBitmap } from "./page-bitmap.ts";
import { PagedFile } from "./paged-file.ts";
import { ReadTransaction } from "./read-transaction.ts";
import { SnapshotReader } from "./snapshot-reader.ts";
import type { TreeDamage } from "./tree-damage.ts";
import type { UsageMap } from "./usage-map.ts";
import { growthStepBytes, type WriterHost, WriteTransaction } from "./write-transaction.ts";

export interface TreeFileOptions {
  readOnly?: boolean;
  /** Set if the file is known to be durable, which spares the open a blocking sync. */
  isSynced?: boolean;
  /** Most memory for cached pages, without those that callers hold. */
  pageCacheBytes: number;
  /** Page size of a new file: a power of two, 4096 by default. */
  pageBytes?: number;
  /** Length of a new file. */
  initialBytes?: number;
  /**
   * Longest freelist that is stored, because it is written with every commit. A longer one is
   * replaced by a usage map. The default is 256 KiB, for 128 MiB of free pages.
   */
  freelistBytesMax?: number;
}

interface PageChanges {
  readonly allocated: WriteTransaction["allocated"];
  readonly dropped: readonly number[];
}

const DEFAULT_PAGE_BYTES = 4096;
const DEFAULT_FREELIST_BYTES_MAX = 256 * 1024;

export class TreeFile {
  readonly pageBytes: number;
  readonly #file: PagedFile;
  readonly #freelist = new Freelist();
  readonly #host: WriterHost;
  readonly #readOnly: boolean;
  /** State of the last commit, which may be provisional. */
  #meta: Meta;
  /** State that the file has after a crash. */
  #durable: Meta;
  /** Pages that the durable state does not use, and the size of its stored freelist. */
  #durableFree = new PageBitmap();
  #durableFreelistPageCount = 0;
  #durableUsageMap: UsageMap | null = null;
  /** Pages that the commits since the durable state have taken and dropped. */
  #pageChanges: PageChanges[] = [];
  /** Pages that provisional commits have taken since the durable state. */
  #provisionalPages = new PageBitmap();
  /** State whose commit is running. */
  #committing: Meta | null = null;
  #writer: WriteTransaction | null = null;
  #audit: PageAudit | null = null;
  /** Number of open readers by transaction id. */
  readonly #readers = new Map<number, number>();
  #openReaders = 0;
  readonly #releaseReader = (transactionId: number): void => this.#readerClosed(transactionId);

  /** Opens a file, or creates a database in an empty one. Throws TreeDamage. */
  static open(file: DiskFile, options: TreeFileOptions): TreeFile {
    return runSteps(TreeFile.openSteps(file, options));
  }

  /** Returns whether `open` would create a new database in the file. */
  static isBlank(file: DiskFile): boolean {
    return isUnfinishedCreation(file, DEFAULT_PAGE_BYTES);
  }

  /** Opens a file in steps, because all pages are read if it does not store which ones are free. */
  static *openSteps(file: DiskFile, options: TreeFileOptions): Steps<TreeFile> {
    const pageBytes = options.pageBytes ?? DEFAULT_PAGE_BYTES;
    if (!options.readOnly) {
      if (isUnfinishedCreation(file, pageBytes)) {
        createEmpty(file, pageBytes, options.initialBytes ?? 0);
      }
      // A killed process may have left a meta page that only the system's memory has. It counts
      // now, and the next commit overwrites pages of the one before. So it must be durable first.
      else if (!options.isSynced) file.syncNow();
    }
    const tree = new TreeFile(file, options);
    if (!tree.#readOnly) yield* tree.#loadFreelist();
    return tree;
  }

  private constructor(file: DiskFile, options: TreeFileOptions) {
    this.#meta = readNewestMeta(file);
    this.#durable = this.#meta;
    const { pageBytes, pageCount } = this.#meta;
    this.pageBytes = pageBytes;
    this.#readOnly = options.readOnly ?? false;
    this.#file = new PagedFile(file, pageBytes, pageCount, options.pageCacheBytes);
    const freelistBytesMax = options.freelistBytesMax ?? DEFAULT_FREELIST_BYTES_MAX;
    this.#host = this.#makeHost(freelistBytesMax);
  }

  *#loadFreelist(): Steps<void> {
    const stored = yield* loadFreelist(this.#file, this.#meta, this.#freelist);
    const { freelistPageCount: pageCount, usageMap } = stored;
    // The pages of a list that was not used are free now.
    if (pageCount === 0) this.#meta.freelistPageId = NO_FREELIST;
    this.#host.freelistPageCount = pageCount;
    this.#durableFreelistPageCount = pageCount;
    this.#durableFree = this.#freelist.toBitmap();
    this.#meta.usageMap = usageMap?.root;
    this.#host.usageMap = usageMap;
    this.#setDurableUsageMap(usageMap);
  }

  /** Sets the function that is called for all corruption that is found, before it is thrown. */
  watchDamage(onDamage: (damage: TreeDamage) => void): void {
    this.#file.onDamage = onDamage;
  }

  allocateWith(allocate: Allocate): void {
    this.#file.allocate = allocate;
  }

  get path(): string {
    return this.#file.path;
  }

  /** Returns the label of the file, including one that is not committed yet. */
  label(): Uint8Array | null {
    return this.#host.label ?? null;
  }

  /** Sets the label that the next commit and all later ones write. */
  setLabel(label: Uint8Array | null): void {
    this.#host.label = label ?? undefined;
  }

  /** Size up to the high-water mark. The file may be longer. */
  sizeBytes(): number {
    return this.#meta.pageCount * this.pageBytes;
  }

  /** Reads bytes without verifying them. Returns false if they begin in a free page, or cannot be read. */
  readIfInUse(target: Uint8Array, position: number): boolean {
    const pageId = Math.floor(position / this.pageBytes);
    if (pageId >= this.#meta.pageCount || this.#freelist.has(pageId)) return false;
    return this.#file.tryRead(target, position);
  }

  /** Size of free pages and those that wait for readers; 0 in a file that is opened read-only. */
  freeBytes(): number {
    // A commit takes the free tail out of the freelist before the size has become smaller.
    const next = this.#writer ?? this.#committing ?? this.#meta;
    const tailPages = Math.max(0, this.#meta.pageCount - next.pageCount);
    return (this.#freelist.freePages + this.#freelist.pendingPages + tailPages) * this.pageBytes;
  }

  /** Length of the file, including the room that is allocated in advance. */
  fileBytes(): number {
    return this.#file.sizeBytes;
  }

  /** Room that the file allocates in advance when it next grows. */
  growthStepBytes(): number {
    return growthStepBytes(this.#meta.pageCount, this.pageBytes);
  }

  /** Size of the pages that are no longer used, but cannot be reused yet. */
  pendingBytes(): number {
    return this.#freelist.pendingPages * this.pageBytes;
  }

  /** Size of the cached pages. */
  cachedBytes(): number {
    return this.#file.cachedBytes;
  }

  /** Limits the page cache to a fraction of its configured size. */
  scaleCache(part: number): void {
    this.#file.scaleCache(part);
  }

  /** Id of the last durable transaction. */
  transactionId(): number {
    return this.#durable.transactionId;
  }

  /** Returns whether both meta pages are valid, and one is that of the last durable transaction or a later one. */
  hasIntactMetas(): boolean {
    const ids = [0, this.pageBytes].map((position) => {
      const meta = decodeMetaPage(this.#file.readOrZeros(EXTENSION_END, position));
      return typeof meta === "string" ? -1 : meta.transactionId;
    });
    return Math.min(...ids) >= 0 && Math.max(...ids) >= this.#durable.transactionId;
  }

  /**
   * Makes the opened state durable even if the sync of its meta page has failed. The system then treats the page as
   * clean, so that only another write gets it to the disk. Throws DiskError.
   */
  rewriteMeta(): void {
    this.#file.rewritePage(this.#durable.transactionId % 2);
  }

  openReaders(): number {
    return this.#openReaders;
  }

  /** Opens the last durable state. */
  beginRead(): ReadTransaction {
    return this.#beginRead(this.#durable);
  }

  /** Returns a verified byte stream of the durable state, which `read` must have opened. */
  snapshotReader(read: ReadTransaction, mainBucket: Uint8Array | null = null): SnapshotReader {
    assert(read.meta === this.#durable, "the durable state is copied");
    return new SnapshotReader(read, this.#readOnly ? null : this.#durableFreePages(), mainBucket);
  }

  #durableFreePages(): FreePages {
    return {
      free: this.#durableFree.copy(),
      freelistPageCount: this.#durableFreelistPageCount,
      usageMap: this.#durableUsageMap,
    };
  }

  /** Begins the accounting of pages for a pass of the scrub, and ends that of the previous pass. */
  beginAudit(): PageAudit {
    const { pageCount, freelistPageId } = this.#durable;
    const unused = this.#durableFree.copy();
    for (let i = 0; i < this.#durableFreelistPageCount; i++) unused.add(freelistPageId + i);
    const freeIn = ({ meta }: ReadTransaction) =>
      meta === this.#durable ? this.#durableFree : null;
    this.#audit = new PageAudit(this.#file, pageCount, unused, freeIn);
    for (const { dropped } of this.#pageChanges) this.#audit.noteDropped(dropped);
    return this.#audit;
  }

  /** Returns whether another commit would free more pages, or make the file shorter. */
  hasPagesToRelease(): boolean {
    return this.#freelist.isReleaseBehind || this.#freelist.tailPages(this.#meta.pageCount) > 0;
  }

  /** Opens the state of the last commit, even if that was provisional. */
  beginProvisionalRead(): ReadTransaction {
    return this.#beginRead(this.#meta);
  }

  #beginRead(meta: Meta): ReadTransaction {
    this.#file.refuseAfterFailure();
    const { transactionId } = meta;
    this.#readers.set(transactionId, (this.#readers.get(transactionId) ?? 0) + 1);
    this.#openReaders++;
    return new ReadTransaction(this.#file, meta, this.#releaseReader);
  }

  /** Begins a transaction on top of the last commit, which may still be running. */
  beginWrite(): WriteTransaction {
    this.#file.refuseAfterFailure();
    assert(!this.#readOnly, "a file opened read-only takes no writer");
    assert(this.#writer === null, "one writer at a time");
    this.#writer = new WriteTransaction(this.#host, this.#committing ?? this.#meta);
    return this.#writer;
  }

  /** Closes the file. No transaction may be open. */
  close(): void {
    assert(this.#openReaders === 0, "every reader is closed before the file");
    assert(this.#writer === null && this.#committing === null, "no writer is open");
    this.#file.close();
  }

  /** Closes the file as a crash would, with any open transactions. Later reads throw `reason`. */
  abandon(reason: Error, done: () => void): void {
    this.#file.abandon(reason, done);
  }

  #readerClosed(transactionId: number): void {
    const left = this.#readers.get(transactionId)! - 1;
    assert(left >= 0, "a reader closes once");
    if (left === 0) this.#readers.delete(transactionId);
    else this.#readers.set(transactionId, left);
    this.#openReaders--;
    if (transactionId > this.#durable.transactionId) this.#releaseProvisionalPages();
  }

  /**
   * Frees the pages that one provisional commit has written and the latest one has replaced. Otherwise, a large change
   * that touches a bucket all over would keep one copy of that bucket for each of its provisional commits.
   */
  #releaseProvisionalPages(): void {
    const latest = this.#meta.transactionId;
    for (const id of this.#readers.keys())
      if (id > this.#durable.transactionId && id < latest) return;
    this.#freelist.releaseLatest(
      latest,
      (pageId) => this.#provisionalPages.has(pageId),
      (pageId) => this.#file.forget(pageId),
    );
  }

  #makeHost(freelistBytesMax: number): WriterHost {
    return {
      file: this.#file,
      freelist: this.#freelist,
      freelistPageCount: 0,
      usageMap: null,
      label: this.#meta.label,
      freelistBytesMax,
      releasableTransactionId: () => {
        let oldest = this.#durable.transactionId;
        for (const transactionId of this.#readers.keys()) oldest = Math.min(oldest, transactionId);
        return oldest;
      },
      assertIdle: () => assert(this.#committing === null, "an earlier commit is over"),
      begun: (transaction) => this.#begun(transaction),
      rolledBack: () => {
        this.#writer = null;
      },
      committed: (transaction, error) => this.#committed(transaction, error),
    };
  }

  #begun(transaction: WriteTransaction): void {
    this.#committing = transaction.meta;
    this.#writer = null;
    this.#file.pageCount = transaction.meta.pageCount;
    const { allocated, dropped } = transaction;
    this.#pageChanges.push({ allocated, dropped });
    for (const { pageId, pageCount } of transaction.isProvisional ? allocated : []) {
      for (let id = pageId; id < pageId + pageCount; id++) this.#provisionalPages.add(id);
    }
    this.#audit?.noteDropped(dropped);
    this.#freelist.settle(transaction.transactionId, dropped.slice());
    this.#host.freelistPageCount = transaction.freelistPageCount;
    this.#host.usageMap = transaction.usageMap;
  }

  #committed(transaction: WriteTransaction, error: DiskError | null): void {
    if (error !== null) return; // the PagedFile refuses everything from now on
    assert(this.#committing === transaction.meta, "the commit under way has ended");
    this.#meta = transaction.meta;
    if (!transaction.isProvisional) this.#becomeDurable(transaction);
    this.#committing = null;
  }

  #becomeDurable({ meta, freelistPageCount, usageMap }: WriteTransaction): void {
    const free = this.#durableFree;
    for (const { allocated, dropped } of this.#pageChanges) {
      for (const { pageId, pageCount } of allocated) {
        for (let id = pageId; id < pageId + pageCount; id++) free.remove(id);
      }
      for (const id of dropped) if (id < meta.pageCount) free.add(id);
    }
    for (let id = meta.pageCount; id < this.#durable.pageCount; id++) free.remove(id);
    this.#pageChanges = [];
    if (this.#provisionalPages.count > 0) this.#provisionalPages = new PageBitmap();
    this.#durable = meta;
    this.#durableFreelistPageCount = freelistPageCount;
    this.#setDurableUsageMap(usageMap);
  }

  /** The map's own pages count as free for snapshots, which encode them from memory. */
  #setDurableUsageMap(usageMap: UsageMap | null): void {
    this.#durableUsageMap = usageMap;
    for (const id of usageMap?.pageIds() ?? []) this.#durableFree.add(id);
  }
}
