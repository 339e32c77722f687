/**
 * Holds the calls of a shared store until the member's state is recent enough to admit them. A write also waits for an
 * audit that is due, because a platform may freeze or kill the program as soon as its calls have returned. It waits
 * for a takeover here too, so that its TTL does not run meanwhile.
 */
import {
  type EtcdError,
  errRequestTooManyRequests,
  type MethodName,
  type TxnRequest,
} from "../../api/index.ts";
import type { Clock, Logger, Timer } from "../../io/index.ts";
import { isReadOnlyTxn } from "../../state/machine/index.ts";
import type { WaitingCall } from "../replication/fence.ts";
import type { OutsideLog } from "./outside-log.ts";

const AUDIT_WAIT_MS_MAX = 3000;
const REVIEW_MS = 100;
/** A client retries for 30 seconds, and the record of an idempotency key lasts for at least 80. */
const LAG_SECONDS_MAX = 30;
const KEY_WRITES: readonly MethodName[] = ["Put", "DeleteRange", "Txn"];
/** Methods that read the log themselves, or pass through it. All others first wait for its end. */
const ORDERED: readonly MethodName[] = [...KEY_WRITES, "Range", "LeaseGrant", "LeaseRevoke"];

export interface WaitingCallsParts {
  readonly log: OutsideLog;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly timeoutMs: number;
  /** Returns the time of the last applied write. */
  readonly appliedSecond: () => number;
  readonly bytesMax: () => number;
  readonly timeoutError: () => EtcdError;
}

interface Held {
  readonly call: WaitingCall;
  readonly arrivedMs: number;
  readonly second: number;
  readonly needsEnd: boolean;
  readonly isWrite: boolean;
}

export class WaitingCalls {
  /** Set once a write of this program may have been applied although its call has failed. */
  expectsRetries = false;
  readonly #parts: WaitingCallsParts;
  #held: Held[] = [];
  #bytes = 0;
  #timer: Timer | null = null;

  constructor(parts: WaitingCallsParts) {
    this.#parts = parts;
  }

  hasWrite(): boolean {
    return this.#held.some(({ isWrite }) => isWrite);
  }

  mustWait(method: MethodName, request: { readonly serializable?: boolean }): boolean {
    const { log } = this.#parts;
    if (method === "LeaseKeepAlive" || (method === "Range" && !request.serializable)) return false;
    if (!ORDERED.includes(method) || !log.isRecent() || this.#held.length > 0) return true;
    return isKeyWrite(method, request) && (log.needsTakeover() || log.auditState() === "due");
  }

  add(call: WaitingCall): void {
    const { log, clock, bytesMax, appliedSecond } = this.#parts;
    if (this.#bytes > bytesMax()) {
      call.resume(errRequestTooManyRequests);
      return;
    }
    const needsEnd = !ORDERED.includes(call.method) || !log.isRecent();
    const isWrite = isKeyWrite(call.method, call.request);
    this.#held.push({
      call,
      arrivedMs: clock.monotonicMs(),
      second: appliedSecond(),
      needsEnd,
      isWrite,
    });
    this.#bytes += call.bytes;
    this.#schedule(0);
  }

  /** Resumes the calls that need not wait any longer. Writes keep their order. */
  review(): void {
    const { log, clock, timeoutMs, timeoutError } = this.#parts;
    let isWriteHeld = false;
    for (const held of this.#held.splice(0)) {
      const { call, arrivedMs, needsEnd, isWrite } = held;
      const waitedMs = clock.monotonicMs() - arrivedMs;
      const isLate = waitedMs >= timeoutMs || this.#mayBeLateRetry(held);
      const mustWait: boolean =
        (needsEnd && !log.hasReached(arrivedMs)) ||
        (isWrite && (isWriteHeld || log.needsTakeover() || this.#awaitsAudit(held, waitedMs)));
      if (mustWait && !isLate) {
        isWriteHeld ||= isWrite;
        this.#held.push(held);
        continue;
      }
      this.#bytes -= call.bytes;
      call.resume(isLate ? timeoutError() : null);
    }
    if (this.#held.length === 0) return;
    log.wake();
    this.#schedule(REVIEW_MS);
  }

  failAll(error: EtcdError): void {
    this.#timer?.cancel();
    for (const { call } of this.#held.splice(0)) call.resume(error);
  }

  /** A retry may have been frozen in its socket until its record expired. A recent call is simply sent again. */
  #mayBeLateRetry({ call, second, isWrite }: Held): boolean {
    if (!this.expectsRetries || !isWrite || call.context.idempotencyKey === undefined) return false;
    return this.#parts.appliedSecond() - second > LAG_SECONDS_MAX;
  }

  /** The wait precedes the write and leaves it half of its time, so it never makes a committed write time out. */
  #awaitsAudit({ call, arrivedMs }: Held, waitedMs: number): boolean {
    const state = this.#parts.log.auditState();
    if (state === "none") return false;
    if (waitedMs < Math.min(AUDIT_WAIT_MS_MAX, (call.context.deadlineMs - arrivedMs) / 2))
      return true;
    if (state === "running" && waitedMs >= AUDIT_WAIT_MS_MAX) {
      this.#parts.logger.warn(
        "the maintenance of the shared store outlasts a call; unless some programs keep running, starts will slow down",
      );
    }
    return false;
  }

  #schedule(delayMs: number): void {
    this.#timer?.cancel();
    this.#timer = this.#parts.clock.setTimer(delayMs, () => this.review());
  }
}

function isKeyWrite(method: MethodName, request: object): boolean {
  return method === "Txn" ? !isReadOnlyTxn(request as TxnRequest) : KEY_WRITES.includes(method);
}
