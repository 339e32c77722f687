/**
 * Records the time in the log: a leader puts a mark before the first command of each second. All
 * members learn the same times from it, whenever they apply it, and an idle cluster writes nothing.
 *
 * The mark is a checkpoint of no leases, which releases without marks apply without an effect.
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
): (term: number) => Uint8Array | null {
  const origin = originOf(memberId);
  const { userName, authRevision } = MEMBER_ITSELF;
  let markedSecond = 0;
  let markedTerm = 0;
  return (term) => {
    const second = Math.floor(clock.wallMs() / 1000);
    const isMarked = second === markedSecond && term === markedTerm;
    if (isMarked || second < FIRST_SECOND) return null;
    markedSecond = second;
    markedTerm = term;
    const request = encoded(encodeLeaseCheckpointRequest, { second });
    return encodeCommand(CommandKind.leaseCheckpoint, origin, 0, userName, authRevision, request);
  };
}
