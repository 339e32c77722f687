/**
 * Sends the calls of etcd's Go client to another member while this one cannot reach a quorum. That client repeats any
 * unary call on its next endpoint if it gets DeadlineExceeded before its own deadline. This is safe here, because no
 * service has seen the call. The client gives up after 100 attempts, so each one is first held for a part of its
 * remaining time. If no member can serve, the client therefore still waits until its deadline.
 */
import {
  type EtcdError,
  errContextCanceled,
  errContextDeadlineExceeded,
  type MethodName,
  type MethodRow,
  ReceivedWrite,
  type TxnRequest,
  type UnaryCall,
} from "../../api/index.ts";
import type { Background, Clock, Timer } from "../../io/index.ts";
import { isLargeTxn } from "../../state/machine/index.ts";
import { allows } from "../condition/restrictions.ts";
import { CALL_BYTES, keptMessage, messageBytes } from "./kept-message.ts";
import type { ServingState } from "./serving-state.ts";

const HELD_SHARE_OF_DEADLINE = 0.1;

/** Methods that can respond without a leader, if only to tell an operator that the cluster is unhealthy. */
const NEVER_HELD: readonly MethodName[] = [
  "AuthStatus",
  "MemberAdd",
  "MemberRemove",
  "MemberUpdate",
  "MemberPromote",
];
/** Writes that the Go client repeats after any Unavailable, as it does with reads. */
const REPEATED_WRITES: readonly MethodName[] = ["LeaseGrant", "LeaseRevoke"];

export interface HeldCallsParts {
  readonly clock: Clock;
  readonly background: Pick<Background, "add">;
  readonly serving: Pick<ServingState, "condition">;
  readonly requestTimeoutMs: number;
  /** Returns whether this member leads, or is connected to its leader. */
  readonly reachesLeader: () => boolean;
  readonly isLearner: () => boolean;
  readonly bytesMax: () => number;
}

type Admit = (request: object, call: UnaryCall<never>) => void;

interface HeldCall {
  readonly request: object;
  readonly admit: Admit;
  readonly bytes: number;
  readonly timer: Timer;
}

export class HeldCalls {
  readonly #parts: HeldCallsParts;
  readonly #held = new Map<UnaryCall<never>, HeldCall>();
  #bytes = 0;

  constructor(parts: HeldCallsParts) {
    this.#parts = parts;
  }

  /** Returns false if the call is not held. Otherwise, it is later either passed to `admit` or failed. */
  hold(row: MethodRow, request: object, call: UnaryCall<never>, admit: Admit): boolean {
    const { isGoClient, requireLeader } = call.context;
    if (isGoClient !== true || requireLeader || !this.#isCutOff()) return false;
    return this.#shouldMove(row, request) && this.#add(request, call, admit);
  }

  /** Admits the held calls if the member can respond to them now. */
  review(): void {
    if (this.#held.size > 0 && !this.#isCutOff()) this.#parts.background.add(this.#admitNext);
  }

  stop(): void {
    for (const call of this.#held.keys()) this.#fail(call, errContextDeadlineExceeded);
  }

  /** A learner, and a member with any other restriction, responds at once with an error that names the cause. */
  #isCutOff(): boolean {
    const { serving, reachesLeader, isLearner } = this.#parts;
    const { isStalled, restrictions } = serving.condition();
    if (!isStalled && reachesLeader()) return false;
    return !isLearner() && restrictions.every(({ state }) => state === "stalled");
  }

  #shouldMove({ name, isRead }: MethodRow, request: object): boolean {
    // Copying thousands of operations at once would block the event loop.
    if (name === "Txn" && !(request instanceof ReceivedWrite) && isLargeTxn(request as TxnRequest))
      return false;
    if (NEVER_HELD.includes(name) || allows("stalled", name, request)) return false;
    // The error of a stalled member moves these without any delay.
    const isRepeated = isRead || REPEATED_WRITES.includes(name);
    return !isRepeated || !this.#parts.serving.condition().isStalled;
  }

  #add(request: object, call: UnaryCall<never>, admit: Admit): boolean {
    const { clock, requestTimeoutMs, bytesMax } = this.#parts;
    const bytes = CALL_BYTES + messageBytes(request);
    if (this.#bytes + bytes > bytesMax()) return false;
    const leftMs = Math.max(0, call.context.deadlineMs - clock.monotonicMs());
    const holdMs = Math.min(HELD_SHARE_OF_DEADLINE * leftMs, requestTimeoutMs);
    const timer = clock.setTimer(holdMs, () => this.#fail(call, errContextDeadlineExceeded));
    this.#held.set(call, { request: keptMessage(request), admit, bytes, timer });
    this.#bytes += bytes;
    // The audit log remembers a call until it is answered, even if its client is gone.
    call.onAbort(() => this.#fail(call, errContextCanceled));
    return true;
  }

  readonly #admitNext = (): boolean => {
    const [call] = this.#held.keys();
    if (call === undefined || this.#isCutOff()) return false;
    const { admit, request } = this.#remove(call);
    admit(request, call);
    return true;
  };

  #fail(call: UnaryCall<never>, error: EtcdError): void {
    if (!this.#held.has(call)) return;
    this.#remove(call);
    call.fail(error);
  }

  #remove(call: UnaryCall<never>): HeldCall {
    const held = this.#held.get(call)!;
    this.#held.delete(call);
    this.#bytes -= held.bytes;
    held.timer.cancel();
    return held;
  }
}
