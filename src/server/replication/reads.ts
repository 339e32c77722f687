/**
 * Delays linearizable reads until this member's state is at least as new as the start of the read
 * (Raft thesis 6.4). A sole voter, or a leader with a lease, knows this at once and serves the read
 * without a queue. Otherwise the reads of one turn share one question to raft, and run once the
 * state has reached the index in the answer.
 *
 * If the leader changes or does not answer for a while, the question is asked again under a new
 * number until the reads time out. A number is never used twice (etcd#20418). Answers to earlier
 * numbers of the same question are valid too, because between distant members an answer may take
 * longer than the pause before the question is repeated.
 */

import { type EtcdError, errStopped, errTimeout } from "../../api/index.ts";
import { durationText } from "../../base/go-duration.ts";
import type { Clock, Logger, Timer } from "../../io/index.ts";
import type { ReadState } from "../../raft/index.ts";
import type { Fence } from "./fence.ts";
import type { RaftNode } from "./raft-node.ts";

/** Called with null when the read may run, or with the error. */
export type ReadWaiter = (problem: EtcdError | null) => void;

interface Batch {
  readonly waiters: ReadWaiter[];
  /** Callers that only wait for raft's answer, not for the state machine. */
  readonly confirmers: ReadWaiter[];
  readonly untilMs: number;
  /** Time by which all its reads had arrived; set when the batch is closed. */
  closedMs: number;
  /** Numbers under which raft was asked and may still answer. Empty while the question waits. */
  contexts: number[];
  /** Index that the state must reach; set once raft has answered. */
  index: number;
}

const WAITING_MAX = 100_000;
/** Time without an answer before a question is repeated, as in etcd. */
const RETRY_MS = 500;
/** Time after which `waitBriefly` settles for the local state. */
const BRIEF_WAIT_MS = 1000;
const UNANSWERED = -1;

export interface ReadsOptions {
  readonly node: RaftNode;
  /** While it is closed, reads wait. `retry` must be called when it opens. */
  readonly fence?: Fence;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly timeoutMs: number;
  /** Tells the raft loop that there is work. */
  readonly wake: () => void;
  /** Delivers the ticks that are due. Null unless reads use the leader's lease. */
  readonly catchUp: (() => void) | null;
  /** Returns the error for a read that began at `sinceMs` and has timed out. */
  readonly timeoutError: (sinceMs: number) => EtcdError;
  /** Returns whether the state has keys that had expired when a read began, `ageMs` ago. */
  readonly isDelayed?: (ageMs: number) => boolean;
  /** Returns the response for a read that has thrown an error, or rethrows it. */
  readonly errorOf?: (error: unknown) => EtcdError;
  /** Once it has a rejection, no entry is applied any more, so it decides about each read at once. */
  readonly corruption?: {
    readonly rejection: EtcdError | null;
    rejectionAt(index: number): EtcdError | null;
  };
}

export class Reads {
  readonly #options: ReadsOptions;
  /** Batch of the current turn. While it is open, it is the last of `#batches`. */
  #open: Batch | null = null;
  #batches: Batch[] = [];
  #waitingCount = 0;
  #nextContext = 1;
  #timer: Timer | null = null;
  #stopped = false;
  failedCount = 0;
  slowCount = 0;

  constructor(options: ReadsOptions) {
    this.#options = options;
  }

  get waitingCount(): number {
    return this.#waitingCount;
  }

  /** Returns whether a linearizable read may be served right now, as most reads on a leader. */
  isReady(): boolean {
    const { node, catchUp, isDelayed } = this.#options;
    if (catchUp !== null) catchUp();
    return node.canReadNow() && !this.isFenced() && isDelayed?.(0) !== true;
  }

  /** Returns whether another instance may have replaced this member. */
  isFenced(arrivedMs?: number): boolean {
    return this.#options.fence?.isOpen(arrivedMs) === false;
  }

  /** Returns whether this member knows without asking that it still leads. */
  isLeadershipKnown(arrivedMs?: number): boolean {
    const { node, catchUp } = this.#options;
    catchUp?.();
    return node.raft.readableIndex() >= 0 && !this.isFenced(arrivedMs);
  }

