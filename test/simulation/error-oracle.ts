/** Checks that a member has a reason for each error that it returns to a client. */
import {
  AlarmType,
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

/** The caller of a request, and what the member knew when it received the request. */
interface Caller {
  /** Null for root. */
  readonly user: SimUser | null;
  /** Oldest log index whose permissions may apply. */
  readonly fromIndex: number;
  readonly authState: string;
}

/** Returns a value that changes with a member's users and roles, and when authentication is enabled or disabled. */
export function authState({ member }: SimMember): string {
  const { auth } = member!.state;
  return `${auth.revision()} ${auth.isEnabled()}`;
}

/** More than the largest simulated request adds to a database. */
const REQUEST_BYTES_MAX = 16_000;

function isFull({ member }: SimMember): boolean {
  const inUseBytes = member!.state.storage.database.inUseBytes();
  return inUseBytes + REQUEST_BYTES_MAX >= member!.options.quotaBytes;
}

/** Called when a member raises NOSPACE. The alarm outlasts a compaction, and applies to all members. */
export function noteDatabaseSize(simulated: SimMember): void {
  if (isFull(simulated)) simulated.oracles.hasBeenFull = true;
}

/** Returns whether a member may reject a write for lack of space. */
export function isOutOfSpace(simulated: SimMember): boolean {
  const hasAlarm = simulated.member!.state.alarms.isActive(AlarmType.NOSPACE);
  return isFull(simulated) || (hasAlarm && simulated.oracles.hasBeenFull);
}

/** Called in the member's process when it returns the error. */
export function checkError(
  member: SimMember,
  request: KvRequest,
  error: EtcdError,
  caller: Caller,
): Violation | null {
  if (isJustified(member, request, error, caller)) return null;
  const message = `${member.name} rejects a ${request.kind} without a reason: ${error.message}`;
  return { rule: "unjustified-error", message };
}

function isJustified(
  simulated: SimMember,
  request: KvRequest,
  error: EtcdError,
  caller: Caller,
): boolean {
  const member = simulated.member!;
  switch (error) {
    case errNoSpace:
      return isOutOfSpace(simulated);
    case errNotSupportedForLearner:
      return !member.node.raft.configuration.voters.includes(member.memberId);
    case errNoLeader:
      return member.node.leader() === 0n;
    case errUserEmpty:
    case errInvalidAuthToken:
    case errAuthOldRevision:
      // A user's token may be outdated. Root has none, but a change may overtake its request.
      return caller.user !== null || caller.authState !== authState(simulated);
    case errPermissionDenied:
      return caller.user?.mayBeDenied(simulated, request, caller.fromIndex) === true;
  }
  // The history checkers verify errors that describe the store, such as a compacted revision.
  const { kind } = outcomeOfError(error, 0);
  // Any fault can make a member unavailable. service-check.ts demands success once the faults have ended.
  const isTransient = error.code === errTimeout.code || error.code === errDeadlineExceeded.code;
  return kind === "ok" || (kind === "unknown" && isTransient);
}
