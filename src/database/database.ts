/**
 * The member's database: etcd's buckets in one bbolt file, written in batches.
 *
 * Writes go into an open transaction, and reads see them at once. `commit` makes them durable while the next batch
 * collects. Until then, rows of the bucket `key` are served from a buffer.
 *
 * Invariants: the applied index is written together with the effects of its entry (etcd#13766), so commits only
 * begin between entries (see `holdCommits`). One commit runs at a time. After a failed write or sync nothing is tried
 * again: `onFailure` ends the process.
 */
import { assert } from "../base/assert.ts";
import { runSteps, type Steps } from "../base/budget.ts";
import {
  type BucketReader,
  type BucketWriter,
  type CommitStage,
  type Cursor,
  type ReadTransaction,
  type TreeDamage,
  TreeFile,
  TreeScrub,
  type WriteTransaction,
} from "../bbolt/index.ts";
import type { DiskError, DiskFile } from "../io/index.ts";
import { type BucketName, META_CONSISTENT_INDEX, META_TERM } from "./buckets.ts";
import { DatabaseSnapshot } from "./database-snapshot.ts";
import { Defragmentation } from "./defragmentation.ts";
import { LONG_ROW_BYTES, RevisionBuffer } from "./revision-buffer.ts";
import { numberOf, REVISION_KEY_BYTES, uint64Bytes, writeRevisionKey } from "./revision-key.ts";
import { RevisionRows } from "./revision-rows.ts";
import type { Scrub } from "./scrub.ts";
import { type RowJudge, SweptRow } from "./swept-row.ts";
import { bucketOf, createBuckets } from "./tree-buckets.ts";

export interface DatabaseOptions {
  file: DiskFile;
  pageCacheBytes: number;
  /** Opens a whole database only for reading. */
  readOnly?: boolean;
  /** Called once if the disk fails. The caller ends the process. */
  onFailure: (error: DiskError) => void;
}

/** Rows are passed to the tree in groups of this size, so that a commit finds only a few left. */
const FEED_ROWS = 64;
const KEY_BUCKET_FILL_PERCENT = 0.9;
/** Number of changed pages that a commit encodes in a few milliseconds. */
const CHANGED_PAGES_MAX = 256;

export class Database {
  #tree: TreeFile;
  #reader: ReadTransaction;
  /** Opened on demand after a commit, so that a corrupt page fails a read and not the commit's callback. */
  #keyReader: BucketReader | null;
  #writer: WriteTransaction | null = null;
  #keyWriter: BucketWriter | null = null;
  #committing: WriteTransaction | null = null;
  #rows = new RevisionBuffer();
  #committingRows = new RevisionBuffer();
  /** Number of rows in `#rows` that the writer has. */
  #fedRows = 0;
  #pendingWrites = 0;
  #indexChanged = false;
  /** True if the next commit runs even without changes. */
  #isForced = false;
  #appliedIndex = 0;
  #appliedTerm = 0;
  /** Callers that wait for the running commit, and those that wait for the next one. */
  #committingDone: (() => void)[] = [];
  #waitingDone: (() => void)[] = [];
  #isNextWanted = false;
  /** Set while the file is about to be replaced and no commit may begin. Called when none is running. */
  #onIdle: (() => void) | null = null;
  #isHeld = false;
  /** Size and number of writes that the open batch had when commits were held. */
  #bytesBeforeHold = 0;
  #writesBeforeHold = 0;
  #isFrozen = false;
  #onDamage: (damage: TreeDamage) => void = () => {};
  /** Rows that `spill` has moved to the file and that are not durable yet, and the revision of the first one. */
  #spilledRows = 0;
  #firstSpilled = Number.POSITIVE_INFINITY;
  #snapshots = 0;
  #cachePart = 1;
  #soon: ((fire: () => void) => void) | null = null;
  #onStage: (stage: CommitStage) => void = () => {};
  readonly #onFailure: (error: DiskError) => void;
  readonly #rowKey = new Uint8Array(REVISION_KEY_BYTES);
  readonly #path: string;

  static open(options: DatabaseOptions): Database {
    return runSteps(Database.openSteps(options));
  }

  /** Opens a database in steps, because all pages are read if the file stores no freelist. */
  static *openSteps(options: DatabaseOptions): Steps<Database> {
    const tree = yield* TreeFile.openSteps(options.file, options);
    if (options.readOnly !== true) createBuckets(tree);
    return new Database(tree, tree.path, options.onFailure);
  }

