/**
 * Decides when collected writes are committed to the database: some time after the first one, after
 * a number of writes (by default etcd's 100 ms and 10,000), or when they are large. An idle member
 * writes nothing. The log has already made the writes durable, so small batches may be committed
 * less often. A large commit is written in pieces, so that requests are served in between.
 */
import type { MemberInstruments } from "../../api/index.ts";
import type { Database } from "../../database/index.ts";
import type { Clock, Timer } from "../../io/index.ts";
import { CommitStopwatch } from "./commit-stopwatch.ts";

/**
 * Most uncommitted bytes. Clients may write faster than the database's disk, and the rest must not
 * fill the memory.
 */
const BYTES_MAX = 64 * 1024 * 1024;

/** Size below which the fixed cost of a commit outweighs that of its contents. */
const SMALL_BATCH_BYTES = 1024 * 1024;
/**
 * Size from which a batch does not wait for the interval. The rows and pages of two such batches fit
 * into the reused memory of `base/chunk-loan.ts`.
 */
const LARGE_BATCH_BYTES = 4 * 1024 * 1024;

export interface CommitterOptions {
  readonly intervalMs: number;
  /** Shortest time between the start of a commit and that of a small batch. The default is 0. */
  readonly smallBatchGapMs?: number | undefined;
  readonly writesMax: number;
  readonly bytesMax?: number;
  /** Delays a commit that the timer starts while the volume is frozen. */
  readonly whenWritable?: (run: () => void) => void;
  /** Called when the database file holds the state up to this entry. */
  readonly onDurable?: (index: number, term: number) => void;
  /** Returns whether a half-applied entry must be moved from memory to the file. */
  readonly needsSpill?: () => boolean;
  /** Called when the file can take more of such an entry. */
  readonly onSpilled?: () => void;
}

export class DatabaseCommitter {
  /** Size at which a batch takes no more writes. It follows the memory limit. */
  bytesMax: number;
  readonly #database: Database;
  readonly #clock: Clock;
  readonly #instruments: MemberInstruments;
  readonly #options: CommitterOptions;
  readonly #stopwatch: CommitStopwatch;
  #timer: Timer | null = null;
  /** True if the timer runs for longer than the interval, because the batch was small. */
  #isPostponed = false;
  /** Start of the last commit. */
  #committedMs = Number.NEGATIVE_INFINITY;
  #isSpilling = false;
  #stopped = false;

  constructor(
    database: Database,
    clock: Clock,
    instruments: MemberInstruments,
    options: CommitterOptions,
  ) {
    this.#instruments = instruments;
    this.#database = database;
    this.#clock = clock;
    this.#options = options;
    this.bytesMax = options.bytesMax ?? BYTES_MAX;
    this.#stopwatch = new CommitStopwatch(clock, instruments);
    database.commitInPieces((fire) => clock.soon(fire), this.#stopwatch.begin);
  }

  /** Called after entries were applied. */
  onApplied(): void {
    if (this.#stopped) return;
    const commitBytes = Math.min(this.bytesMax, LARGE_BATCH_BYTES);
    const isFull =
      this.#database.pendingBytes() >= commitBytes || this.#database.hasManyChangedPages();
    if (isFull || this.#database.pendingWrites() >= this.#options.writesMax) {
      this.commit();
      return;
    }
    if (this.#database.pendingWrites() === 0) return;
    const isSmall = this.#database.pendingBytes() < SMALL_BATCH_BYTES;
    if (this.#timer !== null && (isSmall || !this.#isPostponed)) return;
    const { intervalMs, smallBatchGapMs = 0, whenWritable = (run) => run() } = this.#options;
    const gapLeftMs = this.#committedMs + smallBatchGapMs - this.#clock.monotonicMs();
    this.#isPostponed = isSmall && gapLeftMs > intervalMs;
    this.#timer?.cancel();
    const timer = this.#clock.setTimer(this.#isPostponed ? gapLeftMs : intervalMs, () =>
      whenWritable(() => {
        if (this.#timer === timer) this.commit();
      }),
    );
    this.#timer = timer;
  }

  /** Called between the steps of an entry, when the database cannot commit. */
  spillIfNeeded(): void {
    if (this.#stopped || this.#isSpilling || !this.#database.areCommitsHeld()) return;
    if (!this.#isBatchFull()) return;
    this.#isSpilling = true;
    this.#database.spill(() => {
      this.#isSpilling = false;
      this.spillIfNeeded();
      if (!this.#stopped) this.#options.onSpilled?.();
    });
  }

  /**
   * Returns false while a full batch or an overdue commit waits for the previous commit or spill.
   * `onDurable` or `onSpilled` is called when that has ended.
   */
  hasRoom(): boolean {
    if (!this.#database.isCommitting()) return true;
    return !this.#database.isCommitOverdue() && !this.#isBatchFull();
  }

  #isBatchFull(): boolean {
    return this.#database.pendingBytes() >= this.bytesMax || this.#options.needsSpill?.() === true;
  }

  /** Commits the writes made until now and calls `done` once they are durable. */
  commit(done?: () => void): void {
    this.#timer?.cancel();
    this.#timer = null;
    const startMs = this.#clock.monotonicMs();
    this.#committedMs = startMs;
    const index = this.#database.appliedIndex();
    const term = this.#database.appliedTerm();
    this.#database.commit(() => {
      this.#stopwatch.end();
      this.#options.onDurable?.(index, term);
      this.#instruments.backendCommitSeconds.observe((this.#clock.monotonicMs() - startMs) / 1000);
      done?.();
    });
  }

  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
    this.#timer = null;
  }
}
