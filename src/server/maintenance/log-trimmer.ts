/**
 * Bounds the write-ahead log. The database is committed after a number of applied entries, after a
 * membership change and after a received snapshot. Then, in this order:
 *
 *   1 a snapshot file is written, which lists the members as of the database's applied index
 *   2 a mark with that index is appended to the log
 *   3 old snapshot files are removed, and log segments that neither a follower nor a reader of the
 *     log needs
 *
 * Thanks to the snapshot file, the next start need not search the log for the members. The log is
 * trimmed even if the file cannot be written, because on a full disk only that makes room.
 */
import type { MemberInstruments } from "../../api/index.ts";
import { type Clock, type Disk, DiskError, type Logger, type Timer } from "../../io/index.ts";
import { hexId } from "../../state/cluster/index.ts";
import {
  purgeSnapshotFiles,
  type RaftSnapshot,
  saveSnapshotFile,
  type WriteAheadLog,
} from "../../wal/index.ts";
import type { DatabaseCommitter } from "../background/database-committer.ts";
import { type LogReader, neededAfter } from "../replication/log-readers.ts";

export interface LogTrimmerParts {
  readonly disk: Disk;
  readonly snapshotDirectory: string;
  readonly committer: DatabaseCommitter;
  readonly wal: WriteAheadLog;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly instruments: MemberInstruments;
  /** Returns the applied state, which the database's next commit will include. */
  readonly applied: () => RaftSnapshot;
  readonly appliedIndex: () => number;
  readonly logReaders: readonly LogReader[];
  /** Index of the newest snapshot file; 0 if there is none. */
  readonly snapshotIndex: number;
  readonly limits: LogTrimmerLimits;
}

export interface LogTrimmerLimits {
  readonly entriesPerSnapshot: number;
  /** Entries kept before a snapshot, for followers that are behind. */
  readonly catchupEntries: number;
  /** Snapshot files to keep; 0 keeps all. */
  readonly snapshotFilesMax: number;
  /** 0 keeps all log segments. Otherwise a segment is removed as soon as nobody needs it. */
  readonly walSegmentsMax: number;
  /** For a log that is kept in memory, the size at which it is trimmed without delay. */
  readonly bytesMax?: number;
}

/** Minimum time between two snapshots, also during a flood of writes. */
const INTERVAL_MS_MIN = 1000;
/** Fewest entries that are worth a snapshot at a stop. A start reads fewer in no time. */
const ENTRIES_AT_STOP = 500;
/**
 * Log bytes after which a snapshot is taken even if the entries are few, because a start reads them
 * all.
 */
const BYTES_PER_SNAPSHOT = 64_000_000;

export class LogTrimmer {
  readonly #parts: LogTrimmerParts;
  #snapshotIndex: number;
  #snapshotBytes = 0;
  #snapshotMs = -Infinity;
  #membersChanged = false;
  /** Set while a snapshot is due but must wait for the end of the minimum interval. */
  #timer: Timer | null = null;
  #busy = false;
  #stopped = false;

  constructor(parts: LogTrimmerParts) {
    this.#parts = parts;
    this.#snapshotIndex = parts.snapshotIndex;
  }

  /**
   * Called when the members changed, also by a received snapshot. The next applied entries then
   * trigger a snapshot.
   */
  noteMembers(): void {
    this.#membersChanged = true;
  }

  /** Called after entries were applied. */
  onApplied(): void {
    if (this.#busy || this.#stopped || !this.#isDue()) return;
    this.#saveSoon();
  }

  #saveSoon(): void {
    const delayMs = this.#delayMs();
    if (delayMs > 0) {
      this.#timer ??= this.#parts.clock.setTimer(delayMs, this.#onTimer);
      return;
    }
    const { committer, applied, disk, snapshotDirectory, wal, clock } = this.#parts;
    const { instruments, logger, limits } = this.#parts;
    const isForced = this.#membersChanged;
    this.#busy = true;
    this.#membersChanged = false;
    this.#snapshotBytes = wal.writtenBytes;
    const snapshot = applied();
    logger.info("triggering snapshot", {
      "local-member-id": hexId(snapshot.memberId),
      "local-member-applied-index": snapshot.index,
      "local-member-snapshot-index": this.#snapshotIndex,
      "local-member-snapshot-count": limits.entriesPerSnapshot,
      "snapshot-forced": isForced,
    });
    committer.commit(() => {
      const startMs = clock.monotonicMs();
      const seconds = (): number => (clock.monotonicMs() - startMs) / 1000;
      const done = (error: DiskError | null): void => {
        instruments.snapshotFileSeconds.observe(seconds());
        this.#saved(snapshot, error);
      };
      saveSnapshotFile(disk, snapshotDirectory, snapshot, done, () =>
        instruments.snapshotEncodingSeconds.observe(seconds()),
      );
    });
  }

