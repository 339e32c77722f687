/**
 * Records the time in the log: a leader puts a mark before the first command of each second. All
 * members learn the same times from it, whenever they apply it, and an idle cluster writes nothing.
 *
 * The mark is a checkpoint of no leases, which releases without marks apply without an effect. If leases have
 * deadlines, it also expires those that are due, so that no command sees a key more than a second after its deadline.
 */
import { encoded, encodeLeaseCheckpointRequest } from "../../api/index.ts";
import type { Clock } from "../../io/index.ts";
import { MEMBER_ITSELF } from "../../state/auth/index.ts";
import { CommandKind, encodeCommand } from "../../state/machine/index.ts";
import { originOf } from "./proposer.ts";

/** A machine without a battery starts in 1970, until it has asked a time server. */
const FIRST_SECOND = Date.UTC(2020) / 1000;

export function newSecondMarks(
  clock: Clock,
  memberId: bigint,
  /** Returns the time for the deadlines, or NaN. */
  deadlineTimeMs: () => number = () => Number.NaN,
): (term: number) => Uint8Array | null {
  const origin = originOf(memberId);
  const { userName, authRevision } = MEMBER_ITSELF;
  let markedSecond = 0;
  let markedTerm = 0;
  let hasMarkedTime = false;
  return (term) => {
    const second = Math.floor(clock.wallMs() / 1000);
    const isMarked = second === markedSecond && term === markedTerm;
    if ((isMarked && hasMarkedTime) || second < FIRST_SECOND) return null;
    const now_ms = deadlineTimeMs() || 0;
    if (isMarked && now_ms === 0) return null;
    hasMarkedTime = now_ms > 0;
    markedSecond = second;
    markedTerm = term;
    const request = encoded(encodeLeaseCheckpointRequest, { second, now_ms });
    const kind = hasMarkedTime ? CommandKind.deadlineUpdate : CommandKind.leaseCheckpoint;
    return encodeCommand(kind, origin, 0, userName, authRevision, request);
  };
}
