/** Checks that a member has a reason for each error that it returns to a client. */

import {
  type EtcdError,
  errAuthOldRevision,
  errDeadlineExceeded,
  errInvalidAuthToken,
  errKeyNotFound,
  errMemoryFull,
  errMemoryLimit,
  errNoLeader,
  errNoSpace,
  errNotSupportedForLearner,
  errPermissionDenied,
  errTimeout,
  errUserEmpty,
  errUserNotFound,
} from "../../../src/api/index.ts";
import type { Member } from "../../../src/server/index.ts";
import { errDiskFull } from "../../../src/server/quotas/waiting-writes.ts";
import { type KvRequest, putsIn } from "../checkers/kv-operations.ts";
import type { Violation } from "../checkers/violations.ts";
import type { SimUser } from "../clients/sim-user.ts";
import { outcomeOfError } from "../clients/wire.ts";
import type { SimCluster } from "../members/sim-cluster.ts";
import type { SimMember } from "../members/sim-member.ts";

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

/** Called in the member's process when it returns the error. */
export function checkError(
  cluster: SimCluster,
  member: SimMember,
  request: KvRequest,
  error: EtcdError,
  caller: Caller,
): Violation | null {
  if (isJustified(cluster, member, request, error, caller)) return null;
  const message = `${member.name} rejects a ${request.kind} without a reason: ${error.message}`;
  return { rule: "unjustified-error", message };
}

function isJustified(
  cluster: SimCluster,
  simulated: SimMember,
  request: KvRequest,
  error: EtcdError,
  caller: Caller,
): boolean {
  const member = simulated.member!;
  switch (error) {
    case errNoSpace:
      return simulated.oracles.space.isOutOfSpace(simulated);
    case errDiskFull:
      return simulated.oracles.space.lacksQuorumWithRoom(simulated);
    case errMemoryLimit:
    case errMemoryFull:
      return simulated.memory.wasShort();
    case errKeyNotFound:
      return request.kind === "put" && request.isRefresh === true;
    case errNotSupportedForLearner:
      return !member.node.raft.configuration.voters.includes(member.memberId);
    case errNoLeader:
      if (cluster.mayLag(simulated)) return true;
      // A deadline needs the clock of another voter, and a leader that can commit it.
      return (
        member.node.leader() === 0n ||
        (hasDeadline(request) && (lacksClock(member) || isIsolatedLeader(member)))
      );
    case errUserEmpty:
    case errInvalidAuthToken:
    case errAuthOldRevision:
      // A user's token may be outdated. Root has none, but a change may overtake its request.
      return caller.user !== null || caller.authState !== authState(simulated);
    case errUserNotFound:
      return request.kind === "compact" && caller.user?.isDeleted(simulated) === true;
    case errPermissionDenied:
      return caller.user?.mayBeDenied(simulated, request, caller.fromIndex) === true;
  }
  // The history checkers verify errors that describe the store, such as a compacted revision.
  const { kind } = outcomeOfError(error, 0);
  // Any fault can make a member unavailable. service-check.ts demands success once the faults have ended.
  const isTransient = error.code === errTimeout.code || error.code === errDeadlineExceeded.code;
  return kind === "ok" || (kind === "unknown" && isTransient);
}

function hasDeadline(request: KvRequest): boolean {
  return request.hasDeadline === true || putsIn(request).some(({ ttlMs }) => ttlMs !== undefined);
}

function lacksClock({ parts }: Member): boolean {
  return Number.isNaN(parts.clusterClock.latestMs());
}

function isIsolatedLeader({ node, memberId, options }: Member): boolean {
  const { voters } = node.raft.configuration;
  const connected = voters.filter(
    (id) => id === memberId || !Number.isNaN(options.transport.activeSinceMs(id)),
  );
  return node.isLeader() && 2 * connected.length <= voters.length;
}
