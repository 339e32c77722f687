/**
 * The log as raft sees it. The newest entries are in memory. Older committed ones that are still
 * needed, but do not fit, are unloaded: they stay in the write-ahead log and are read on demand.
 * That happens at a start with many unapplied entries, on a leader with a slow follower, which
 * would otherwise need one snapshot after the other, and to the entries for members that may return.
 */
import { assert } from "../../base/assert.ts";
import { runSteps, type Steps } from "../../base/budget.ts";
import { type Background, type Disk, DiskError } from "../../io/index.ts";
import { type Entry, fittingCount, MemoryLog, type SnapshotMetadata } from "../../raft/index.ts";
import type { Bootstrapped } from "../../storage/index.ts";
import { LogReader, type SnapshotMark, type UnloadedEntries } from "../../wal/index.ts";

/** Maximum number of positions that are read in turns, such as by the state machine and followers. */
const CURSORS_MAX = 8;

interface Cursor {
  readonly reader: LogReader;
  /** Entries that the reader returned last. */
  entries: readonly Entry[];
  isLoading: boolean;
}

export interface BackgroundLoading {
  readonly background: Pick<Background, "add">;
  /** Called when entries that raft asked for have been read. */
  readonly onLoaded: () => void;
}

export class StoredLog extends MemoryLog {
  /** While this is null, entries are not unloaded for followers. */
  loading: BackgroundLoading | null = null;
  readonly #disk: Disk;
  readonly #directory: string;
  #unloaded: UnloadedEntries | null;
  /** Entry before the first unloaded one. */
  #previous: SnapshotMark;
  /** Last index and size of each group of entries that `dropFromMemory` unloaded. */
  #groups: { readonly index: number; readonly bytes: number }[] = [];
  /** The files of the log must keep the unloaded entries after this index. */
  #neededAfter = 0;
  /** The most recently used cursor is last. */
  #cursors: Cursor[] = [];

  constructor(
    { previous, unloaded, entries }: Pick<Bootstrapped, "previous" | "unloaded" | "entries">,
    disk: Disk,
    walDirectory: string,
  ) {
    super();
    this.#disk = disk;
    this.#directory = walDirectory;
    this.#unloaded = unloaded;
    this.#previous = previous;
    const { index, term } = unloaded?.termEnds.at(-1) ?? previous;
    this.beginAfter(index, term);
    this.append(entries);
  }

  override firstIndex(): number {
    return this.#unloaded === null ? super.firstIndex() : this.#previous.index + 1;
  }

  /** Returns the index of the oldest entry in memory. */
  firstLoadedIndex(): number {
    return super.firstIndex();
  }