  /** Returns whether a snapshot is being saved, or waits for the end of the minimum interval. */
  isPending(): boolean {
    return this.#busy || this.#timer !== null;
  }

  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
  }

  /**
   * Writes a last snapshot file. Called after `stop`, when everything applied is durable. The next
   * start then need not search the last entries for membership changes. The log is trimmed here
   * too, because that start counts entries from this snapshot on, so a member that is stopped often
   * would otherwise never trim it.
   */
  saveLast(done: () => void): void {
    const { disk, snapshotDirectory, applied } = this.#parts;
    const snapshot = applied();
    if (this.#busy || snapshot.index - this.#snapshotIndex < ENTRIES_AT_STOP) {
      done();
      return;
    }
    saveSnapshotFile(disk, snapshotDirectory, snapshot, (error) => {
      this.#report(snapshot.index, error);
      this.#trim(snapshot);
      done();
    });
  }

  readonly #onTimer = (): void => {
    this.#timer = null;
    this.onApplied();
  };

  #isDue(): boolean {
    if (this.#membersChanged) return true;
    const { appliedIndex, limits } = this.#parts;
    const entries = appliedIndex() - this.#snapshotIndex;
    const bytesMax = Math.min(limits.bytesMax ?? BYTES_PER_SNAPSHOT, BYTES_PER_SNAPSHOT);
    return entries >= limits.entriesPerSnapshot || (entries > 0 && this.#newBytes() >= bytesMax);
  }

  #delayMs(): number {
    const { clock, limits } = this.#parts;
    const isFull = this.#newBytes() >= (limits.bytesMax ?? Number.POSITIVE_INFINITY);
    if (isFull || this.#membersChanged) return 0;
    return Math.ceil(this.#snapshotMs + INTERVAL_MS_MIN - clock.monotonicMs());
  }

  #newBytes(): number {
    return this.#parts.wal.writtenBytes - this.#snapshotBytes;
  }

  #saved(snapshot: RaftSnapshot, error: DiskError | null): void {
    if (this.#stopped) return;
    const { clock } = this.#parts;
    const { index } = snapshot;
    this.#snapshotIndex = index;
    this.#snapshotMs = clock.monotonicMs();
    this.#report(index, error);
    this.#trim(snapshot);
    this.#busy = false;
    this.onApplied();
  }

  #report(index: number, error: DiskError | null): void {
    const { logger } = this.#parts;
    if (error === null) logger.info("saved snapshot to disk", { "snapshot-index": index });
    else {
      const fields = { "snapshot-index": index, error: error.message };
      logger.warn("failed to save a snapshot file; truncating the log anyway", fields);
    }
  }

  #trim({ index, term }: RaftSnapshot): void {
    const { wal, disk, snapshotDirectory, limits, logger, logReaders } = this.#parts;
    wal.saveSnapshotMark(index, term);
    const firstNeeded = Math.min(index - limits.catchupEntries, neededAfter(logReaders) + 1);
    const files: string[] = [];
    try {
      if (limits.walSegmentsMax > 0) files.push(...wal.releaseBefore(Math.max(0, firstNeeded)));
      if (limits.snapshotFilesMax > 0) {
        files.push(...purgeSnapshotFiles(disk, snapshotDirectory, limits.snapshotFilesMax));
      }
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      // A failure is harmless: old files only take up space, and the next snapshot tries again.
      logger.warn("failed to purge old files", { error: error.message });
    }
    if (files.length > 0) logger.info("purged", { files });
  }
}
