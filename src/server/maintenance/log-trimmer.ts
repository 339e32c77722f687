/**
 * Bounds the write-ahead log. The database is committed after a number of applied entries, after a
 * completed segment, after a membership change and after a received snapshot. Then, in this order:
 *
 *   1 a snapshot file is written, which lists the members as of the database's applied index
 *   2 a mark with that index is appended to the log
 *   3 old snapshot files are removed, and log segments that neither a follower nor a reader of the
 *     log needs
 *
 * Thanks to the snapshot file, the next start need not search the log for the members. The log is
 * trimmed even if the file cannot be written, because on a full disk only that makes room.
 *
 * Segments that a past load has left are released when the load has fallen, at a defragmentation and at a stop.
 */
import type { HeldSpace, MemberInstruments } from "../../api/index.ts";
import { PEER_LOG_DISK_SHARE } from "../../base/disk-budget.ts";
import type { Database } from "../../database/index.ts";
import {
  type Clock,
  type Disk,
  DiskError,
  type Logger,
  type Timer,
  whenResponsive,
} from "../../io/index.ts";
import { hexId } from "../../state/cluster/index.ts";
import {
  purgeSnapshotFiles,
  type RaftSnapshot,
  saveSnapshotFile,
  type WriteAheadLog,
} from "../../wal/index.ts";
import type { DatabaseCommitter } from "../background/database-committer.ts";
import { type LogHolder, type LogReader, neededAfter } from "../replication/log-readers.ts";

export interface LogTrimmerParts {
  readonly disk: Disk;
  readonly snapshotDirectory: string;
  readonly databasePath: string;
  readonly database: Database;
  readonly committer: DatabaseCommitter;
  readonly wal: WriteAheadLog;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly instruments: MemberInstruments;
  /** Returns the applied state, which the database's next commit will include. */
  readonly applied: () => RaftSnapshot;
  readonly appliedIndex: () => number;
  /** Returns the free space on the log's disk. */
  readonly freeBytes?: () => number;
  /** Returns whether the cluster has other members, including learners. */
  readonly hasPeers: () => boolean;
  readonly logReaders: readonly LogReader[];
  /** Index of the newest snapshot file; 0 if there is none. */
  readonly snapshotIndex: number;
  readonly limits: LogTrimmerLimits;
}