  private constructor(tree: TreeFile, path: string, onFailure: (error: DiskError) => void) {
    this.#tree = tree;
    this.#path = path;
    this.#onFailure = onFailure;
    this.#reader = tree.beginRead();
    this.#keyReader = bucketOf(this.#reader.root(), "key");
    this.#appliedIndex = numberOf(this.get("meta", META_CONSISTENT_INDEX));
    this.#appliedTerm = numberOf(this.get("meta", META_TERM));
  }

  get path(): string {
    return this.#path;
  }

  /** Returns the label that identifies the file, or null. Neither snapshots nor hashes include it. */
  label(): Uint8Array | null {
    return this.#tree.label();
  }

  /** Sets the label. It becomes durable with the next commit, and passes to a file that replaces this one. */
  setLabel(label: Uint8Array): void {
    this.#tree.setLabel(label);
  }

  /** Commits twice before it returns, so that both meta pages have the state and the label. Throws DiskError. */
  commitToBothMetasNow(): void {
    for (let page = 0; page < 2; page++) {
      this.#isForced = true;
      this.commitNow();
    }
  }

  put(bucket: BucketName, key: Uint8Array, value: Uint8Array): void {
    this.#pendingWrites++;
    bucketOf(this.#write().root(), bucket).put(key, value);
  }

  delete(bucket: BucketName, key: Uint8Array): void {
    this.#pendingWrites++;
    bucketOf(this.#write().root(), bucket).delete(key);
  }

  /** Returns the newest value, also one that is not committed. It never changes. */
  get(bucket: BucketName, key: Uint8Array): Uint8Array | undefined {
    return this.#newest(bucket).get(key);
  }

  /** Visits a small bucket in key order, with all writes until now. */
  forEach(bucket: BucketName, visit: (key: Uint8Array, value: Uint8Array) => void): void {
    const cursor = this.cursor(bucket);
    for (let more = cursor.first(); more; more = cursor.next()) visit(cursor.key(), cursor.value());
  }

  /** Returns a cursor over a bucket with all writes until now. It is valid until the next change. */
  cursor(bucket: BucketName): Cursor {
    return this.#newest(bucket).cursor();
  }

  /**
   * Adds a row with the value value[0, length) behind all others of the bucket `key`. A value is copied unless it has
   * at least LONG_ROW_BYTES; such a value must fill its array and never change.
   */
  appendRevision(
    main: number,
    sub: number,
    tombstone: boolean,
    value: Uint8Array,
    length: number = value.length,
  ): void {
    this.#pendingWrites++;
    this.#rows.append(main, sub, tombstone, value, length);
    // A long row is passed on at once, because copying several of them would make one step long.
    if (this.#rows.count - this.#fedRows >= FEED_ROWS || length >= LONG_ROW_BYTES) this.#feed();
  }

  /** Returns the value of a row, unless it is a deletion. */
  getRevision(main: number, sub: number): Uint8Array | undefined {
    const pending = this.#rows.get(main, sub) ?? this.#committingRows.get(main, sub);
    if (pending !== undefined) return pending;
    writeRevisionKey(this.#rowKey, main, sub, false);
    return this.#keys().get(this.#rowKey);
  }

  /**
   * Shows the rows from a place on to `judge`, which decides about each. Removed rows must not be read again. Stops
   * when the budget is spent, or after about `rowsMax` rows. Returns the place to continue from, or null at the end.
   */
  sweep(from: Uint8Array, rowsMax: number, judge: RowJudge): Uint8Array | null {
    this.#feed();
    this.#write();
    const row = new SweptRow();
    return this.#keyWriter!.sweep(from, rowsMax, (leaf, index) => {
      row.set(leaf, index, this.#path);
      const verdict = judge(row);
      if (verdict === "remove") this.#pendingWrites++;
      return verdict;
    });
  }

  /**
   * Walks over the rows from (main, sub) on, with those that are not durable yet. It is valid until the next change.
   * Rows that this batch's compaction removed may still appear.
   */
  rows(main: number, sub: number): RevisionRows {
    const pending = [this.#committingRows, this.#rows];
    return new RevisionRows(this.#keys().cursor(), this.#path, main, sub, pending);
  }

  /** Like `rows`, but faster for long walks. A key or value is only valid until the next row. */
  scanRows(main: number): RevisionRows {
    const pending = [this.#committingRows, this.#rows];
    return new RevisionRows(this.#keys().scan(), this.#path, main, 0, pending);
  }

  /** Number of rows that are not durable yet. */
  volatileRows(): number {
    return this.#spilledRows + this.#committingRows.count + this.#rows.count;
  }

  /** Revision of the first row that is not durable, or Infinity. */
  firstVolatile(): number {
    if (this.#spilledRows > 0) return this.#firstSpilled;
    const first = this.#committingRows.count > 0 ? this.#committingRows : this.#rows;
    return first.count === 0 ? Number.POSITIVE_INFINITY : first.main(0);
  }

  /** Notes the last applied entry. Its effects, and those of all entries before it, are in the batch. */
  setApplied(index: number, term: number): void {
    assert(index >= this.#appliedIndex, "the applied index never goes back");
    this.#appliedIndex = index;
    this.#appliedTerm = term;
    this.#indexChanged = true;
  }

  appliedIndex(): number {
    return this.#appliedIndex;
  }

  appliedTerm(): number {
    return this.#appliedTerm;
  }

  /** Number of writes since the last commit began. */
  pendingWrites(): number {
    return this.#pendingWrites;
  }

  /** Size of the rows since the last commit began. */
  pendingBytes(): number {
    return this.#rows.bytes;
  }

  /**
   * Returns whether the open batch changes so many stored pages that it should be committed now,
   * because planning a commit cannot pause.
   */
  hasManyChangedPages(): boolean {
    return this.#writer !== null && this.#writer.changedPages >= CHANGED_PAGES_MAX;
  }

  /** Writes large commits in pieces from now on, each in a turn that `soon` gives. */
  commitInPieces(soon: (fire: () => void) => void, onStage = this.#onStage): void {
    this.#soon = soon;
    this.#onStage = onStage;
  }

  /** Makes all writes until now durable, and then calls `done`. While a commit runs, they wait for the next one. */
  commit(done?: () => void): void {
    if (done !== undefined) this.#waitingDone.push(done);
    if (this.#committing !== null || this.#onIdle !== null || this.#isHeld || this.#isFrozen) {
      this.#isNextWanted = true;
      return;
    }
    if (!this.#hasChanges()) {
      this.#callAll(this.#waitingDone);
      return;
    }
    let writer: WriteTransaction;
    try {
      writer = this.#beginCommit();
    } catch (error) {
      // The batch has met a corrupt page, and the listener of `watchDamage` has taken over.
      if (this.#isFrozen) return;
      throw error;
    }
    this.#committingDone = this.#waitingDone;
    this.#waitingDone = [];
    writer.commit((error) => {
      if (error !== null) this.#onFailure(error);
      else this.#commitEnded();
    }, this.#soon);
  }

  /** Commits before it returns. No commit may be running. Throws DiskError. */
  commitNow(): void {
    assert(this.#committing === null && this.#onIdle === null, "a commit is under way");
    assert(!this.#isHeld, "an entry is half applied");
    if (this.#hasChanges()) {
      this.#beginCommit().commitNow();
      this.#commitEnded();
    }
    this.#callAll(this.#waitingDone);
  }

  /**
   * Postpones commits until `releaseCommits`, because the batch is about to hold part of an entry. Meanwhile only
   * `spill` writes to the file, so crashes and snapshots see whole entries.
   */
  holdCommits(): void {
    this.#isHeld = true;
    this.#bytesBeforeHold = this.#rows.bytes;
    this.#writesBeforeHold = this.#pendingWrites;
  }

  /** Returns the part of `pendingBytes` that was added while commits are held. */
  heldBytes(): number {
    return this.#isHeld ? this.#rows.bytes - this.#bytesBeforeHold : 0;
  }

  /** Returns the part of `pendingWrites` that was added while commits are held. */
  heldWrites(): number {
    return this.#isHeld ? this.#pendingWrites - this.#writesBeforeHold : 0;
  }

  /** Allows commits again, and starts one if it was requested in the meantime. */
  releaseCommits(): void {
    this.#isHeld = false;
    this.#commitIfWanted();
  }

  areCommitsHeld(): boolean {
    return this.#isHeld;
  }

  /**
   * Moves the open batch from memory to the file without making it part of the durable state. If a commit or spill is
   * running, it only waits for that one. In both cases `done` is called once the file takes the next batch.
   */
  spill(done: () => void): void {
    assert(this.#isHeld, "only half-applied entries are spilled");
    this.#committingDone.push(done);
    if (this.#committing !== null || this.#isFrozen) return;
    this.#beginCommit().commit((error) => {
      if (error !== null) this.#onFailure(error);
      else this.#commitEnded();
    }, this.#soon);
  }

  /** Spills before it returns. No commit may be running. Throws DiskError. */
  spillNow(): void {
    assert(this.#isHeld && this.#committing === null, "a spill begins while the file is idle");
    this.#beginCommit().commitNow();
    this.#commitEnded();
  }

  /** Limits the page cache to a fraction of its configured size, while memory is short. */
  scalePageCache(part: number): void {
    this.#cachePart = part;
    this.#tree.scaleCache(part);
  }

  isCommitting(): boolean {
    return this.#committing !== null;
  }

  /**
   * Returns whether a requested commit waits only for the spill of an entry that has finished. If the next entry held
   * commits before that spill ends, a series of large entries would never become durable.
   */
  isCommitOverdue(): boolean {
    return this.#isNextWanted && !this.#isHeld && this.#committing?.isProvisional === true;
  }

  sizeBytes(): number {
    return this.#tree.sizeBytes();
  }

  /** Returns the memory that the page cache holds. */
  cachedBytes(): number {
    return this.#tree.cachedBytes();
  }

  inUseBytes(): number {
    return this.#tree.sizeBytes() - this.#tree.freeBytes();
  }

  /** Number of open snapshots, also those of hashes. */
  openReadTransactions(): number {
    return this.#snapshots;
  }

  /** Opens a snapshot of the last committed state. */
  openSnapshot(): DatabaseSnapshot {
    this.#snapshots++;
    const tree = this.#tree;
    const read = tree.beginRead();
    const stream = tree.snapshotReader(read);
    return new DatabaseSnapshot(read, stream, this.#path, () => {
      this.#snapshots--;
      // The file was replaced in the meantime, and this was its last reader.
      if (tree !== this.#tree && tree.openReaders() === 0) tree.close();
    });
  }

  /** Begins no further commit before `resume`. Calls `idle` when none is running. */
  suspend(idle: () => void): void {
    assert(this.#onIdle === null, "suspended once at a time");
    this.#onIdle = idle;
    if (this.#committing === null) idle();
  }

  /**
   * Replaces the file by that of `next`, which nobody else uses. Writes that are not committed are dropped, because
   * they are older. Open snapshots keep the old file until they are closed. Only allowed between `suspend` and
   * `resume`, which calls those who wait for a commit.
   */
  replaceBy(next: Database): void {
    assert(this.#onIdle !== null && this.#committing === null, "replaced while suspended");
    assert(!next.#hasChanges() && next.#snapshots === 0, "the new database is at rest");
    assert(next.#appliedIndex >= this.#appliedIndex, "a received state is not older");
    this.#writer?.rollback();
    this.#writer = null;
    this.#keyWriter = null;
    this.#rows.clear();
    this.#fedRows = 0;
    this.#pendingWrites = 0;
    this.#indexChanged = false;
    this.#isForced = false;
    this.#isHeld = false;
    this.#spilledRows = 0;
    this.#reader.close();
    next.#tree.setLabel(this.#tree.label());
    if (this.#tree.openReaders() === 0) this.#tree.close();
    this.#tree = next.#tree;
    this.#tree.scaleCache(this.#cachePart);
    this.#tree.watchDamage(this.#onDamage);
    this.#reader = next.#reader;
    this.#keyReader = next.#keyReader;
    this.#appliedIndex = next.#appliedIndex;
    this.#appliedTerm = next.#appliedTerm;
  }

  resume(): void {
    assert(this.#onIdle !== null && this.#committing === null, "resumed after a suspension");
    this.#onIdle = null;
    this.#isNextWanted = false;
    this.commit();
  }

  /** Begins to make the file shorter, in steps that the caller makes. Only one at a time. */
  beginDefragmentation(): Defragmentation {
    return new Defragmentation({
      pageBytes: this.#tree.pageBytes,
      sizeBytes: () => this.sizeBytes(),
      inUseBytes: () => this.inUseBytes(),
      isCommitting: () => this.isCommitting(),
      hasManyChangedPages: () => this.hasManyChangedPages(),
      hasPagesToRelease: () => this.#tree.hasPagesToRelease(),
      writer: () => this.#write(),
      commitAlways: (done) => {
        this.#isForced = true;
        this.commit(done);
      },
    });
  }

  /** Begins a pass that verifies all checksums and adds the missing ones, in steps that the caller makes. */
  beginScrub(): Scrub {
    const pass = new TreeScrub();
    const writer = (): WriteTransaction => {
      this.#pendingWrites++;
      return this.#write();
    };
    return {
      step: () => pass.step(this.#reader, writer),
      get verifiedPages() {
        return pass.verifiedPages;
      },
      get rewrittenPages() {
        return pass.rewrittenPages;
      },
    };
  }

  /** Sets the function that is called for each corrupt page, before the error is thrown. */
  watchDamage(onDamage: (damage: TreeDamage) => void): void {
    this.#onDamage = onDamage;
    this.#tree.watchDamage(onDamage);
  }

  /**
   * Never starts a commit again, because corruption may have interrupted a change of the open batch. Callers that
   * wait for a commit are not called back.
   */
  freeze(): void {
    this.#isFrozen = true;
  }

  /** Closes the file as a crash would, with any open snapshots. Later reads throw `reason`. */
  abandon(reason: Error, done: () => void): void {
    this.freeze();
    this.#tree.abandon(reason, done);
  }

  /** Closes the file. Nothing may be pending or open. */
  close(): void {
    assert(this.#committing === null && this.#snapshots === 0, "the database is in use");
    if (this.#writer !== null) this.#writer.rollback();
    this.#writer = null;
    this.#reader.close();
    this.#tree.close();
  }

  #hasChanges(): boolean {
    return this.#pendingWrites > 0 || this.#indexChanged || this.#isForced;
  }

  #write(): WriteTransaction {
    if (this.#writer === null) {
      this.#writer = this.#tree.beginWrite();
      this.#keyWriter = bucketOf(this.#writer.root(), "key");
      this.#keyWriter.fillPercent = KEY_BUCKET_FILL_PERCENT;
    }
    return this.#writer;
  }

  /** Returns the bucket with all changes: of the open batch, else of the one being committed, else the last state. */
  #newest(bucket: BucketName): BucketReader {
    if (bucket === "key") this.#feed();
    return bucketOf((this.#writer ?? this.#committing ?? this.#reader).root(), bucket);
  }

  #feed(): void {
    const rows = this.#rows;
    if (this.#fedRows === rows.count) return;
    this.#write();
    rows.putInto(this.#keyWriter!, this.#fedRows);
    this.#fedRows = rows.count;
  }

  #beginCommit(): WriteTransaction {
    this.#feed();
    const writer = this.#write();
    writer.onStage = this.#onStage;
    if (this.#isHeld) writer.makeProvisional();
    else if (this.#indexChanged) {
      const meta = bucketOf(writer.root(), "meta");
      meta.put(META_CONSISTENT_INDEX, uint64Bytes(this.#appliedIndex));
      meta.put(META_TERM, uint64Bytes(this.#appliedTerm));
    }
    this.#committing = writer;
    this.#writer = null;
    this.#keyWriter = null;
    const rows = this.#committingRows;
    this.#committingRows = this.#rows;
    this.#rows = rows;
    this.#fedRows = 0;
    // What a spill writes still needs a regular commit.
    this.#pendingWrites = this.#isHeld ? 1 : 0;
    this.#bytesBeforeHold = 0;
    this.#writesBeforeHold = 0;
    this.#isForced = false;
    if (!this.#isHeld) this.#indexChanged = false;
    return writer;
  }

  #commitEnded(): void {
    if (this.#committing!.isProvisional) {
      this.#firstSpilled = this.firstVolatile();
      this.#spilledRows += this.#committingRows.count;
    } else this.#spilledRows = 0;
    this.#committing = null;
    this.#reader.close();
    this.#reader = this.#tree.beginProvisionalRead();
    this.#keyReader = null;
    this.#committingRows.clear();
    this.#callAll(this.#committingDone);
    if (this.#onIdle !== null && this.#committing === null) {
      this.#onIdle();
      return;
    }
    this.#commitIfWanted();
  }

  #keys(): BucketReader {
    this.#keyReader ??= bucketOf(this.#reader.root(), "key");
    return this.#keyReader;
  }

  #commitIfWanted(): void {
    if (!this.#isNextWanted || this.#committing !== null) return;
    this.#isNextWanted = false;
    this.commit();
  }

  /** Calls all functions of a list and empties it first, so that they may add to it. */
  #callAll(list: (() => void)[]): void {
    for (const done of list.splice(0)) done();
  }
}