  wait(waiter: ReadWaiter): void {
    this.#add(waiter, "waiters");
  }

  /**
   * Waits for a current state on behalf of a call that must also be answered without a quorum. The call only fails here
   * if this member stops.
   */
  waitBriefly(call: { fail(error: EtcdError): void }, proceed: () => void): void {
    const { node, clock } = this.#options;
    let isWaiting = true;
    const finish = (): void => {
      if (!isWaiting) return;
      isWaiting = false;
      timer.cancel();
      if (this.#stopped) call.fail(this.#stopError());
      else proceed();
    };
    const timer = clock.setTimer(BRIEF_WAIT_MS, finish);
    if (node.raft.leader === 0n) finish();
    else this.wait(finish);
  }

  /** Calls the waiter once a quorum has confirmed the leader, however far applying is behind. */
  confirm(waiter: ReadWaiter): void {
    this.#add(waiter, "confirmers");
  }

  #add(waiter: ReadWaiter, list: "waiters" | "confirmers"): void {
    if (this.#stopped) {
      waiter(this.#stopError());
      return;
    }
    if (list === "waiters" ? this.isReady() : this.isLeadershipKnown()) {
      waiter(null);
      return;
    }
    if (this.#waitingCount >= WAITING_MAX) {
      waiter(errTimeout);
      return;
    }
    this.#waitingCount++;
    if (this.#open === null) this.#openBatch();
    this.#open![list].push(waiter);
  }

  #openBatch(): void {
    const { clock, timeoutMs, wake } = this.#options;
    const untilMs = clock.monotonicMs() + timeoutMs;
    this.#open = {
      waiters: [],
      confirmers: [],
      untilMs,
      closedMs: untilMs,
      contexts: [],
      index: UNANSWERED,
    };
    this.#batches.push(this.#open);
    this.#timer ??= clock.setTimer(RETRY_MS, () => this.#review());
    wake();
  }

  /** Closes the batch at the end of the turn. Later reads need a new question. */
  endBatch(): void {
    const batch = this.#open;
    if (batch === null) return;
    this.#open = null;
    batch.closedMs = this.#options.clock.monotonicMs();
    this.#ask(batch);
  }

  #ask(batch: Batch): void {
    if (this.isFenced(batch.closedMs)) return;
    const context = this.#nextContext++;
    if (this.#options.node.raft.readIndex(context) === null) batch.contexts.push(context);
  }

  confirmed(states: readonly ReadState[]): void {
    if (states.length === 0) return;
    for (const { index, contexts } of states) {
      for (const context of contexts) {
        const batch = this.#batchOf(context);
        if (batch?.index !== UNANSWERED) continue;
        // Without reads, the batch has nothing more to wait for.
        batch.index = batch.waiters.length > 0 ? index : 0;
        if (batch.confirmers.length > 0) this.#tell(batch.confirmers.splice(0), null);
      }
    }
    this.onApplied(this.#options.node.appliedIndex());
  }

  /** Repeats these questions, because their leader is gone. */
  aborted(contexts: readonly number[]): void {
    for (const context of contexts) {
      const batch = this.#batchOf(context);
      if (batch !== undefined) batch.contexts = batch.contexts.filter((each) => each !== context);
    }
    if (contexts.length > 0) this.retry();
  }

  #batchOf(context: number): Batch | undefined {
    return this.#batches.find(({ contexts }) => contexts.includes(context));
  }

  /** Asks the waiting questions, because a leader is known again. */
  retry(): void {
    this.#askAgain(({ contexts }) => contexts.length === 0);
  }

  #askAgain(isDue: (batch: Batch) => boolean): void {
    const { node, wake } = this.#options;
    if (node.raft.leader === 0n) return;
    let asked = false;
    for (const batch of this.#batches) {
      if (batch.index !== UNANSWERED || batch === this.#open || !isDue(batch)) continue;
      this.#ask(batch);
      asked = true;
    }
    if (asked) wake();
  }