export interface LogTrimmerLimits {
  readonly entriesPerSnapshot: number;
  /** Entries kept before a snapshot, for followers that are behind. */
  readonly catchupEntries: number;
  /**
   * Set unless the operator has chosen `catchupEntries`. A member without peers then keeps no entries for them, and
   * others keep only as many as fill the size of the database, which they could send instead.
   */
  readonly isCatchupAutomatic?: boolean;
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
/** Size of the segments that are worth a snapshot even if their entries are few. */
const SNAPSHOT_BYTES_MIN = 1_000_000;
/** Time over which the load is measured. */
const LOAD_INTERVAL_MS = 60_000;
/** The log shrinks if that frees the space which the load would take in this number of intervals. */
const SHRINK_INTERVALS = 8;

export class LogTrimmer {
  readonly #parts: LogTrimmerParts;
  #snapshotIndex: number;
  #snapshotMs = -Infinity;
  #membersChanged = false;
  /** Set while a snapshot is due but must wait for the end of the minimum interval. */
  #timer: Timer | null = null;
  #loadTimer: Timer | null = null;
  /** Callers of `shrink` that wait for the next snapshot. */
  readonly #shrinking: (() => void)[] = [];
  /** Set during `release`. */
  #revoked: readonly LogHolder[] | null = null;
  /** Continues a stop that has found a snapshot being saved. */
  #afterSave: (() => void) | null = null;
  #busy = false;
  #stopped = false;
  #isDueAtStop = false;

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
    if (this.#stopped) return;
    this.#watchLoad();
    if (!this.#busy && this.#isDue()) this.#saveSoon();
  }

  /** Releases what nobody needs of the log, including an oversized latest segment, and then calls `done`. */
  shrink(done: () => void): void {
    if (this.#stopped || this.#spareBytes() < SNAPSHOT_BYTES_MIN) {
      done();
      return;
    }
    this.#shrinking.push(done);
    this.onApplied();
  }

  /** Like `shrink`, for a full disk. It keeps nothing for these holders, nor for members that may return. */
  release(revoked: readonly LogHolder[], done: () => void): void {
    this.#revoked = revoked;
    this.shrink(() => {
      this.#revoked = null;
      done();
    });
  }

  /** Returns about how much `release` would free, or 0 if that is not worth it. */
  releasableBytes(revoked: readonly LogHolder[]): number {
    const bytes = this.#spareBytes(revoked);
    return bytes < SNAPSHOT_BYTES_MIN ? 0 : bytes;
  }

  /** Returns whether the operator has chosen to keep log even on a full disk. */
  mustKeepLog(): boolean {
    const { limits, logReaders, wal } = this.#parts;
    const after =
      limits.walSegmentsMax === 0
        ? 0
        : neededAfter(logReaders.filter((each) => each.isEssential?.()));
    return wal.bytesBetween(after, Infinity) >= SNAPSHOT_BYTES_MIN;
  }

  /** Returns the size of the completed segments that each holder keeps. */
  held(): HeldSpace[] {
    const { wal, limits, logReaders, appliedIndex } = this.#parts;
    return (["peer", "archive", "max-wals"] as const).map((holder) => {
      const readers = logReaders.filter((reader) => holderOf(reader) === holder);
      const after = holder === "max-wals" && limits.walSegmentsMax === 0 ? 0 : neededAfter(readers);
      return { kind: "log", holder, bytes: wal.bytesBetween(after, appliedIndex()) };
    });
  }

  #watchLoad(): void {
    const { wal, clock, disk, databasePath } = this.#parts;
    if (this.#loadTimer !== null || wal.sizeBytes < SNAPSHOT_BYTES_MIN) return;
    const writtenBefore = wal.writtenBytes;
    const review = (): void => {
      if (this.#stopped) return;
      this.#loadTimer = null;
      const loadBytes = wal.writtenBytes - writtenBefore;
      if (loadBytes * SHRINK_INTERVALS < this.#spareBytes()) this.shrink(() => {});
      else if (loadBytes > 0) this.#watchLoad();
    };
    this.#loadTimer = clock.setTimer(LOAD_INTERVAL_MS, () =>
      whenResponsive(disk, [databasePath, wal.latestSegmentPath], "read-write", review),
    );
  }

  #saveSoon(): void {
    const delayMs = this.#delayMs();
    if (delayMs > 0) {
      this.#timer ??= this.#parts.clock.setTimer(delayMs, this.#onTimer);
      return;
    }
    const { committer, applied, disk, snapshotDirectory, clock } = this.#parts;
    const { instruments, logger, limits } = this.#parts;
    const isForced = this.#membersChanged;
    this.#busy = true;
    this.#membersChanged = false;
    const shrinking = this.#shrinking.splice(0);
    const snapshot = applied();
    logger.info("triggering snapshot", {
      "local-member-id": hexId(snapshot.memberId),
      "local-member-applied-index": snapshot.index,
      "local-member-snapshot-index": this.#snapshotIndex,
      "local-member-snapshot-count": limits.entriesPerSnapshot,
      "snapshot-forced": isForced,
    });
    this.#commit(committer, () => {
      const startMs = clock.monotonicMs();
      const seconds = (): number => (clock.monotonicMs() - startMs) / 1000;
      const done = (error: DiskError | null): void => {
        instruments.snapshotFileSeconds.observe(seconds());
        const saved = (): void => this.#saved(snapshot, error, shrinking);
        if (shrinking.length > 0 && !this.#stopped) this.#leaveLargeSegment(saved);
        else saved();
      };
      saveSnapshotFile(disk, snapshotDirectory, snapshot, done, () =>
        instruments.snapshotEncodingSeconds.observe(seconds()),
      );
    });
  }

  /**
   * Commits the database. If one of its meta pages is lost, it returns to the commit before. Where the log may not keep
   * the entries since that one, a second commit replaces it.
   */
  #commit(committer: Pick<DatabaseCommitter, "commit">, done: () => void): void {
    const { database, limits } = this.#parts;
    const wasStopped = this.#stopped;
    committer.commit(() => {
      // After a stop has begun, only its own commits may follow.
      if (
        (limits.isCatchupAutomatic !== true && this.#revoked === null) ||
        this.#stopped !== wasStopped
      )
        done();
      else {
        database.forceNextCommit();
        committer.commit(done);
      }
    });
  }

  /** Returns whether a snapshot is being saved, or waits for the end of the minimum interval. */
  isPending(): boolean {
    return this.#busy || this.#timer !== null;
  }

  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
    this.#loadTimer?.cancel();
  }

