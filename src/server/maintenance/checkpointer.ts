/**
 * Writes the key index to its checkpoint file, so that a restart reads this file and a few rows
 * instead of all rows. It writes when the file is some thousand changes behind, when a compaction
 * beyond the file's revision has made it useless, and at a clean stop. The file is a cache: without
 * it a start takes longer but loses nothing.
 *
 * Most checkpoints append only the changes since the last one, which is cheap enough to keep up
 * with heavy writes. When much was appended, the whole index is written again, because a start
 * reads all of the file. The pause after a checkpoint grows with its duration, so checkpoints take
 * a bounded share of the thread.
 */
import { budget } from "../../base/budget.ts";
import { CheckpointFile } from "../../database/index.ts";
import type { Background } from "../../io/index.ts";
import {
  type Clock,
  type Disk,
  DiskError,
  type Logger,
  type Timer,
  whenResponsive,
} from "../../io/index.ts";
import type { CheckpointExtent, CheckpointWriter, Store } from "../../mvcc/index.ts";
import { runCommittingTask } from "../background/committing-task.ts";
import type { DatabaseCommitter } from "../background/database-committer.ts";

export interface CheckpointerParts {
  readonly store: Store;
  readonly disk: Disk;
  readonly path: string;
  readonly background: Background;
  readonly committer: DatabaseCommitter;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Fewest changes that are worth a checkpoint. At a start, a row that no checkpoint covers takes ten
 * times as long as a key in one, so this many rows cost some milliseconds, and so does a delta of
 * this size.
 */
const CHANGES_BETWEEN = 2500;
/** Fewest changes that are worth a checkpoint at a clean stop. */
const CHANGES_AT_STOP = 1000;
/** The whole index is written again when the deltas exceed this fraction of its size. */
const APPENDED_PART_MAX = 0.5;
/** Smaller limit at a clean stop, because the next start should be as fast as possible. */
const APPENDED_PART_AT_STOP = 0.1;
/**
 * Pauses for this many times the duration of the last checkpoint, which bounds their share of the
 * thread.
 */
const PAUSE_PER_COST = 40;
const PAUSE_MS_MIN = 100;
/** Delay of the first checkpoint, so that a starting member serves its clients first. */
const FIRST_PAUSE_MS = 500;
const PAUSE_MS_MAX = 60_000;
/**
 * Longest pause after a delta. The first delta runs in cold code, and on a busy machine all take
 * long for little work. A pause in proportion would then leave many rows to the next start, and the
 * index remembers only its last changes.
 */
const DELTA_PAUSE_MS_MAX = 250;
/** Minimum time between two syncs of appended changes, because others wait for the same disk. */
const SYNC_INTERVAL_MS = 1000;

interface Attempt {
  readonly file: CheckpointFile;
  readonly writer: CheckpointWriter;
  /** End of the checkpoint that this one extends, or null when it writes the whole index. */
  readonly after: CheckpointExtent | null;
  /** The store's change count when the checkpoint began. */
  readonly changeCount: number;
}

export class Checkpointer {
  readonly #parts: CheckpointerParts;
  /** End of the checkpoint file as this process found or left it. */
  #written: CheckpointExtent | null;
  #writing = false;
  /** The checkpoint that is being written. */
  #attempt: Attempt | null = null;
  /** Earliest start of the next checkpoint. */
  #nextMs: number;
  /** Earliest start of the next checkpoint with the whole index. */
  #nextWholeMs = -Infinity;
  #syncedMs = -Infinity;
  #timer: Timer | null = null;
  #stopped = false;
  /** The store's change count when the last finished checkpoint began. */
  #changeCount = 0;

  constructor(parts: CheckpointerParts) {
    this.#parts = parts;
    this.#written = parts.store.openedWith;
    this.#nextMs = parts.clock.monotonicMs() + FIRST_PAUSE_MS;
  }

  /** Called after entries were applied, and when they are durable. */
  onApplied(): void {
    if (this.#writing || this.#stopped || !this.#isDue(CHANGES_BETWEEN)) return;
    const nowMs = this.#parts.clock.monotonicMs();
    const after = this.#continued(nowMs, APPENDED_PART_MAX);
    const beginMs = after === null ? Math.max(this.#nextMs, this.#nextWholeMs) : this.#nextMs;
    if (beginMs <= nowMs) this.#write(after);
    else this.#wakeIn(beginMs - nowMs);
  }

  /**
   * Returns whether enough has changed since the last checkpoint. Revisions are compared as well as
   * changes, because changes are counted only since the start.
   */
  #isDue(changesMin: number): boolean {
    const { store } = this.#parts;
    const last = store.checkpointRevision();
    const isUseless = last > 0 && last < store.compactRevision();
    // Without a checkpoint, the store is new or was replaced by a received one, whose count starts
    // at 0.
    const changesBefore = last === 0 ? 0 : this.#changeCount;
    const changes = Math.max(
      store.durableRevision() - last,
      store.durableChangeCount() - changesBefore,
    );
    return isUseless || changes >= changesMin;
  }

  /** Returns the end of the file to append to, or null if the whole index is to be written. */
  #continued(nowMs: number, appendedPartMax: number): CheckpointExtent | null {
    const { store } = this.#parts;
    const written = this.#written;
    if (written === null || written.revision !== store.checkpointRevision()) return null;
    if (written.revision < store.compactRevision()) return null;
    const isWholeDue = written.bytes > written.wholeBytes * (1 + appendedPartMax);
    return isWholeDue && this.#nextWholeMs <= nowMs ? null : written;
  }

