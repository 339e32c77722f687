/**
 * Estimates how much memory a client's command adds to the replicated state, so that the proposer
 * can ask the memory guard.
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
import type { CommandTable } from "../../base/command-table.ts";
import { permissionBytes } from "../../state/auth/index.ts";
import { CommandKind } from "../../state/machine/index.ts";

/** Memory of a user, role, permission, quota, alarm or member, apart from its names. */
export const ITEM_BYTES = 256;
/** Settings of ordinary length are always accepted, because they can start a compaction. */
const SETTING_CHARS_FREE = 64;

type Growth = (request: never) => number;

/** The commands whose row says that the proposer asks the guard. */
type Estimated = {
  [Key in keyof CommandTable]: CommandTable[Key]["memoryCheck"] extends "proposer" ? Key : never;
}[keyof CommandTable];

const GROWTH: Readonly<Record<Estimated, Growth>> = {
  alarm: ({ action }: AlarmRequest) =>
    action === AlarmRequestAlarmAction.ACTIVATE ? ITEM_BYTES : 0,
  authUserAdd: ({ name }: AuthUserAddRequest) => ITEM_BYTES + name.length,
  authUserGrantRole: ({ role }: AuthUserGrantRoleRequest) => ITEM_BYTES + role.length,
  authRoleAdd: ({ name }: AuthRoleAddRequest) => ITEM_BYTES + name.length,
  authRoleGrantPermission: ({ perm }: AuthRoleGrantPermissionRequest) =>
    perm === undefined ? 0 : ITEM_BYTES + permissionBytes(perm),
  settingSet: ({ value }: SettingSetRequest) => Math.max(0, value.length - SETTING_CHARS_FREE),
  prefixQuotaSet: ({ prefix, limit_bytes, puts_per_second }: PrefixQuotaSetRequest) =>
    limit_bytes === 0 && puts_per_second === 0 ? 0 : ITEM_BYTES + prefix.length,
};

const BY_KIND: (Growth | undefined)[] = [];
for (const [key, kind] of Object.entries(CommandKind)) BY_KIND[kind] = GROWTH[key as Estimated];

/** Returns the bytes for which the proposer must ask the guard, or 0. */
export function commandGrowth(kind: number, request: unknown): number {
  return BY_KIND[kind]?.(request as never) ?? 0;
}