  /** Makes everything that is applied durable. Called after `stop`, and before `saveLast`. */
  commitLast(done: () => void): void {
    const { database } = this.#parts;
    this.#isDueAtStop =
      this.#parts.appliedIndex() - this.#snapshotIndex >= ENTRIES_AT_STOP ||
      this.#spareBytes() >= SNAPSHOT_BYTES_MIN;
    if (this.#isDueAtStop) this.#commit(database, done);
    else database.commit(done);
  }

  /**
   * Writes a last snapshot file. Called after `commitLast` is done. The next
   * start then need not search the last entries for membership changes. The log is trimmed here
   * too, because that start counts entries from this snapshot on, so a member that is stopped often
   * would otherwise never trim it.
   */
  saveLast(done: () => void): void {
    const { disk, snapshotDirectory, applied } = this.#parts;
    if (!this.#isDueAtStop) {
      done();
      return;
    }
    if (this.#busy) {
      this.#afterSave = () => this.saveLast(done);
      return;
    }
    const snapshot = applied();
    saveSnapshotFile(disk, snapshotDirectory, snapshot, (error) => {
      this.#report(snapshot.index, error);
      this.#leaveLargeSegment(() => {
        this.#trim(snapshot);
        done();
      });
    });
  }

  readonly #onTimer = (): void => {
    this.#timer = null;
    this.onApplied();
  };

  #isDue(): boolean {
    if (this.#membersChanged || this.#shrinking.length > 0) return true;
    const { appliedIndex, limits } = this.#parts;
    const entries = appliedIndex() - this.#snapshotIndex;
    return entries >= limits.entriesPerSnapshot || this.#completedBytes() >= SNAPSHOT_BYTES_MIN;
  }

  #delayMs(): number {
    const { clock, limits, wal } = this.#parts;
    const bytesMax = limits.bytesMax ?? Math.max(SNAPSHOT_BYTES_MIN, 2 * wal.segmentBytesMax);
    const isFull = this.#completedBytes() >= bytesMax;
    if (isFull || this.#membersChanged || this.#shrinking.length > 0) return 0;
    return Math.ceil(this.#snapshotMs + INTERVAL_MS_MIN - clock.monotonicMs());
  }

  /** Returns the size of the segments that have been applied completely since the last snapshot. */
  #completedBytes(): number {
    const { wal, appliedIndex } = this.#parts;
    return wal.bytesBetween(this.#snapshotIndex, appliedIndex());
  }

  /** Returns about how much space a snapshot of the applied state would free if it also shrank the log. */
  #spareBytes(revoked: readonly LogHolder[] | null = this.#revoked): number {
    const { wal, limits, appliedIndex } = this.#parts;
    if (limits.walSegmentsMax === 0) return 0;
    const latestBytes = this.#keepsForPeers(revoked) ? 0 : wal.latestSegmentBytes;
    return wal.bytesBetween(0, this.#firstNeeded(appliedIndex(), revoked) - 1) + latestBytes;
  }

  #keepsForPeers(revoked: readonly LogHolder[] | null = this.#revoked): boolean {
    if (revoked !== null) return false;
    return this.#parts.limits.isCatchupAutomatic !== true || this.#parts.hasPeers();
  }

  /** Returns the first entry that the log must keep after a snapshot at `index`. */
  #firstNeeded(index: number, revoked: readonly LogHolder[] | null = this.#revoked): number {
    const { wal, database, limits, logReaders } = this.#parts;
    let forPeers = this.#keepsForPeers(revoked) ? index - limits.catchupEntries : index + 1;
    if (limits.isCatchupAutomatic === true) {
      // A follower that needs a snapshot is better than a full disk.
      const roomBytes = (this.#parts.freeBytes?.() ?? Infinity) + wal.sizeBytes;
      const keptBytes = Math.min(database.sizeBytes(), roomBytes * PEER_LOG_DISK_SHARE);
      forPeers = Math.max(forPeers, wal.startOfLast(keptBytes));
    }
    const readers = logReaders.filter(
      (reader) => !revoked?.includes(holderOf(reader)) || reader.isEssential?.(),
    );
    return Math.max(0, Math.min(index + 1, forPeers, neededAfter(readers) + 1));
  }

  #saved(snapshot: RaftSnapshot, error: DiskError | null, shrinking: (() => void)[]): void {
    this.#busy = false;
    if (this.#stopped) {
      this.#afterSave?.();
      return;
    }
    const { clock } = this.#parts;
    const { index } = snapshot;
    this.#snapshotIndex = index;
    this.#snapshotMs = clock.monotonicMs();
    this.#report(index, error);
    this.#trim(snapshot);
    for (const done of shrinking) done();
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

  #leaveLargeSegment(done: () => void): void {
    const { wal, limits } = this.#parts;
    const isOversized = wal.latestSegmentBytes >= SNAPSHOT_BYTES_MIN && limits.walSegmentsMax > 0;
    if (isOversized && !this.#keepsForPeers()) wal.cutToSmallest(done);
    else done();
  }

  #trim({ index, term }: RaftSnapshot): void {
    const { wal, disk, snapshotDirectory, limits, logger } = this.#parts;
    wal.saveSnapshotMark(index, term);
    const files: string[] = [];
    try {
      if (limits.walSegmentsMax > 0) files.push(...wal.releaseBefore(this.#firstNeeded(index)));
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

function holderOf({ holder = "peer" }: LogReader): LogHolder {
  return holder;
}
