import { expect, test } from "bun:test";
import { PermissionType } from "../../api/index.ts";
import { EMPTY_BYTES, utf8 } from "../../base/bytes.ts";
import {
  encodeStoredRole,
  indexOfRange,
  ROOT_PERMISSION,
  type Role,
  storedRoleBytes,
  withPermission,
  withPermissionOfEtcd,
} from "./role.ts";
import { permissionOf, unitsOf } from "./testing/test-auth.ts";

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

test("a grant from etcd's log replaces the permission for its range at any position", () => {
  const permissions = ["a", "b", "c"].map((key) => permissionOf(key));
  for (const [at, key] of ["a", "b", "c"].entries()) {
    const added = permissionOf(key, "", PermissionType.WRITE);
    expect(withPermissionOfEtcd({ permissions }, added).permissions).toEqual(
      permissions.with(at, added),
    );
  }
});

test("a role is encoded once, after which a change copies its bytes and a search reads few keys", () => {
  const permissions = Array.from({ length: 64 }, (_, at) => permissionOf(`key${100 + at}`));
  const role = { name: "r", permissions };
  const units = unitsOf(() => encodeStoredRole(role));
  const kib = storedRoleBytes(role) / 1024;
  expect(units).toBeCloseTo(permissions.length + 1 + 2 * kib);
  expect(unitsOf(() => withPermission(role, permissionOf("a")))).toBeCloseTo(1 + kib);
  const changed = withPermission(role, permissionOf("key110x"));
  expect(encodeStoredRole(changed)).toEqual(encodeStoredRole({ ...changed }));
  permissions.fill(null, 40);
  expect(indexOfRange(role, permissionOf("a"))).toBe(-1);
});