  /** Runs the reads for which the state is new enough. Called after entries were applied. */
  onApplied(appliedIndex: number): void {
    if (this.#batches.length === 0) return;
    const { corruption } = this.#options;
    const isFrozen = corruption !== undefined && corruption.rejection !== null;
    const rest: Batch[] = [];
    const ready: Batch[] = [];
    for (const batch of this.#batches) {
      const isFresh =
        batch.index !== UNANSWERED &&
        (isFrozen || (batch.index <= appliedIndex && !this.#isDelayed(batch)));
      (isFresh ? ready : rest).push(batch);
    }
    if (ready.length === 0) return;
    this.#batches = rest;
    for (const batch of ready) {
      this.#finish(batch, isFrozen ? corruption.rejectionAt(batch.index) : null);
    }
  }

  #isDelayed({ waiters, untilMs }: Batch): boolean {
    const { isDelayed, clock, timeoutMs } = this.#options;
    return waiters.length > 0 && isDelayed?.(clock.monotonicMs() - untilMs + timeoutMs) === true;
  }

  /** Fails the reads that are waiting for the state machine. Confirmations of the leader continue. */
  failWaiting(error: EtcdError): void {
    this.#tell(
      this.#batches.flatMap(({ waiters }) => waiters.splice(0)),
      error,
    );
  }

  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
    this.#timer = null;
    this.#open = null;
    const batches = this.#batches;
    this.#batches = [];
    for (const batch of batches) this.#finish(batch, this.#stopError());
  }

  #stopError(): EtcdError {
    return this.#options.fence?.rejection ?? errStopped;
  }

  #finish({ waiters, confirmers }: Batch, problem: EtcdError | null): void {
    this.#tell(confirmers, problem);
    this.#tell(waiters, problem);
  }

  #tell(waiters: readonly ReadWaiter[], problem: EtcdError | null): void {
    this.#waitingCount -= waiters.length;
    if (problem !== null) this.failedCount += waiters.length;
    const { errorOf } = this.#options;
    for (const waiter of waiters) {
      try {
        waiter(problem);
      } catch (error) {
        if (errorOf === undefined) throw error;
        waiter(errorOf(error));
      }
    }
  }

  /** Counts and logs the oldest ReadIndex request without a response, unless it is recent. */
  #noteSlowRequest(nowMs: number): void {
    const { logger, timeoutMs } = this.#options;
    const oldest = this.#batches.find(({ index }) => index === UNANSWERED);
    if (oldest === undefined || nowMs < oldest.untilMs - timeoutMs + RETRY_MS) return;
    this.slowCount++;
    if (oldest.untilMs <= nowMs) {
      const fields = { timeout: durationText(timeoutMs) };
      logger.warn(
        "timed out waiting for read index response (local node might have slow network)",
        fields,
      );
      return;
    }
    logger.warn("waiting for ReadIndex response took too long, retrying", {
      "sent-request-id": oldest.contexts.at(-1) ?? 0,
      "retry-timeout": durationText(RETRY_MS),
    });
  }

  /** Fails reads that have timed out, and repeats questions without an answer. */
  #review(): void {
    this.#timer = null;
    const { clock, timeoutMs, timeoutError } = this.#options;
    // The work for which a delayed read waits may have failed, and is then started again.
    this.onApplied(this.#options.node.appliedIndex());
    const nowMs = clock.monotonicMs();
    this.#noteSlowRequest(nowMs);
    const overdue = this.#batches.filter((batch) => batch.untilMs <= nowMs);
    this.#batches = this.#batches.filter((batch) => batch.untilMs > nowMs);
    if (this.#open !== null && this.#open.untilMs <= nowMs) this.#open = null;
    if (this.#batches.length > 0) {
      this.#askAgain(() => true);
      this.#timer ??= clock.setTimer(RETRY_MS, () => this.#review());
    }
    for (const batch of overdue) this.#finish(batch, timeoutError(batch.untilMs - timeoutMs));
  }
}