  /** Returns the last index that the files of the log need not keep for this object. */
  neededAfter(): number {
    const isNeeded = this.#unloaded !== null && this.#neededAfter < super.firstIndex() - 1;
    return isNeeded ? Math.max(this.#neededAfter, this.#previous.index) : Number.POSITIVE_INFINITY;
  }

  override termAt(index: number): number {
    if (this.#unloaded === null || index >= super.firstIndex()) return super.termAt(index);
    if (index < this.#previous.index) return -1;
    if (index === this.#previous.index) return this.#previous.term;
    return termWithin(this.#unloaded, index);
  }

  override membershipThrough(): number {
    return Math.max(super.membershipThrough(), this.#unloaded?.membershipThrough ?? 0);
  }

  /**
   * Returns no entries while applied ones are being read for a follower. Unapplied entries are read
   * at once, a few megabytes at a time. Throws DiskError.
   */
  override entries(start: number, end: number, bytesMax: number): Entry[] {
    if (this.#unloaded === null || start >= super.firstIndex()) {
      return super.entries(start, end, bytesMax);
    }
    const loading = start <= this.#snapshotIndex() ? this.loading : null;
    const cursor = this.#cursorAt(start, loading !== null);
    if (cursor.isLoading) return [];
    if (cursor.reader.after < start) {
      if (loading !== null) {
        this.#loadLater(cursor, loading);
        return [];
      }
      const entries = runSteps(cursor.reader.read(super.firstIndex() - 1));
      assert(entries !== null, `entry ${start} is no longer readable in the write-ahead log`);
      cursor.entries = entries;
    }
    const { entries } = cursor;
    const from = start - entries[0]!.index;
    const to = Math.min(entries.length, from + end - start);
    return entries.slice(from, from + fittingCount(entries, from, to, bytesMax));
  }

  /**
   * Drops the entries up to `index` from memory; the snapshot must cover them. Those after
   * `neededAfter` stay available on disk, up to `bytesMax`. So do those after `wantedAfter`, but
   * the files are not kept for their sake.
   */
  dropFromMemory(
    index: number,
    neededAfter: number,
    wantedAfter: number = neededAfter,
    bytesMax: number = Number.POSITIVE_INFINITY,
  ): void {
    this.#neededAfter = neededAfter;
    const keptAfter =
      this.loading === null ? Number.POSITIVE_INFINITY : Math.min(neededAfter, wantedAfter);
    const first = super.firstIndex();
    if (index >= first) {
      if (keptAfter < index) this.#noteUnloaded(first, index);
      else this.#forgetUnloaded();
      this.compact(index);
    }
    let bytes = 0;
    const excess = this.#groups.findLast((group) => {
      bytes += group.bytes;
      return bytes > bytesMax;
    });
    this.#release(Math.max(keptAfter, excess?.index ?? 0));
  }

  override installSnapshot(metadata: SnapshotMetadata): void {
    super.installSnapshot(metadata);
    this.#forgetUnloaded();
  }

  #snapshotIndex(): number {
    return this.snapshot()?.index ?? 0;
  }

  #noteUnloaded(first: number, last: number): void {
    if (this.#unloaded === null)
      this.#previous = { index: first - 1, term: super.termAt(first - 1) };
    this.#unloaded ??= { termEnds: [{ ...this.#previous }], membershipThrough: 0 };
    const { termEnds } = this.#unloaded;
    const hasOneTerm = super.termAt(first) === super.termAt(last);
    for (let index = hasOneTerm ? last : first; index <= last; index++) {
      const term = super.termAt(index);
      if (index < last && super.termAt(index + 1) === term) continue;
      if (termEnds.at(-1)!.term === term) termEnds.pop();
      termEnds.push({ index, term });
    }
    this.#groups.push({ index: last, bytes: this.bytesAfter(first - 1) - this.bytesAfter(last) });
  }

  /** Gives up the unloaded entries up to `through`, as far as the snapshot covers them. */
  #release(through: number): void {
    const index = Math.min(through, this.#snapshotIndex());
    if (this.#unloaded === null || index <= this.#previous.index) return;
    if (index >= super.firstIndex() - 1) {
      this.#forgetUnloaded();
      return;
    }
    this.#previous = { index, term: this.termAt(index) };
    this.#groups = this.#groups.filter((group) => group.index > index);
    this.#cursors = this.#cursors.filter(({ reader }) => reader.after >= index);
  }

  #forgetUnloaded(): void {
    this.#unloaded = null;
    this.#groups = [];
    this.#cursors = [];
  }

  #loadLater(cursor: Cursor, { background, onLoaded }: BackgroundLoading): void {
    cursor.isLoading = true;
    cursor.entries = [];
    const steps = this.#read(cursor.reader);
    background.add(() => {
      if (!this.#cursors.includes(cursor)) {
        steps.return(null);
        return false;
      }
      const step = steps.next();
      if (!step.done) return true;
      cursor.isLoading = false;
      if (step.value !== null) cursor.entries = step.value;
      else {
        // The follower gets a snapshot instead.
        this.#cursors = [];
        this.#release(Number.POSITIVE_INFINITY);
      }
      onLoaded();
      return false;
    });
  }

  *#read(reader: LogReader): Steps<Entry[] | null> {
    try {
      return yield* reader.read(super.firstIndex() - 1);
    } catch (error) {
      if (error instanceof DiskError) return null;
      throw error;
    }
  }

  /** Returns a cursor that holds the entry at `start`, or reads it next. */
  #cursorAt(start: number, mayBeLoading: boolean): Cursor {
    const at = this.#cursors.findIndex(
      ({ reader, entries, isLoading }) =>
        (mayBeLoading || !isLoading) &&
        reader.after - entries.length < start &&
        start <= reader.after + 1,
    );
    const cursor: Cursor = this.#cursors.splice(at, at < 0 ? 0 : 1)[0] ?? {
      reader: new LogReader(this.#disk, this.#directory, start - 1),
      entries: [],
      isLoading: false,
    };
    if (this.#cursors.push(cursor) > CURSORS_MAX) this.#cursors.shift();
    return cursor;
  }
}

function termWithin({ termEnds }: UnloadedEntries, index: number): number {
  return termEnds.find((end) => index <= end.index)!.term;
}
