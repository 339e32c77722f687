import { PermissionType } from "../../../api/index.ts";
import { budget } from "../../../base/budget.ts";
import { utf8 } from "../../../base/bytes.ts";
import { openTestDatabase } from "../../../database/testing/open-test-database.ts";
import { AuthStore } from "../auth-store.ts";

export const permissionOf = (key, end = "", permType = PermissionType.READ) => ({
  permType,
  key: utf8(key),
  range_end: utf8(end),
});
export const read = (key, end = "") => ({ writes: false, key: utf8(key), rangeEnd: utf8(end) });
export const write = (key, end = "") => ({ writes: true, key: utf8(key), rangeEnd: utf8(end) });

/** Returns a store with authentication enabled, root, and ann, whose role "reader" may read from "a" up to "c". */
export function openTestAuth(onRevoked?) {
  const database = openTestDatabase();
  const auth = new AuthStore(database, onRevoked);
  auth.addRole("reader");
  auth.grantPermission("reader", permissionOf("a", "c"));
  for (const [name, role] of Object.entries({ root: "root", ann: "reader" })) {
    auth.addUser(name, utf8(`hash of ${name}`), false);
    auth.grantRole(name, role);
  }
  auth.enable();
  const identityOf = (userName) => ({ userName, authRevision: auth.revision() });
  return { database, auth, identityOf };
}

/** Returns how much of the work budget a function spends. */
export function unitsOf(work: () => void): number {
  const before = budget.total;
  work();
  return budget.total - before;
}
