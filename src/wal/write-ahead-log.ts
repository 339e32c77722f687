/**
 * Write-ahead log of one member. The raft loop appends what must be durable and calls `flush`. It acknowledges
 * nothing before the flush is done.
 *
 * What must hold:
 *   - one batch is one contiguous write and one sync; the next write starts only after that sync succeeded;
 *   - a `done` runs only after everything appended before its flush is durable, and they run in order;
 *   - the first failed write or sync ends it: `onFailure` once, no `done` ever after, no retry (fsyncgate).
 */
import { assert } from "../base/assert.ts";
import type { Steps } from "../base/budget.ts";
import { encodeCbor } from "../base/cbor.ts";
import type { Release } from "../base/releases.ts";
import type { Clock, Disk } from "../io/index.ts";
import { type Allocate, attempt, DiskError, preallocate, whenResponsive } from "../io/index.ts";
import type { Entry, HardState } from "../raft/index.ts";
import { BatchBuilder } from "./batch-builder.ts";
import type { ChainState } from "./chain.ts";
import { createLogDirectory } from "./create-log.ts";
import { FLAG_CLOSED, FLAG_MARK, KIND_MINIMUM_RELEASE, KIND_SNAPSHOT_MARK } from "./format.ts";
import { NextSegment } from "./next-segment.ts";
import { QuietTimer } from "./quiet-timer.ts";
import { recoverLog } from "./recovery.ts";
import { RestartPoint } from "./restart-point.ts";
import { scrubLog } from "./scrub-log.ts";
import { SegmentList } from "./segment-list.ts";
import { type SegmentName, segmentName } from "./segment-name.ts";
import { SegmentSizes } from "./segment-sizes.ts";
import { addHardState, encodeSegmentStart, type SegmentStart } from "./segment-start.ts";
import { SegmentWriter } from "./segment-writer.ts";
import {
  EMPTY_BEGINNING,
  type LogFinding,
  type WalBeginning,
  type WalMetadata,
  type WalObserver,
  type WalOptions,
  type WalRecovery,
  type WalStatistics,
} from "./types.ts";

/** Quiet time after which a mark is written, which proves that the last batch was synced. */
const MARK_DELAY_MS = 1000;
/** Quiet time after which the disk is probed before a write. A busy log cannot afford the detour. */
const PROBE_AFTER_MS = 10;
const PENDING_BYTES_MAX = 1 << 29;
const PAYLOAD_EMPTY = encodeCbor([]);
/** Payload of the mark of a received snapshot. */
const PAYLOAD_RECEIVED = encodeCbor([true]);
/** Newest command of 0.3.0, the last release that cannot read a minimum release record. */
const UNRECORDED_COMMAND_MAX = 26;

/** State in which the log begins to write. */
interface LogStart {
  readonly metadata: WalMetadata;
  readonly hardState: HardState;
  readonly segments: SegmentName[];
  readonly chain: ChainState;
  /** Size to which the newest segment is allocated. */
  readonly currentBytes: number;
}

type Activity = "idle" | "syncing" | "cutting" | "failed" | "closed";

export class WriteAheadLog {
  /** Called once, after the first failed write or sync. The owner ends the member. */
  onFailure: (error: DiskError) => void = (error) => {
    throw error;
  };

  /** Called after the log was closed, so that the owner can release its lock. */
  onClosed: () => void = () => {};

  /** Allocates the space without which the log cannot continue. */
  allocate: Allocate = preallocate;

