/**
 * Removes compacted rows in the background, logs it, and answers callers who wait for it. It pauses
 * after each batch of rows, as etcd does. All members sweep at the same time, and members that
 * share processors would otherwise delay all puts until the sweep is over. While clients write at a
 * high rate, the pauses are longer, unless the member needs the space soon. Beside any writes, the
 * sweep also pauses within a batch, because a batch of large values takes 30 ms or more.
 */
import type { CompactionResponseInit, MemberInstruments, UnaryCall } from "../../api/index.ts";
import type { Database } from "../../database/index.ts";
import type { Background, Clock, Logger } from "../../io/index.ts";
import type { CompactionResult, Store } from "../../mvcc/index.ts";
import type { DatabaseCommitter } from "../background/database-committer.ts";
import type { MemoryGuard } from "../memory/memory-guard.ts";
import type { Waiter } from "../requests/proposal-queue.ts";
import { sizeFields } from "./size-fields.ts";

/** Time between two checks whether the readers of the compacted history have finished. */
const PINNED_RETRY_MS = 20;
/** Revisions per millisecond from which the sweep yields to the clients. */
const BUSY_REVISIONS_PER_MS = 0.5;
/** Length of a pause on a busy member, as a multiple of the time that the batch took. */
const BUSY_PAUSE_FACTOR = 20;
const BUSY_PAUSE_MS_MAX = 1000;
/** Time after which the sweep pauses within a batch if clients are writing. */
const WORK_MS_MAX = 2;
/** Length of such a pause on a member that is not busy, as a multiple of the time before it. */
const SHORT_PAUSE_FACTOR = 4;

export interface CompactorParts {
  readonly store: Store;
  readonly background: Background;
  readonly committer: DatabaseCommitter;
  readonly database: Pick<
    Database,
    "hasManyChangedPages" | "inUseBytes" | "sizeBytes" | "transfers"
  >;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly instruments: MemberInstruments;
  readonly pace: CompactionPace;
  readonly limits: { readonly quotaBytes: number };
  /** Called after each sweep. */
  readonly onFinished?: () => void;
  readonly memory: Pick<MemoryGuard, "shares" | "isFull" | "noteReleased" | "growth">;
}

export interface CompactionPace {
  /** Rows between two pauses; Infinity for no pause. */
  readonly batchRows: number;
  readonly restMs: number;
}

/** A call that is answered when the rows are gone. */
interface PhysicalCompaction {
  readonly revision: number;
  readonly answer: () => void;
}

export class Compactor {
  readonly #parts: CompactorParts;
  readonly #task = () => this.#step();
  #waiting: PhysicalCompaction[] = [];
  #startedMs = 0;
  #startIndexBytes = 0;
  /** Duration of the longest step, for the metric of pauses in which the index cannot be read. */
  #longestStepMs = 0;
  /** Rows left until the next pause. */
  #batchRowsLeft = 0;
  /** Time that the steps since the last pause have taken. */
  #batchMs = 0;
  /** Time and revision at the start of the last pause. */
  #pausedAtMs = 0;
  #pausedAtRevision = 0;
  /** The store's `rewrittenBytes` when the sweep last waited for a commit. */
  #committedBytes = 0;
  removedRows = 0;
  finishedSeconds = 0;
  #running = false;
  #isHurried = false;

  constructor(parts: CompactorParts) {
    this.#parts = parts;
  }

  /**
   * Starts a sweep if compacted rows are left. It begins after a commit, because rows can be
   * removed from the database tree only once they are in it.
   */
  wake(): void {
    if (!this.#running && this.#parts.store.isCompacting()) this.#begin();
  }

  #begin(): void {
    const { store, clock, committer, background } = this.#parts;
    this.#running = true;
    this.#isHurried = false;
    this.#parts.logger.info("compact tree index", { revision: store.compactRevision() });
    this.#startedMs = clock.monotonicMs();
    this.#startIndexBytes = store.indexBytes();
    this.#longestStepMs = 0;
    this.#batchRowsLeft = this.#parts.pace.batchRows;
    this.#batchMs = 0;
    this.#pausedAtMs = this.#startedMs;
    this.#pausedAtRevision = store.revision();
    committer.commit(() => background.add(this.#task));
  }

  /** Finishes the current sweep without pauses, because writes are waiting for the space. */
  hurry(): void {
    this.#isHurried = true;
  }

  /** Returns a waiter that answers `call` once the rows are gone from disk. */
  afterPhysical(call: UnaryCall<CompactionResponseInit>): Waiter {
    return {
      succeed: (response: CompactionResponseInit) => {
        const { store } = this.#parts;
        this.#waiting.push({
          revision: store.compactRevision(),
          answer: () => call.succeed(response),
        });
        if (store.isCompacting()) this.wake();
        else this.#answerUpTo(Number.POSITIVE_INFINITY);
      },
      fail: (error) => call.fail(error),
    };
  }

