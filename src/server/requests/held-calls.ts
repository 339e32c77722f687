/**
 * Sends the calls of etcd's Go client to another member while this one cannot serve them. That client repeats any
 * unary call on its next endpoint if it gets DeadlineExceeded before its own deadline. This is safe here, because no
 * service has seen the call. The client gives up after 100 attempts, so each one is first held for a part of its
 * remaining time. If no member can serve, the client therefore still waits until its deadline, or for at least two
 * minutes.
 */
import {
  EtcdError,
  errContextCanceled,
  errContextDeadlineExceeded,
  errNoLeader,
  GrpcCode,
  type MethodName,
  type MethodRow,
  ReceivedWrite,
  type TxnRequest,
  type UnaryCall,
} from "../../api/index.ts";
import type { Background, Clock, Timer } from "../../io/index.ts";
import { isLargeTxn } from "../../state/machine/index.ts";
import { allows, type RestrictedState } from "../condition/restrictions.ts";
import { CALL_BYTES, keptMessage, messageBytes } from "./kept-message.ts";
import type { ServingState } from "./serving-state.ts";

const SHORT_HOLD_MS = 1000;
/** Time for which the client's attempts safely last with short holds. It is the deadline of kube-apiserver. */
const SHORT_HOLDS_LAST_MS = 60_000;

/** False for the states of a whole cluster. */
const PEER_CAN_SERVE: Readonly<Record<RestrictedState, boolean>> = {
  replaced: true,
  unreadable: true,
  corrupt: true,
  diverged: true,
  "awaiting-restore": false,
  "no-quorum": true,
  outdated: true,
  yielding: false,
  stalled: true,
};

/** Methods that the client sends to one particular member. */
const ABOUT_THIS_MEMBER: readonly MethodName[] = [
  "Status",
  "Hash",
  "HashKV",
  "Defragment",
  "MoveLeader",
];

/** Methods that can respond without a leader, if only to tell an operator that the cluster is unhealthy. */
const LEADERLESS: readonly MethodName[] = [
  "AuthStatus",
  "MemberAdd",
  "MemberRemove",
  "MemberUpdate",
  "MemberPromote",
];
/** Methods that the Go client repeats after any Unavailable. */
const REPEATED: readonly MethodName[] = [
  "Range",
  "MemberList",
  "UserGet",
  "UserList",
  "RoleGet",
  "RoleList",
  "LeaseLeases",
  "LeaseTimeToLive",
  "LeaseGrant",
  "LeaseRevoke",
];

export interface HeldCallsParts {
  readonly clock: Clock;
  readonly background: Pick<Background, "add">;
  readonly serving: ServingState;
  readonly requestTimeoutMs: number;
  /** Returns whether this member leads, or is connected to its leader. */
  readonly reachesLeader: () => boolean;
  readonly isLearner: () => boolean;
  readonly bytesMax: () => number;
}

type Admit = (request: object, call: UnaryCall<never>) => void;

interface HeldCall {
  readonly request: object | null;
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
    if (isGoClient !== true || !this.#isImpaired()) return false;
    return this.#shouldMove(row, request, requireLeader) && this.#add(row, request, call, admit);
  }

  /** Admits the held calls if the member can respond to them now. */
  review(): void {
    if (this.#held.size > 0 && !this.#isImpaired()) this.#parts.background.add(this.#admitNext);
  }

  stop(): void {
    for (const call of this.#held.keys()) this.#fail(call, errContextDeadlineExceeded);
  }

  /** Returns whether this member cannot serve, for a reason that its peers may not share. */
  #isImpaired(): boolean {
    const { serving, reachesLeader, isLearner } = this.#parts;
    const { restrictions } = serving.condition();
    if ((restrictions.length === 0 && reachesLeader()) || isLearner()) return false;
    return serving.facts.hasPeers && restrictions.every(({ state }) => PEER_CAN_SERVE[state]);
  }

  #shouldMove({ name }: MethodRow, request: object, requireLeader: boolean): boolean {
    const { serving, reachesLeader } = this.#parts;
    const error = serving.check(name, request);
    if (ABOUT_THIS_MEMBER.includes(name)) return false;
    if (requireLeader && (error === errNoLeader || !reachesLeader())) return false;
    if (error === null) {
      if (reachesLeader() || LEADERLESS.includes(name)) return false;
      return name === "Alarm" || !allows("stalled", name, request);
    }
    // The error itself moves these without any delay.
    return !REPEATED.includes(name) || error.code !== GrpcCode.Unavailable;
  }

  #add({ name }: MethodRow, request: object, call: UnaryCall<never>, admit: Admit): boolean {
    const { clock, serving, requestTimeoutMs, bytesMax } = this.#parts;
    // Copying thousands of operations at once would block the event loop, so the client sends them again.
    const isLarge =
      name === "Txn" && !(request instanceof ReceivedWrite) && isLargeTxn(request as TxnRequest);
    const bytes = CALL_BYTES + (isLarge ? 0 : messageBytes(request));
    if (this.#bytes + bytes > bytesMax()) return false;
    const leftMs = Math.max(0, call.context.deadlineMs - clock.monotonicMs());
    const error = retryError(serving.check(name, request));
    const timer = clock.setTimer(holdMs(leftMs, requestTimeoutMs), () => this.#fail(call, error));
    this.#held.set(call, { request: isLarge ? null : keptMessage(request), admit, bytes, timer });
    this.#bytes += bytes;
    // The audit log remembers a call until it is answered, even if its client is gone.
    call.onAbort(() => this.#fail(call, errContextCanceled));
    return true;
  }

  readonly #admitNext = (): boolean => {
    const [call] = this.#held.keys();
    if (call === undefined || this.#isImpaired()) return false;
    const { admit, request } = this.#remove(call);
    if (request === null) call.fail(errContextDeadlineExceeded);
    else admit(request, call);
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

/** The last holds are a larger share of the remaining time, so that they do not use up the client's attempts. */
function holdMs(leftMs: number, requestTimeoutMs: number): number {
  const shareMs = Math.max(leftMs / 10, Math.min(leftMs / 3, 100));
  return Math.min(shareMs, leftMs <= SHORT_HOLDS_LAST_MS ? SHORT_HOLD_MS : requestTimeoutMs);
}

/** The client logs each failed attempt, so an operator still sees the cause. */
function retryError(cause: EtcdError | null): EtcdError {
  if (cause === null) return errContextDeadlineExceeded;
  return new EtcdError(GrpcCode.DeadlineExceeded, `context deadline exceeded: ${cause.message}`);
}