  readonly #disk: Disk;
  readonly #directory: string;
  readonly #clock: Clock | null;
  readonly #observer: WalObserver;
  readonly #releaseFor: WalOptions["releaseFor"];
  readonly #metadata: WalMetadata;
  readonly #sizes: SegmentSizes;
  readonly #segments: SegmentList;
  readonly #builder = new BatchBuilder();
  readonly #writer: SegmentWriter;
  readonly #quiet: QuietTimer | null;
  readonly #restartPoint: RestartPoint;
  #hardState: HardState;
  /** Hard state of the newest written batch. Its commit index does not cover entries that are still pending. */
  #writtenHardState: HardState;
  #next: NextSegment;
  #activity: Activity = "idle";
  #pumping = false;
  #mustCut = false;
  /** False from a cut until the first batch after it is durable. */
  #isNameSynced = true;
  #lastSyncMs = 0;
  /** Time at which the latest sync of a batch has ended. */
  #syncedMs = 0;
  #isProbing = false;
  /** Last entry, even if it is not written yet. */
  #lastIndex: number;
  #lastTerm: number;
  #syncedIndex: number;
  /** Time at which the latest batch was written. */
  #writtenMs = 0;
  /** Callbacks for the next batch, for the one being synced, and for synced ones. */
  #waiting: (() => void)[] = [];
  #inFlight: (() => void)[] = [];
  #synced: (() => void)[] = [];
  readonly #count = {
    writtenBytes: 0,
    entryCount: 0,
    batchCount: 0,
    syncCount: 0,
    cutCount: 0,
    markCount: 0,
  };

  private constructor(options: WalOptions, start: LogStart) {
    const { disk, directory, clock } = options;
    this.#disk = disk;
    this.#directory = directory;
    this.#clock = clock ?? null;
    this.#observer = options.observer ?? {};
    this.#releaseFor = options.releaseFor;
    this.#metadata = start.metadata;
    this.#hardState = start.hardState;
    this.#writtenHardState = start.hardState;
    this.#sizes = new SegmentSizes(options);
    this.#segments = new SegmentList(disk, directory, start.segments, start.currentBytes);
    this.#lastIndex = start.chain.previous.lastIndex;
    this.#lastTerm = start.chain.previous.lastTerm;
    this.#syncedIndex = this.#lastIndex;
    this.#quiet = clock
      ? new QuietTimer(clock, MARK_DELAY_MS, () => this.#whenWritable(() => this.markSynced()))
      : null;
    const file = disk.open(this.#pathOf(start.segments[start.segments.length - 1]!));
    this.#writer = new SegmentWriter(file, start.currentBytes, start.chain);
    this.#next = this.#newNextSegment(this.#sizes.bytesMin);
    this.#restartPoint = new RestartPoint(disk, directory);
  }

  /**
   * Creates a log with its first segment and `beginning`, in a new or an empty directory. A crash leaves the whole
   * log or none. Throws DiskError, also if the directory is not empty.
   */
  static create(
    options: WalOptions,
    metadata: WalMetadata,
    beginning: WalBeginning = EMPTY_BEGINNING,
  ): WriteAheadLog {
    const { disk, directory } = options;
    const currentBytes = new SegmentSizes(options).bytesMin;
    const created = createLogDirectory(disk, directory, currentBytes, metadata, beginning);
    return new WriteAheadLog(options, { ...created, metadata, currentBytes });
  }

  /**
   * Opens the log and reads the entries after the applied index, and further ones back to `fromIndex` if they cost
   * little. They never go back beyond a received snapshot. Wipes a torn end and reports it. Everything that it
   * returns is durable. Throws WalDamage, DiskError.
   */
  static open(
    options: WalOptions,
    appliedIndex: number,
    fromIndex: number = appliedIndex,
  ): { log: WriteAheadLog; recovered: WalRecovery } {
    const found = recoverLog(
      options.disk,
      options.directory,
      appliedIndex,
      fromIndex,
      options.loadedBytesMax,
    );
    const { recovered, segments, chain, currentBytes } = found;
    const { metadata, hardState } = recovered;
    const log = new WriteAheadLog(options, { metadata, hardState, segments, chain, currentBytes });
    return { log, recovered };
  }

  /** Adds entries to the next batch. An entry replaces the one with its index and all after it. */
  append(entries: readonly Entry[], hardState: HardState | null): void {
    if (this.#activity === "failed") return;
    assert(this.#activity !== "closed", "append to a closed log");
    if (this.#releaseFor !== undefined) this.requireRelease(this.#releaseFor(entries));
    for (const { term, index, kind, data } of entries) {
      if (index <= 0 || index > this.#lastIndex + 1) {
        assert(false, `entry ${index} after ${this.#lastIndex}`);
      }
      this.#builder.addEntry(term, index, kind, data);
      this.#lastIndex = index;
      this.#lastTerm = term;
    }
    this.#count.entryCount += entries.length;
    if (hardState !== null) {
      const { commit } = hardState;
      if (commit > this.#lastIndex) {
        assert(false, `commit ${commit} beyond entry ${this.#lastIndex}`);
      }
      addHardState(this.#builder, hardState);
      this.#hardState = hardState;
    }
    assert(this.#builder.sealedBytes <= PENDING_BYTES_MAX, "more pending than the owner may leave");
  }

  /**
   * Makes earlier releases reject the log while they read the next batch, which is before they modify any file. This
   * covers the time until the database, which names its own minimum release, has committed what follows in the log.
   */
  requireRelease({ newestCommand, version }: Release): void {
    if (newestCommand <= UNRECORDED_COMMAND_MAX || this.#activity === "failed") return;
    assert(this.#activity !== "closed", "record in a closed log");
    this.#builder.addRecord(KIND_MINIMUM_RELEASE, 0, 0, encodeCbor([newestCommand, version]));
  }

  /** Notes that the database is durable up to this entry. The mark is durable with the next flush. */
  saveSnapshotMark(index: number, term: number): void {
    assert(index <= this.#lastIndex, `mark ${index} beyond entry ${this.#lastIndex}`);
    this.#addMark(index, term, PAYLOAD_EMPTY);
  }

  /**
   * Replaces the whole log by a snapshot from another member, whose file is durable already. With the next flush it
   * is this member's state. Must come before the entries and the hard state that follow it.
   */
  replaceBySnapshot(index: number, term: number): void {
    this.#addMark(index, term, PAYLOAD_RECEIVED);
    if (this.#activity === "failed") return;
    this.#lastIndex = index;
    this.#lastTerm = term;
  }

  #addMark(index: number, term: number, payload: Uint8Array): void {
    if (this.#activity === "failed") return;
    assert(this.#activity !== "closed", "mark in a closed log");
    this.#builder.addRecord(KIND_SNAPSHOT_MARK, term, index, payload);
    // A start that begins at this batch needs the hard state.
    addHardState(this.#builder, this.#hardState);
    this.#restartPoint.noteMark(index);
  }

  /**
   * Calls `done` when everything appended so far is durable, maybe at once. Entries that arrive during a sync share
   * the next one.
   */
  flush(done: () => void): void {
    if (this.#activity === "failed") return;
    assert(this.#activity !== "closed", "flush of a closed log");
    if (this.#builder.recordCount > 0) {
      this.#waiting.push(done);
      if (this.#activity === "idle" && !this.#isProbing) this.#wake();
    } else if (this.#activity === "syncing") this.#inFlight.push(done);
    else if (this.#synced.length > 0) this.#synced.push(done);
    else done();
  }

  /** Last durable entry. */
  syncedIndex(): number {
    return this.#syncedIndex;
  }

  /** Last appended entry. */
  lastIndex(): number {
    return this.#lastIndex;
  }

  /** Removes the segments without entries at or after `index`, except for the newest. Returns their names. */
  releaseBefore(index: number): string[] {
    // A crash may still lose a new segment, so the one before it must stay.
    const indexMax = this.#isNameSynced ? index : this.#segments.latest.firstIndex - 1;
    return this.#segments.releaseBefore(Math.min(index, indexMax));
  }

  /** Size of all segments, without the one that is being prepared. */
  get sizeBytes(): number {
    return this.#segments.bytes;
  }

  get latestSegmentPath(): string {
    return this.#pathOf(this.#segments.latest);
  }

  get latestSegmentBytes(): number {
    return this.#segments.latest.bytes;
  }

  /** Size to which segments can grow on this disk. */
  get segmentBytesMax(): number {
    return this.#sizes.bytesMax;
  }

  /** Returns the size of the completed segments whose last entry is after `after`, and at or before `through`. */
  bytesBetween(after: number, through: number): number {
    return this.#segments.bytesBetween(after, through);
  }

  /** Returns the index from which segments must be kept for the log to hold at least `bytes`. */
  startOfLast(bytes: number): number {
    return this.#segments.startOfLast(bytes, this.#writer.chain.offset);
  }

  /**
   * Continues in a segment of the smallest size, so that a larger one can be released. Calls `done` when it is
   * durable, or at once while a write is under way or if the disk has no room.
   */
  cutToSmallest(done: () => void): void {
    const { bytesMin } = this.#sizes;
    if (this.#activity === "idle" && this.latestSegmentBytes > bytesMin) {
      this.#next.release();
      this.#next = this.#newNextSegment(bytesMin);
      if (this.#forceCut(done)) return;
    }
    done();
  }

  /** Verifies what has been written until now. Returns the first damage in each segment. */
  scrub(): Steps<LogFinding[]> {
    const segments = [...this.#segments.all];
    return scrubLog(this.#disk, this.#directory, segments, this.#writer.chain.offset);
  }

  /**
   * Continues in a new segment if `path` is the current one, so that no start reads it once its entries are
   * applied. Does nothing if the disk has no room for that. Calls `done` when the new segment is durable.
   */
  leaveSegment(path: string, done: () => void): void {
    const isWritable = this.#activity === "idle" || this.#activity === "syncing";
    if (isWritable && path === this.latestSegmentPath) this.#forceCut(done);
  }

  /** Returns false if the disk has no room for another segment. */
  #forceCut(done: () => void): boolean {
    if (attempt(() => this.#next.take(this.allocate)) !== null) return false;
    this.#mustCut = true;
    this.append([], this.#hardState);
    this.flush(done);
    return true;
  }

  get writtenBytes(): number {
    return this.#count.writtenBytes;
  }

  statistics(): WalStatistics {
    const pendingBytes = this.#builder.recordCount === 0 ? 0 : this.#builder.sealedBytes;
    return { ...this.#count, pendingBytes, segmentCount: this.#segments.all.length };
  }

  /**
   * Writes a mark, which proves that the last batch was synced. The mark itself is not synced; the system writes it
   * to the disk later. Does nothing while a write is under way. With a clock, it is called automatically.
   */
  markSynced(): void {
    if (this.#activity !== "idle" || this.#writer.markWritten) return;
    this.#orFail(() => {
      this.#writer.writeMark(FLAG_MARK);
      this.#count.markCount++;
    });
  }

  /**
   * Closes the log: writes pending entries and a last mark, and blocks until they are durable. Callbacks of
   * unfinished flushes are never called. Throws DiskError.
   */
  close(): void {
    if (this.#activity === "closed") return;
    const before = this.#activity;
    this.#activity = "closed";
    this.#quiet?.cancel();
    // Files that are being synced are closed afterwards.
    if (before !== "cutting") this.#next.release();
    const writer = this.#writer;
    if (before !== "failed") {
      if (!this.#isNameSynced) this.#disk.syncDirectory(this.#directory);
      writer.file.syncNow();
      if (this.#builder.recordCount > 0) {
        writer.writeBatch(this.#builder, this.#lastIndex, this.#lastTerm, this.allocate);
        writer.file.syncNow();
      }
      writer.writeMark(FLAG_MARK | FLAG_CLOSED);
      writer.file.syncNow();
      this.#restartPoint.noteClosed(writer.file, writer.chain);
    }
    if (before !== "syncing") writer.file.close();
    this.onClosed();
  }

  /** The volume may have been frozen during a pause, and a write would then block the whole member. */
  #wake(): void {
    if (this.#nowMs() - this.#syncedMs < PROBE_AFTER_MS) {
      this.#pump();
      return;
    }
    this.#isProbing = true;
    this.#whenWritable(() => {
      this.#isProbing = false;
      this.#pump();
    });
  }

  #whenWritable(run: () => void): void {
    whenResponsive(this.#disk, [this.latestSegmentPath], "write", run);
  }

  /** Starts the next write if possible. It is a loop, because a disk may finish a sync at once. */
  #pump(): void {
    if (this.#pumping) return;
    this.#pumping = true;
    try {
      while (this.#activity === "idle" && this.#waiting.length > 0) {
        this.#orFail(this.#startWrite);
      }
    } finally {
      this.#pumping = false;
    }
  }

  readonly #startWrite = (): void => {
    if (!this.#mustCut && this.#writer.fits(this.#builder.sealedBytes)) this.#startBatch();
    else this.#startCut();
  };

  #startBatch(): void {
    const startMs = this.#nowMs();
    const after = this.#writer.chain.previous.lastIndex;
    const bytes = this.#writer.writeBatch(
      this.#builder,
      this.#lastIndex,
      this.#lastTerm,
      this.allocate,
    );
    this.#segments.resizeLatest(this.#writer.fileBytes);
    this.#restartPoint.noteBatch(this.#writer.file, this.#writer.chain, after);
    this.#writtenHardState = this.#hardState;
    this.#activity = "syncing";
    moveAll(this.#waiting, this.#inFlight);
    this.#count.batchCount++;
    this.#count.writtenBytes += bytes;
    this.#writtenMs = this.#nowMs();
    this.#observer.written?.((this.#writtenMs - startMs) / 1000, bytes);
    if (this.#isNameSynced) this.#writer.file.sync(this.#batchSynced);
    else this.#syncBatchAndName();
  }

  #syncBatchAndName(): void {
    const results: (DiskError | null)[] = [];
    const done = (error: DiskError | null): void => {
      if (results.push(error) === 2) this.#batchSynced(results[0] ?? error);
    };
    this.#disk.syncDirectoryInBackground(this.#directory, done);
    this.#writer.file.sync(done);
  }

  readonly #batchSynced = (error: DiskError | null): void => {
    if (this.#activity === "closed") this.#writer.file.close();
    if (this.#activity !== "syncing") return;
    if (error !== null) {
      this.#fail(error);
      return;
    }
    this.#activity = "idle";
    const followsCut = !this.#isNameSynced;
    this.#isNameSynced = true;
    this.#count.syncCount++;
    this.#syncedIndex = this.#writer.chain.previous.lastIndex;
    const nowMs = this.#nowMs();
    this.#syncedMs = nowMs;
    this.#lastSyncMs = nowMs - this.#writtenMs;
    this.#observer.synced?.(this.#lastSyncMs / 1000);
    this.#quiet?.touch(nowMs);
    moveAll(this.#inFlight, this.#synced);
    // Waiting entries are written first, so that the disk syncs them while the callbacks run.
    this.#pump();
    while (this.#synced.length > 0) this.#synced.shift()!();
    // A log that was cut to make it smaller must not prepare another segment at once.
    if (!followsCut && (this.#activity === "idle" || this.#activity === "syncing")) {
      this.#next.advance(this.#writer.chain.offset);
    }
  };

  /**
   * Begins the next segment. It gets its name only when its first batch is durable, so a segment always begins with a
   * whole batch. The name is synced together with the second batch.
   */
  #startCut(): void {
    const startMs = this.#nowMs();
    const { chain } = this.#writer;
    const bytesMin = this.#mustCut ? 0 : this.#sizes.forSyncTime(this.#lastSyncMs, this.sizeBytes);
    const { file, bytes } = this.#next.take(this.allocate, bytesMin);
    this.#mustCut = false;
    const hardState = this.#writtenHardState;
    const start = encodeSegmentStart(chain.segment + 1, chain, this.#metadata, hardState, bytes);
    file.writeAt(start.bytes, 0, start.bytes.length, 0);
    this.#count.writtenBytes += start.bytes.length;
    this.#activity = "cutting";
    file.sync((error) => {
      if (this.#activity === "closed") this.#next.release();
      if (this.#activity !== "cutting") return;
      if (error === null) this.#orFail(() => this.#finishCut(start, bytes, startMs));
      else this.#fail(error);
      this.#pump();
    });
  }

  #finishCut(start: SegmentStart, segmentBytes: number, startMs: number): void {
    const { chain } = this.#writer;
    const name = segmentName(chain.segment + 1, chain.previous.lastIndex + 1);
    this.#disk.rename(this.#next.path, this.#pathOf(name));
    this.#isNameSynced = false;
    this.#next.release();
    this.#writer.switchTo(this.#disk, this.#pathOf(name), segmentBytes, start);
    this.#segments.add(name, segmentBytes);
    this.#next = this.#newNextSegment(
      this.#sizes.afterCut(this.#nowMs(), this.writtenBytes, segmentBytes, this.sizeBytes),
    );
    this.#activity = "idle";
    this.#count.syncCount++;
    this.#count.cutCount++;
    this.#observer.cut?.((this.#nowMs() - startMs) / 1000);
  }

  /** Runs disk work. A DiskError ends the log; other errors are thrown. */
  #orFail(work: () => void): void {
    try {
      work();
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      this.#fail(error);
    }
  }

  #fail(error: DiskError): void {
    if (this.#activity === "failed" || this.#activity === "closed") return;
    this.#activity = "failed";
    this.#quiet?.cancel();
    this.#waiting = [];
    this.#inFlight = [];
    this.#synced = [];
    this.onFailure(error);
  }

  #newNextSegment(bytes: number): NextSegment {
    return new NextSegment(this.#disk, this.#directory, bytes, {
      unprepared: (error) => this.#observer.unprepared?.(error),
      failed: (error) => this.#fail(error),
    });
  }

  #nowMs(): number {
    return this.#clock === null ? 0 : this.#clock.monotonicMs();
  }

  #pathOf(name: SegmentName): string {
    return `${this.#directory}/${name.file}`;
  }
}

function moveAll<Item>(from: Item[], to: Item[]): void {
  while (from.length > 0) to.push(from.shift()!);
}
