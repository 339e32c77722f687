/** Checks that a member has a reason for each error that it returns to a client. */
import {
  type EtcdError,
  errAuthOldRevision,
  errDeadlineExceeded,
  errInvalidAuthToken,
  errNoLeader,
  errNoSpace,
  errNotSupportedForLearner,
  errPermissionDenied,
  errTimeout,
  errUserEmpty,
} from "../../src/api/index.ts";
import type { KvRequest } from "./checkers/kv-operations.ts";
import type { Violation } from "./checkers/violations.ts";
import type { SimMember } from "./sim-member.ts";
import type { SimUser } from "./sim-user.ts";
import { outcomeOfError } from "./wire.ts";

/** A user, and the oldest log index whose permissions may apply to the request. */
interface Caller {
  readonly user: SimUser;
  readonly fromIndex: number;
}

/** Called in the member's process when it returns the error. `caller` is null for root. */
export function checkError(
  member: SimMember,
  request: KvRequest,
  error: EtcdError,
  caller: Caller | null,
): Violation | null {
  if (isJustified(member, request, error, caller)) return null;
  const message = `${member.name} rejects a ${request.kind} without a reason: ${error.message}`;
  return { rule: "unjustified-error", message };
}

function isJustified(
  simulated: SimMember,
  request: KvRequest,
  error: EtcdError,
  caller: Caller | null,
): boolean {
  const member = simulated.member!;
  switch (error) {
    case errNoSpace:
      return Number.isFinite(member.options.quotaBytes);
    case errNotSupportedForLearner:
      return !member.node.raft.configuration.voters.includes(member.memberId);
    case errNoLeader:
      return member.node.leader() === 0n;
    case errUserEmpty:
    case errInvalidAuthToken:
      return caller !== null;
    case errAuthOldRevision:
      return member.state.auth.revision() > 1;
    case errPermissionDenied:
      return caller?.user.mayBeDenied(simulated, request, caller.fromIndex) === true;
  }
  // The history checkers verify errors that describe the store, such as a compacted revision.
  const { kind } = outcomeOfError(error, 0);
  // Any fault can make a member unavailable. service-check.ts demands success once the faults have ended.
  const isTransient = error.code === errTimeout.code || error.code === errDeadlineExceeded.code;
  return kind === "ok" || (kind === "unknown" && isTransient);
}
