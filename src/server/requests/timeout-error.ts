/**
 * Chooses the error for a request that timed out, which names the probable cause. The four texts
 * are etcd's, because operators search their logs for them (`parseProposeCtxErr` in etcd's
 * v3_server.go).
 */
import {
  type EtcdError,
  errContextDeadlineExceeded,
  errTimeout,
  errTimeoutDueToConnectionLost,
  errTimeoutDueToLeaderFail,
} from "../../api/index.ts";
import { majorityOf } from "../../base/majority.ts";

/** Facts known at the moment of a timeout. Times are monotonic milliseconds. */
export interface TimeoutFacts {
  readonly memberId: bigint;
  /** 0n while no leader is known. */
  readonly leader: bigint;
  /** When this member last learned of a new leader; -Infinity if it never did. */
  readonly leaderSinceMs: number;
  readonly electionTimeoutMs: number;
  /** All members: voters, learners and this one. */
  readonly members: readonly bigint[];
  /** Returns since when another member is connected; NaN while it is not. */
  readonly activeSinceMs: (member: bigint) => number;
}

/**
 * Longest election in election timeouts. The previous leader was lost at most this long before the
 * new one.
 */
const LEADERLESS_ELECTIONS = 2;

/**
 * Returns the error for a write that waited only while there was no leader, or null. Such a write
 * has changed nothing, so it has another code, as in etcd. `leaderlessSinceMs` is Infinity while a
 * leader is known.
 */
export function neverProposed(startMs: number, leaderlessSinceMs: number): EtcdError | null {
  return startMs >= leaderlessSinceMs ? errContextDeadlineExceeded : null;
}

/** Returns the error for a request that has waited since `startMs`. */
export function timeoutError(startMs: number, facts: TimeoutFacts): EtcdError {
  const { leader, memberId, leaderSinceMs, electionTimeoutMs } = facts;
  const previousLostMs = leaderSinceMs - LEADERLESS_ELECTIONS * electionTimeoutMs;
  if (startMs > previousLostMs && startMs < leaderSinceMs) return errTimeoutDueToLeaderFail;
  if (leader === 0n) return errTimeout;
  const connected =
    leader === memberId
      ? isConnectedToQuorum(startMs, facts)
      : isConnectedSince(startMs, leader, facts);
  return connected ? errTimeout : errTimeoutDueToConnectionLost;
}

function isConnectedSince(startMs: number, member: bigint, facts: TimeoutFacts): boolean {
  // The comparison is false for NaN, the value of members that are not connected.
  return facts.activeSinceMs(member) < startMs;
}

function isConnectedToQuorum(startMs: number, facts: TimeoutFacts): boolean {
  const { members, memberId } = facts;
  let connected = 0;
  for (const member of members) {
    if (member === memberId || isConnectedSince(startMs, member, facts)) connected++;
  }
  return connected >= majorityOf(members.length);
}
