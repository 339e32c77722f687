/**
 * Decides which requests a member serves while it is not in normal operation. Each state lists what it allows and
 * rejects everything else, so a new method is never served by mistake. A member can be in several states at once,
 * and then serves only what all of them allow.
 */
import {
  EtcdError,
  errNoLeader,
  GrpcCode,
  KEY_READS,
  type MemberListRequest,
  type MethodName,
  type TxnRequest,
} from "../../api/index.ts";
import type { Store } from "../../mvcc/index.ts";
import type { Membership } from "../../state/cluster/index.ts";
import { isSerializableTxn } from "../../state/machine/index.ts";
import type { Fence } from "../replication/fence.ts";

/** An RPC, a step of a live restore, or a health probe. */
export type Operation = MethodName | "Restore" | "Liveness" | "Readiness";

export interface ServingStateParts {
  readonly fence: Pick<Fence, "rejection" | "writeRejection" | "earlyService">;
  readonly corruption: { readonly rejection: EtcdError | null; readonly servesReads: boolean };
  readonly divergence: { readonly rejection: EtcdError | null };
  readonly stall: { readonly cause: string | null };
  readonly awaitsRestore: () => boolean;
}

interface State {
  /** Returns the error for rejected requests, or null if the member is not in this state. */
  readonly error: (parts: ServingStateParts) => EtcdError | null;
  readonly allows: readonly Operation[];
  readonly allowsIfSerializable?: readonly Operation[];
}

const errAwaitingRestore = new EtcdError(
  GrpcCode.FailedPrecondition,
  "etcdserver: the cluster was started with --await-restore, and serves no keys until `cairn ctl restore` has run",
);

const STATUS: readonly Operation[] = ["Liveness", "Status", "MemberList"];
const READS: readonly Operation[] = [...KEY_READS, "Txn", "MemberList"];
const DIAGNOSIS: readonly Operation[] = [
  ...STATUS,
  "Authenticate",
  "AuthStatus",
  "Alarm",
  "Hash",
  "HashKV",
  "SettingList",
  "PrefixQuotaList",
  "UserGet",
  "UserList",
  "RoleGet",
  "RoleList",
];
const ADMINISTRATION: readonly Operation[] = [
  "MemberAdd",
  "MemberRemove",
  "MemberUpdate",
  "MemberPromote",
  "MoveLeader",
  "Defragment",
  "Downgrade",
  "SettingSet",
  "PrefixQuotaSet",
  "AuthEnable",
  "AuthDisable",
  "UserAdd",
  "UserDelete",
  "UserChangePassword",
  "UserGrantRole",
  "UserRevokeRole",
  "RoleAdd",
  "RoleDelete",
  "RoleGrantPermission",
  "RoleRevokePermission",
];

/** Operations that do not wait for this member to apply anything, or that may be needed to repair it. */
const WHILE_STALLED: readonly Operation[] = [
  "Liveness",
  "Status",
  "Alarm",
  "Hash",
  "HashKV",
  "Snapshot",
  "Defragment",
  "MoveLeader",
  "Restore",
  "Watch",
  "LeaseKeepAlive",
  "LeaseLeases",
];

/** The first state that rejects a request determines the error. */
const STATES: readonly State[] = [
  // Fenced: another instance has replaced this member.
  { error: ({ fence }) => fence.rejection, allows: [] },
  // Corrupt, and an entry may be half applied.
  {
    error: ({ corruption }) => (corruption.servesReads ? null : corruption.rejection),
    allows: STATUS,
  },
  // Corrupt, but the pages that are intact can still be read.
  {
    error: ({ corruption }) => corruption.rejection,
    allows: [...STATUS, ...KEY_READS, "Authenticate", "Readiness"],
  },
  // Diverged from the quorum. An operator compares the two histories with serializable reads.
  {
    error: ({ divergence }) => divergence.rejection,
    allows: [...DIAGNOSIS, "Defragment"],
    allowsIfSerializable: KEY_READS,
  },
  // Awaiting a restore. The member is ready, because the restore may have to pass through a load balancer.
  {
    error: ({ awaitsRestore }) => (awaitsRestore() ? errAwaitingRestore : null),
    allows: [...DIAGNOSIS, ...ADMINISTRATION, "Restore", "Readiness"],
  },
  // Still starting, and listening only so that clients can find out why.
  {
    error: ({ fence }) => (fence.earlyService === "no-quorum" ? errNoLeader : null),
    allows: STATUS,
  },
  {
    error: ({ fence }) => (fence.earlyService === "outdated" ? errNoLeader : null),
    allows: ["Liveness", "Status"],
  },
  // Yielding to another cluster. It still serves its keys, so the operator can also save them.
  {
    error: ({ fence }) => fence.writeRejection,
    allows: [...DIAGNOSIS, ...KEY_READS, "Snapshot"],
  },
  // Unable to keep up with the quorum.
  {
    error: ({ stall }) => (stall.cause === null ? null : errNoLeader),
    allows: WHILE_STALLED,
    allowsIfSerializable: READS,
  },
];

/**
 * Returns whether a cluster has neither been restored nor has any trace of a key. The revision does not show that,
 * because a quorum recovery or a takeover also raises it.
 */
export function isBlank(store: Store, membership: Membership): boolean {
  if (store.revision() === 1) return true;
  if (membership.restores.last !== null || store.indexSize().entries > 0) return false;
  // If clients have deleted every key, the latest deletion outlasts any compaction.
  return store.readChanges(store.revision(), 0, () => false) === "end";
}

export class ServingState {
  readonly #parts: ServingStateParts;

  constructor(parts: ServingStateParts) {
    this.#parts = parts;
  }

  /** Returns the error for a request that the member must not serve now, or null. */
  check(operation: Operation, request?: { readonly serializable?: boolean }): EtcdError | null {
    for (const state of STATES) {
      const error = state.error(this.#parts);
      if (error === null || state.allows.includes(operation)) continue;
      const isRead = state.allowsIfSerializable?.includes(operation);
      if (!isRead || !isSerializable(operation, request)) return error;
    }
    return null;
  }
}

function isSerializable(
  operation: Operation,
  request?: { readonly serializable?: boolean },
): boolean {
  if (request === undefined) return false;
  if (operation === "Txn") return isSerializableTxn(request as TxnRequest);
  if (operation === "MemberList") return !(request as MemberListRequest).linearizable;
  return request.serializable === true;
}
