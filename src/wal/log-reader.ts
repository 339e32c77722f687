/**
 * Reads committed entries from the files of a log that is being written. One call returns a few
 * megabytes, so the caller decides when to continue. It may have to skip most of a segment first.
 */
import { budget, type Steps } from "../base/budget.ts";
import { type Disk, DiskError, type DiskFile } from "../io/index.ts";
import type { Entry } from "../raft/index.ts";
import {
  checkBody,
  type EntryPayload,
  type RecordView,
  readArrayPayload,
  readEntryPayload,
  visitRecords,
} from "./batch-body.ts";
import { type BatchHeader, readBatchHeader } from "./batch-header.ts";
import { advance, checkPlace, moveTo, startState } from "./chain.ts";
import {
  BATCH_HEADER_BYTES,
  FLAG_MARK,
  KIND_ENTRY,
  KIND_HARD_STATE,
  KIND_SNAPSHOT_MARK,
} from "./format.ts";
import { listSegments, selectSegments } from "./recovery.ts";
import { headerAfterDamage } from "./resume-point.ts";
import type { SegmentName } from "./segment-name.ts";
import { SegmentWindow } from "./segment-window.ts";
import { LOOK_BEHIND_BYTES } from "./tail.ts";
import { WalDamage } from "./wal-damage.ts";

const BYTES_PER_CALL = 4 << 20;

export class LogReader {
  readonly #disk: Disk;
  readonly #directory: string;
  /** Last index that was returned. */
  #after: number;
  #segment: SegmentName | null = null;
  readonly #chain = startState();
  /** Entries that a later one may still replace, because their commit was not read yet. */
  #open: Entry[] = [];
  #committed: Entry[] = [];
  #isReplaced = false;
  readonly #payload: EntryPayload = { kind: 0, dataStart: 0 };

  constructor(disk: Disk, directory: string, after: number) {
    this.#disk = disk;
    this.#directory = directory;
    this.#after = after;
  }

  /** Index after which the next entries begin. */
  get after(): number {
    return this.#after;
  }

  /**
   * Returns the next entries up to `appliedIndex`, which are all committed. Returns null if the log
   * does not hold them: it begins later, or a received snapshot replaced it. Throws DiskError.
   */
  *read(appliedIndex: number): Steps<Entry[] | null> {
    try {
      while (this.#after < appliedIndex) {
        this.#segment ??= selectSegments(
          this.#directory,
          listSegments(this.#disk, this.#directory),
          this.#after,
        )[0]!;
        const isAtEnd = this.#readSome(this.#segment);
        if (this.#isReplaced) return null;
        const next = isAtEnd ? this.#nextSegment() : null;
        if (next !== null) this.#enter(next);
        // Nothing follows that could have replaced the applied entries.
        else if (isAtEnd) this.#commit(appliedIndex);
        const entries = this.#take(appliedIndex);
        if (entries.length > 0) return entries;
        if (isAtEnd && next === null) return null;
        if (budget.isSpent()) yield;
      }
      return [];
    } catch (error) {
      // The log may drop a segment just before it is opened here.
      const isRemoved = error instanceof DiskError && error.code === "ENOENT";
      if (isRemoved || error instanceof WalDamage) return null;
      throw error;
    }
  }

  #take(appliedIndex: number): Entry[] | [] {
    const entries = this.#committed.filter(({ index }) => index <= appliedIndex);
    if (entries.length === 0) return entries;
    if (entries[0]!.index !== this.#after + 1) {
      throw new WalDamage(this.#directory, 0, `entry ${this.#after + 1} is missing`);
    }
    this.#committed = this.#committed.slice(entries.length);
    this.#after = entries.at(-1)!.index;
    return entries;
  }

  #nextSegment(): SegmentName | null {
    const { sequence } = this.#segment!;
    const segments = listSegments(this.#disk, this.#directory);
    return segments.find((each) => each.sequence === sequence + 1) ?? null;
  }

  #enter(segment: SegmentName): void {
    this.#segment = segment;
    this.#chain.segment = segment.sequence;
    this.#chain.offset = 0;
  }

  /** Reads batches from where the last call ended. Returns true at the end of the segment. */
  #readSome(segment: SegmentName): boolean {
    const chain = this.#chain;
    chain.segment = segment.sequence;
    const path = `${this.#directory}/${segment.file}`;
    const file: DiskFile = this.#disk.open(path, { readOnly: true });
    try {
      const window = new SegmentWindow(file);
      const end = chain.offset + BYTES_PER_CALL;
      while (chain.offset < end) {
        const at = window.locate(chain.offset, BATCH_HEADER_BYTES);
        const header = at < 0 ? null : readBatchHeader(window.bytes, at);
        const isNext = header !== null && checkPlace(header, chain) === null;
        const isBatch = isNext && (header.flags & FLAG_MARK) === 0;
        // A batch that ends before the wanted entries has none of them, and has replaced the open ones.
        if (isBatch && header.lastIndex <= this.#after) this.#open = [];
        else if (!isBatch || !this.#readBatch(window, header)) {
          if (this.#passDamage(window, path)) continue;
          return true;
        }
        advance(chain, header);
        budget.spendItem(header.bytes);
      }
      return false;
    } finally {
      file.close();
    }
  }

  /** Returns false if the batch is not intact. */
  #readBatch(window: SegmentWindow, header: BatchHeader): boolean {
    const at = window.locate(this.#chain.offset, header.bytes);
    if (at < 0 || checkBody(window.bytes, at, header) !== null) return false;
    visitRecords(window.bytes, at, header, this.#visit);
    return true;
  }

  /**
   * Moves on to the next intact batch, or returns false at the end of the segment. Throws WalDamage if
   * wanted entries lie in between: they may have replaced the open ones, which must not pass for committed.
   */
  #passDamage(window: SegmentWindow, path: string): boolean {
    const chain = this.#chain;
    const behind = chain.offset + BATCH_HEADER_BYTES;
    if (window.firstNonZero(behind, behind + LOOK_BEHIND_BYTES) < 0) return false;
    const header = headerAfterDamage(window, chain);
    if (header === null) return false;
    if (header.previous.lastIndex > this.#after) {
      throw new WalDamage(path, chain.offset, "a batch is corrupt or missing");
    }
    this.#open = [];
    moveTo(chain, header);
    return true;
  }

  readonly #visit = (bytes: Uint8Array, record: RecordView): null => {
    const { kind, index, term } = record;
    if (kind === KIND_HARD_STATE) this.#commit(index);
    else if (kind === KIND_SNAPSHOT_MARK) {
      const isReceived = readArrayPayload(bytes, record, 1)?.[0] === true;
      if (isReceived && index > this.#after) this.#isReplaced = true;
    } else if (kind === KIND_ENTRY && index > this.#after) {
      while (this.#open.length > 0 && this.#open.at(-1)!.index >= index) this.#open.pop();
      if (!readEntryPayload(bytes, record, this.#payload)) return null;
      const data = bytes.slice(this.#payload.dataStart, record.payloadEnd);
      this.#open.push({ term, index, kind: this.#payload.kind, data });
    }
    return null;
  };

  #commit(index: number): void {
    let count = 0;
    while (count < this.#open.length && this.#open[count]!.index <= index) count++;
    this.#committed.push(...this.#open.splice(0, count));
  }
}
