/**
 * Decides which requests a member serves while it is not in normal operation. Each state lists what it allows and
 * rejects everything else, so a new method is never served by mistake. A member can be in several states at once,
 * and then serves only what all of them allow.
 */
import {
  type EtcdError,
  KEY_READS,
  type MemberListRequest,
  type MethodName,
  type TxnRequest,
} from "../../api/index.ts";
import { isLinearizableReadTxn, isSerializableTxn } from "../../state/machine/index.ts";

/** An RPC, a step of a live restore, or a health probe. */
export type Operation = MethodName | "Restore" | "Liveness" | "Readiness";

export type RestrictedState = keyof typeof STATES;

export interface Restriction {
  readonly state: RestrictedState;
  /** The error for the requests that this state rejects. */
  readonly error: EtcdError;
}

interface Allowed {
  readonly always: readonly Operation[];
  readonly ifSerializable?: readonly Operation[];
}

const STATUS: readonly Operation[] = ["Liveness", "Status", "MemberList"];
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
];

const STATES = {
  // Another instance has taken over, or the member has lost its disk.
  replaced: { always: [] },
  // Corrupt, and an entry may be half applied.
  unreadable: { always: STATUS },
  // The pages that are intact can still be read.
  corrupt: { always: [...STATUS, ...KEY_READS, "Authenticate", "Readiness"] },
  // An operator compares this member's history with the quorum's through serializable reads.
  diverged: { always: [...DIAGNOSIS, "Defragment"], ifSerializable: KEY_READS },
  // The member is ready, because the restore may have to pass through a load balancer.
  "awaiting-restore": { always: [...DIAGNOSIS, ...ADMINISTRATION, "Restore", "Readiness"] },
  // Still starting, and listening only so that clients can find out why.
  "no-quorum": { always: STATUS },
  outdated: { always: ["Liveness", "Status"] },
  // Yielding to another cluster. It still serves its keys, so the operator can also save them.
  yielding: { always: [...DIAGNOSIS, ...KEY_READS, "Snapshot"] },
  stalled: { always: WHILE_STALLED, ifSerializable: [...KEY_READS, "Txn", "MemberList"] },
} satisfies Record<string, Allowed>;

export function allows(state: RestrictedState, operation: Operation, request?: object): boolean {
  const { always, ifSerializable }: Allowed = STATES[state];
  if (always.includes(operation)) return true;
  // The client combines reads of single keys into such transactions.
  if (operation === "Txn" && request && isLinearizableReadTxn(request as TxnRequest))
    return always.includes("Range");
  return ifSerializable?.includes(operation) === true && isSerializable(operation, request);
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