  #step(): boolean {
    const { store, clock, instruments, database, memory, background } = this.#parts;
    // During a transfer, a sweep frees no page but copies many, for which a full store of `open` has no memory.
    if (memory.growth.isExceeded && database.transfers.size > 0) {
      clock.setTimer(PINNED_RETRY_MS, () => background.add(this.#task));
      return false;
    }
    const startMs = clock.monotonicMs();
    const rowsBefore = store.sweptRows;
    const result = store.compactionStep(this.#batchRowsLeft);
    const stepMs = clock.monotonicMs() - startMs;
    this.#longestStepMs = Math.max(this.#longestStepMs, stepMs);
    this.#batchMs += stepMs;
    instruments.compactionPauseMs.observe(stepMs);
    this.#parts.committer.onApplied();
    this.#batchRowsLeft -= store.sweptRows - rowsBefore;
    if (result === undefined && store.isCompacting()) return this.#goesOnNow();
    this.#running = false;
    // A received snapshot replaced the state, and the new one has nothing left to sweep.
    if (result === undefined) this.#answerUpTo(Number.POSITIVE_INFINITY);
    else this.#finished(result);
    this.wake();
    return false;
  }

  /**
   * Returns whether the sweep may continue now. If the rewritten pages have filled their share of
   * the memory, or at the end of a batch, it returns false and schedules the rest.
   */
  #goesOnNow(): boolean {
    const { store, database, memory, committer, clock, background, pace } = this.#parts;
    const isFull = store.rewrittenBytes - this.#committedBytes >= memory.shares.batchBytes;
    if (isFull || database.hasManyChangedPages()) {
      this.#committedBytes = store.rewrittenBytes;
      committer.commit(() => {
        if (this.#goesOnNow()) background.add(this.#task);
      });
      return false;
    }
    if (store.isCompactionPinned()) {
      clock.setTimer(PINNED_RETRY_MS, () => background.add(this.#task));
      return false;
    }
    const isBatchDone = this.#batchRowsLeft <= 0;
    if (isBatchDone) this.#batchRowsLeft = pace.batchRows;
    else if (!this.#shouldYieldToWrites()) return true;
    // A pause protects no puts while all of them are rejected, and only this sweep can end that.
    if (this.#isHurried || memory.isFull()) return true;
    const shortPauseMs = Math.min(this.#batchMs * SHORT_PAUSE_FACTOR, BUSY_PAUSE_MS_MAX);
    const pauseMs = this.#beginPause(isBatchDone ? pace.restMs : shortPauseMs);
    clock.setTimer(pauseMs, () => background.add(this.#task));
    return false;
  }

  #shouldYieldToWrites(): boolean {
    const { store, pace } = this.#parts;
    if (this.#batchMs < WORK_MS_MAX || !Number.isFinite(pace.batchRows)) return false;
    return store.revision() > this.#pausedAtRevision && !this.#isUrgent();
  }

  /** Returns the length of the pause that begins now, which is at least `restMs`. */
  #beginPause(restMs: number): number {
    const { store, clock } = this.#parts;
    const nowMs = clock.monotonicMs();
    const revisions = store.revision() - this.#pausedAtRevision;
    const isBusy = revisions > (nowMs - this.#pausedAtMs) * BUSY_REVISIONS_PER_MS;
    const busyPauseMs = Math.min(this.#batchMs * BUSY_PAUSE_FACTOR, BUSY_PAUSE_MS_MAX);
    this.#batchMs = 0;
    this.#pausedAtMs = nowMs;
    this.#pausedAtRevision = store.revision();
    return isBusy && !this.#isUrgent() ? Math.max(restMs, busyPauseMs) : restMs;
  }

  /** Returns whether compactions are falling behind, or the member is short of space or memory. */
  #isUrgent(): boolean {
    const { store, database, memory, limits } = this.#parts;
    return (
      store.pendingCompactions() > 1 ||
      database.inUseBytes() > limits.quotaBytes / 2 ||
      memory.shares.pageCachePart < 1
    );
  }

  #finished(result: CompactionResult): void {
    const { clock, logger, instruments } = this.#parts;
    const took = clock.monotonicMs() - this.#startedMs;
    instruments.compactionMs.observe(took);
    instruments.indexCompactionPauseMs.observe(this.#longestStepMs);
    this.removedRows += result.removedRows;
    this.finishedSeconds = Math.floor(clock.wallMs() / 1000);
    logger.info("finished scheduled compaction", {
      "compact-revision": result.revision,
      took: `${took.toFixed(3)}ms`,
      "number-of-keys-compacted": result.removedRows,
      hash: result.hash,
      ...sizeFields(this.#parts.database),
    });
    this.#answerUpTo(result.revision);
    this.#parts.memory.noteReleased(this.#startIndexBytes - this.#parts.store.indexBytes());
    this.#parts.onFinished?.();
  }

  /** Answers calls whose rows are gone. Calls for a later compaction wait for its own sweep. */
  #answerUpTo(sweptRevision: number): void {
    const swept = this.#waiting.filter(({ revision }) => revision <= sweptRevision);
    if (swept.length === 0) return;
    this.#waiting = this.#waiting.filter(({ revision }) => revision > sweptRevision);
    this.#parts.committer.commit(() => {
      for (const { answer } of swept) answer();
    });
  }
}
