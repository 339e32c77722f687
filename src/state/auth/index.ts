export type { Identity, KeyAccess, KeySetAccess, Need } from "./access.ts";
export { MEMBER_ITSELF, NOBODY } from "./access.ts";
export type { RevocationListener } from "./auth-store.ts";
export { AuthStore, isEnabledRow, raiseAuthRevision } from "./auth-store.ts";
export type { KeyRange } from "./key-ranges.ts";
export type { RangeOrder } from "./range-tree.ts";
export { indexOfRange, permissionBytes, ROOT, ROOT_PERMISSION, storedRoleBytes } from "./role.ts";
export type { User } from "./user.ts";
