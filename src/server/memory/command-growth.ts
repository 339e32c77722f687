/**
 * Estimates how much memory a client's command adds to the replicated state, so that the proposer
 * can ask the memory guard. Every kind of command needs a row here.
 */
import {
  type AlarmRequest,
  AlarmRequestAlarmAction,
  type AuthRoleAddRequest,
  type AuthRoleGrantPermissionRequest,
  type AuthUserAddRequest,
  type AuthUserGrantRoleRequest,
  type PrefixQuotaSetRequest,
  type SettingSetRequest,
} from "../../api/index.ts";
import { permissionBytes } from "../../state/auth/index.ts";
import { CommandKind } from "../../state/machine/index.ts";

/** Memory of a user, role, permission, quota, alarm or member, apart from its names. */
export const ITEM_BYTES = 256;
/** Settings of ordinary length are always accepted, because they can start a compaction. */
const SETTING_CHARS_FREE = 64;

type Growth = ((request: never) => number) | null;

/** The service asks the guard itself, because it knows the size better. */
const ASKED_BY_SERVICE = null;
/** The command frees memory, or replaces a value of a bounded size. */
const NONE = null;

const GROWTH: Readonly<Record<keyof typeof CommandKind, Growth>> = {
  put: ASKED_BY_SERVICE,
  deleteRange: NONE,
  txn: ASKED_BY_SERVICE,
  compaction: NONE,
  leaseGrant: ASKED_BY_SERVICE,
  leaseRevoke: NONE,
  leaseCheckpoint: NONE,
  alarm: ({ action }: AlarmRequest) =>
    action === AlarmRequestAlarmAction.ACTIVATE ? ITEM_BYTES : 0,
  clusterVersionSet: NONE,
  memberAttributesSet: NONE,
  authEnable: NONE,
  authDisable: NONE,
  // Tokens expire, and a user must be able to log in to delete keys.
  authenticate: NONE,
  authUserAdd: ({ name }: AuthUserAddRequest) => ITEM_BYTES + name.length,
  authUserDelete: NONE,
  authUserChangePassword: NONE,
  authUserGrantRole: ({ role }: AuthUserGrantRoleRequest) => ITEM_BYTES + role.length,
  authUserRevokeRole: NONE,
  authRoleAdd: ({ name }: AuthRoleAddRequest) => ITEM_BYTES + name.length,
  authRoleDelete: NONE,
  authRoleGrantPermission: ({ perm }: AuthRoleGrantPermissionRequest) =>
    perm === undefined ? 0 : ITEM_BYTES + permissionBytes(perm),
  authRoleRevokePermission: NONE,
  downgradeInfoSet: NONE,
  settingSet: ({ value }: SettingSetRequest) => Math.max(0, value.length - SETTING_CHARS_FREE),
  prefixQuotaSet: ({ prefix, limit_bytes, puts_per_second }: PrefixQuotaSetRequest) =>
    limit_bytes === 0 && puts_per_second === 0 ? 0 : ITEM_BYTES + prefix.length,
  clusterSizeSet: NONE,
  compactWhenFullSet: NONE,
  restore: ASKED_BY_SERVICE,
  raiseRevision: NONE,
  deadlineGrant: ASKED_BY_SERVICE,
  deadlineUpdate: NONE,
  idempotentWrite: NONE,
  expiringWrite: ASKED_BY_SERVICE,
  deadlineWrite: ASKED_BY_SERVICE,
  boundedExpiry: NONE,
  clockStep: NONE,
};

export const BY_KIND: Growth[] = [];
for (const [name, kind] of Object.entries(CommandKind)) {
  BY_KIND[kind] = GROWTH[name as keyof typeof CommandKind];
}

/** Returns the bytes for which the proposer must ask the guard, or 0. */
export function commandGrowth(kind: number, request: unknown): number {
  return BY_KIND[kind]?.(request as never) ?? 0;
}
