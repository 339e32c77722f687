import { expect, test } from "bun:test";
import { PermissionType } from "../../api/index.ts";
import { EMPTY_BYTES, utf8 } from "../../base/bytes.ts";
import {
  encodeStoredRole,
  ROOT_PERMISSION,
  type Role,
  storedRoleBytes,
  withPermission,
} from "./role.ts";
import { permissionOf } from "./testing/test-auth.ts";

test("a permission that is granted again keeps its place among those of the same key, as in etcd", () => {
  const [read, write] = [PermissionType.READ, PermissionType.WRITE];
  const first = { permType: read, key: utf8("a"), range_end: utf8("c") };
  const second = { permType: read, key: utf8("a"), range_end: EMPTY_BYTES };
  let role: Role = { name: "r", permissions: [] };
  for (const each of [first, second, { ...first, permType: write }]) {
    role = withPermission(role, each);
  }
  expect(role.permissions).toEqual([{ ...first, permType: write }, second]);
});

test("the size of a role is estimated until the role is encoded, and is exact from then on", () => {
  const permissions = ["b", "c", "d"].map((end) => permissionOf("a", end, PermissionType.WRITE));
  const role = { name: "name", permissions };
  const estimate = storedRoleBytes(role);
  const { length } = encodeStoredRole(role);
  expect([estimate, storedRoleBytes(role)]).toEqual([length - (2 + role.name.length), length]);
});

test("the role root is described as reading and writing all keys", () => {
  expect(ROOT_PERMISSION).toEqual(permissionOf("", "\0", PermissionType.READWRITE));
});