  /** Checks again after this time, even if nothing is applied until then. */
  #wakeIn(ms: number): void {
    const { clock, disk, path } = this.#parts;
    this.#timer ??= clock.setTimer(ms, () =>
      whenResponsive(disk, [path], "read-write", () => {
        this.#timer = null;
        this.onApplied();
      }),
    );
  }

  #write(after: CheckpointExtent | null): void {
    const { background, committer, clock } = this.#parts;
    const attempt = this.#begin(after);
    if (attempt === null) {
      this.#nextMs = clock.monotonicMs() + PAUSE_MS_MAX;
      return;
    }
    this.#writing = true;
    this.#attempt = attempt;
    // Everything in the index must be in the database first.
    if (after === null) committer.commit();
    let costMs = 0;
    const step = () => {
      if (this.#stopped) return "outdated";
      const startMs = clock.monotonicMs();
      const progress = attempt.writer.step();
      costMs += clock.monotonicMs() - startMs;
      return progress;
    };
    runCommittingTask(background, committer, step, (end) => {
      this.#attempt = null;
      const over = (error: DiskError | null) => {
        this.#writing = false;
        const pauseMs = Math.max(costMs * PAUSE_PER_COST, PAUSE_MS_MIN);
        const nowMs = clock.monotonicMs();
        if (attempt.after === null) {
          this.#nextWholeMs = nowMs + Math.min(pauseMs, PAUSE_MS_MAX);
          this.#nextMs = nowMs + PAUSE_MS_MIN;
        } else {
          this.#nextMs = nowMs + Math.min(pauseMs, DELTA_PAUSE_MS_MAX);
        }
        if (end === "done") this.#noteEnd(attempt, error);
        this.onApplied();
      };
      if (end === "done") attempt.file.finish(over, this.#isSyncDue());
      else {
        attempt.file.abandon();
        over(null);
      }
    });
  }

  #isSyncDue(): boolean {
    const nowMs = this.#parts.clock.monotonicMs();
    if (nowMs - this.#syncedMs < SYNC_INTERVAL_MS) return false;
    this.#syncedMs = nowMs;
    return true;
  }

  #noteEnd({ file, writer, after, changeCount }: Attempt, error: DiskError | null): void {
    this.#changeCount = changeCount;
    const { revision } = writer;
    const bytes = file.sizeBytes;
    const wholeBytes = after?.wholeBytes ?? bytes;
    this.#written = error === null ? { revision, bytes, wholeBytes } : null;
    this.#report(error);
  }

  /**
   * Stops writing checkpoints, including the last one of `stop`. Used when a successor in this
   * process takes over the index from memory, or loads a snapshot.
   */
  end(): void {
    this.#stopped = true;
    this.#timer?.cancel();
  }

  /** Writes the last checkpoint synchronously. Everything must be committed. */
  stop(): void {
    if (this.#stopped) return;
    this.end();
    const after = this.#continued(Number.POSITIVE_INFINITY, APPENDED_PART_AT_STOP);
    const isTooLong = after === null && this.#written !== null;
    if (!isTooLong && !this.#isDue(CHANGES_AT_STOP)) return;
    if (this.#attempt !== null) this.#attempt.file.abandon();
    else if (this.#writing) return;
    const attempt = this.#begin(after);
    if (attempt === null) return;
    let progress: ReturnType<CheckpointWriter["step"]>;
    do {
      budget.renew();
      progress = attempt.writer.step();
    } while (progress === "more");
    if (progress === "done") this.#noteEnd(attempt, attempt.file.finishNow());
    else attempt.file.abandon();
  }

  #begin(after: CheckpointExtent | null): Attempt | null {
    const { store, disk, path } = this.#parts;
    const changeCount = store.durableChangeCount();
    try {
      if (after !== null) {
        const file = CheckpointFile.append(disk, path, after.bytes);
        if (file !== null) {
          // A delta ends at the last durable revision, so it needs no early commit, which would
          // delay other work.
          const revision = Math.max(store.durableRevision(), store.compactRevision());
          const writer = store.beginCheckpoint(file, after.revision, revision);
          return { file, writer, after, changeCount };
        }
      }
      const file = CheckpointFile.create(disk, path);
      return { file, writer: store.beginCheckpoint(file), after: null, changeCount };
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      this.#report(error);
      return null;
    }
  }

  #report(error: DiskError | null): void {
    if (error === null) return;
    this.#parts.logger.warn(
      "failed to write the index checkpoint; the next start will rebuild the index from the database",
      {
        error: error.message,
      },
    );
  }
}
