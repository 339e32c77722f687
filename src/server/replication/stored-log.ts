/**
 * The log as raft sees it. Entries are in memory, except after a start with more unapplied entries
 * than fit. The oldest of those stay in the write-ahead log, and are read when they are needed.
 */
import { assert } from "../../base/assert.ts";
import { runSteps } from "../../base/budget.ts";
import type { Disk } from "../../io/index.ts";
import { type Entry, fittingCount, MemoryLog, type SnapshotMetadata } from "../../raft/index.ts";
import { LogReader, type SnapshotMark, type UnloadedEntries } from "../../wal/index.ts";
import type { Bootstrapped } from "../start/bootstrap.ts";

/** Maximum number of places that are read in turns, such as by the state machine and followers. */
const CURSORS_MAX = 4;

interface Cursor {
  readonly reader: LogReader;
  /** Entries that the reader returned last. */
  entries: readonly Entry[];
}

export class StoredLog extends MemoryLog {
  readonly #disk: Disk;
  readonly #directory: string;
  #unloaded: UnloadedEntries | null;
  /** Entry before the first unloaded one. */
  #previous: SnapshotMark;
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

  override termAt(index: number): number {
    if (this.#unloaded === null || index >= super.firstIndex()) return super.termAt(index);
    if (index <= this.#previous.index)
      return index < this.#previous.index ? -1 : this.#previous.term;
    return this.#unloaded.termEnds.find((end) => index <= end.index)!.term;
  }

  override membershipThrough(): number {
    return Math.max(super.membershipThrough(), this.#unloaded?.membershipThrough ?? 0);
  }

  /** Throws DiskError if unloaded entries cannot be read. */
  override entries(start: number, end: number, bytesMax: number): Entry[] {
    if (this.#unloaded === null || start >= super.firstIndex()) {
      return super.entries(start, end, bytesMax);
    }
    const cursor = this.#cursorAt(start);
    if (cursor.reader.after < start) {
      // Raft cannot wait. One call reads a few megabytes.
      const entries = runSteps(cursor.reader.read(super.firstIndex() - 1));
      assert(entries !== null, `entry ${start} is no longer readable in the write-ahead log`);
      cursor.entries = entries;
    }
    const { entries } = cursor;
    const from = start - entries[0]!.index;
    const to = Math.min(entries.length, from + end - start);
    return entries.slice(from, from + fittingCount(entries, from, to, bytesMax));
  }

  /** Also gives up the unloaded entries that the snapshot covers, whose files may now be removed. */
  override saveSnapshot(metadata: SnapshotMetadata): void {
    super.saveSnapshot(metadata);
    if (this.#unloaded === null || metadata.index <= this.#previous.index) return;
    this.#previous = metadata;
    if (metadata.index >= super.firstIndex() - 1) this.#forgetUnloaded();
  }

  override installSnapshot(metadata: SnapshotMetadata): void {
    super.installSnapshot(metadata);
    this.#forgetUnloaded();
  }

  #forgetUnloaded(): void {
    this.#unloaded = null;
    this.#cursors = [];
  }

  /** Returns a cursor that holds the entry at `start`, or reads it next. */
  #cursorAt(start: number): Cursor {
    const at = this.#cursors.findIndex(
      ({ reader, entries }) => reader.after - entries.length < start && start <= reader.after + 1,
    );
    const cursor: Cursor =
      at >= 0
        ? this.#cursors.splice(at, 1)[0]!
        : { reader: new LogReader(this.#disk, this.#directory, start - 1), entries: [] };
    if (this.#cursors.push(cursor) > CURSORS_MAX) this.#cursors.shift();
    return cursor;
  }
}
