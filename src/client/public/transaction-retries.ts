/** Decides whether and when a transaction runs again, and whether that attempt asks for priority. */
import { backoffDelayMs } from "../../base/backoff-delay.ts";
import { latin1Bytes } from "../../base/bytes.ts";
import { CompactedError, ConflictError } from "./errors.ts";
import { Attempt, type Claim } from "./priority.ts";
import type { Scope } from "./scope.ts";
import { type Duration, millisecondsOf } from "./values.ts";

const TRIES_DEFAULT = 100;
/** Number of attempts that run even after the timeout, because a function may be slower than that. */
const TRIES_MIN = 3;
/** A transaction starves after this many lost attempts or this time, and earlier if `timeout` is low. */
const STARVING_TRIES = 3;
const STARVING_MS = 1000;
/** With at most this many `tries`, every retry asks for priority, because other clients cause losses too. */
const FEW_TRIES = 10;
const PAUSE_MS_MAX = 250;
/** A transaction is too slow for the history once compactions have cost it both this many attempts and this time. */
const COMPACTED_TRIES_MAX = 3;
const COMPACTED_MS_MAX = 10_000;

interface RetryOptions {
  readonly tries?: number | undefined;
  readonly timeout?: Duration | undefined;
  readonly signal?: AbortSignal | undefined;
}

export class TransactionRetries {
  /** What the latest attempt with a conflict has used. */
  claim: Claim | undefined;
  readonly #scope: Scope;
  readonly #tries: number;
  readonly #signal: AbortSignal | undefined;
  readonly #deadlineMs: number;
  readonly #starvingMs: number;
  #attemptCount = 0;
  /** Start of the latest attempt. */
  #startMs = 0;
  #suspectedKey: string | undefined;
  /** Number of attempts that had a conflict in spite of their priority. */
  #lostPriorities = 0;
  /** Time before which no attempt asks for priority again. */
  #restEndMs = 0;
  #compactedTries = 0;
  #compactedMs = 0;

  constructor(scope: Scope, { tries = TRIES_DEFAULT, timeout, signal }: RetryOptions) {
    this.#scope = scope;
    this.#tries = tries;
    this.#signal = signal;
    const timeoutMs = timeout === undefined ? Number.POSITIVE_INFINITY : millisecondsOf(timeout);
    this.#deadlineMs = this.#nowMs() + timeoutMs;
    this.#starvingMs = this.#nowMs() + Math.min(STARVING_MS, timeoutMs / 4);
  }

  /** Returns the next attempt, or throws a `ConflictError` if the time is over. */
  begin(): Attempt {
    const [number, nowMs] = [this.#attemptCount, this.#nowMs()];
    if (number >= TRIES_MIN && nowMs >= this.#deadlineMs) throw this.#conflictError();
    this.#attemptCount++;
    this.#startMs = nowMs;
    const hasFewTries = this.#tries <= FEW_TRIES;
    return new Attempt(this.#scope, {
      claim: nowMs < this.#restEndMs && !hasFewTries ? undefined : this.claim,
      isStarving: hasFewTries || number >= STARVING_TRIES || nowMs >= this.#starvingMs,
      isLast: number + 1 >= this.#tries,
      signal: this.#signal,
      // A single attempt does not wait, because it could not run again after its rival's commit.
      deadlineMs: this.#tries > 1 ? this.#deadlineMs : 0,
    });
  }

  noteConflict({ used, priorityMs }: Attempt, suspectedKey: string | undefined): void {
    this.claim = used;
    this.#suspectedKey = suspectedKey;
    if (priorityMs === undefined) return;
    // Priority holds back only this client's transactions. If the attempt still had a conflict, the cause is another
    // client or a plain put, so later attempts do not ask for priority during a pause that doubles each time.
    const nowMs = this.#nowMs();
    this.#restEndMs = nowMs + (nowMs - priorityMs) * 2 ** ++this.#lostPriorities;
  }

  /** Throws a `CompactedError` if the transaction is too slow for the history. */
  noteCompaction({ message, oldestRevision }: CompactedError): void {
    this.#compactedTries++;
    this.#compactedMs += this.#nowMs() - this.#startMs;
    if (this.#compactedTries < COMPACTED_TRIES_MAX || this.#compactedMs < COMPACTED_MS_MAX) return;
    throw new CompactedError(
      `the transaction's reads outlasted the history in ${this.#compactedTries} attempts: ${message}`,
      oldestRevision,
    );
  }

  /**
   * Returns the pause before the next attempt, or null if it follows at once. Throws a `ConflictError` after the last
   * attempt. The pause is random, which separates the transaction from those of other clients.
   */
  nextPauseMs(): number | null {
    if (this.#attemptCount >= this.#tries) throw this.#conflictError();
    if (this.#attemptCount === 1) return null;
    const pauseMs = Math.random() * backoffDelayMs(this.#attemptCount, 1, PAUSE_MS_MAX);
    return Math.max(0, Math.min(pauseMs, this.#deadlineMs - this.#nowMs()));
  }

  #conflictError(): ConflictError {
    const cause = this.#compactedTries > 0 ? "compactions of the history or " : "";
    const id = this.#suspectedKey;
    const key = id === undefined ? "" : `, probably on ${this.#scope.nameOf(latin1Bytes(id))}`;
    return new ConflictError(
      `the transaction conflicted with ${cause}concurrent writes in all ${this.#attemptCount} attempts${key}`,
    );
  }

  #nowMs(): number {
    return this.#scope.etcd.clock.monotonicMs();
  }
}
