import { expect, test } from "bun:test";
import {
  decodeUser,
  encoded,
  encodeUser,
  errAuthOldRevision,
  errInvalidAuthMgmt,
  errPermissionDenied,
  errPermissionNotGiven,
  errRoleEmpty,
  errRootRoleNotExist,
  errRootUserNotExist,
  errUserEmpty,
  errUserNotFound,
  PermissionType,
} from "../../api/index.ts";
import { EMPTY_BYTES, utf8 } from "../../base/bytes.ts";
import { KEY_BYTES_MAX } from "../../database/index.ts";
import { openTestDatabase } from "../../database/testing/open-test-database.ts";
import { MEMBER_ITSELF, NOBODY } from "./access.ts";
import { AuthStore, raiseAuthRevision } from "./auth-store.ts";
import { openTestAuth, permissionOf, read, write } from "./testing/test-auth.ts";

test("every kind of caller gets etcd's decision for every kind of need", () => {
  const { auth, identityOf } = openTestAuth();
  const at = (userName, offset) => ({ userName, authRevision: auth.revision() + offset });
  const [empty, denied, old] = [errUserEmpty, errPermissionDenied, errAuthOldRevision];
  const needs = ["nothing", "login", "root", [], [read("a")], [read("a"), write("a")]];
  const rows = [
    [NOBODY, null, empty, empty, empty, empty, empty],
    [identityOf(""), null, empty, empty, empty, empty, empty],
    [MEMBER_ITSELF, null, null, null, null, null, null],
    [identityOf("root"), null, null, null, null, null, null],
    [at("root", -1), null, null, null, old, old, old],
    [identityOf("ann"), null, null, denied, null, null, denied],
    [at("ann", 1), null, null, denied, null, null, denied],
    [at("ann", -1), null, null, denied, old, old, old],
    [
      { userName: "ann", authRevision: MEMBER_ITSELF.authRevision },
      null,
      null,
      denied,
      null,
      null,
      denied,
    ],
    [identityOf("unknown"), null, null, errUserNotFound, denied, denied, denied],
  ];
  const decide = (caller) => needs.map((need) => auth.refuse(caller, need));
  expect(rows.map(([caller]) => [caller, ...decide(caller)])).toEqual(rows);
  auth.disable();
  for (const [caller] of rows) expect(decide(caller)).toEqual(needs.map(() => null));
});

test("a set of keys is checked against the readable or the writable keys", () => {
  const { auth, identityOf } = openTestAuth();
  const areWithin = (allowed) => allowed.rangeOf(utf8("b")) !== undefined;
  expect(auth.refuse(identityOf("ann"), [{ writes: false, areWithin }])).toBeNull();
  expect(auth.refuse(identityOf("ann"), [{ writes: true, areWithin }])).toBe(errPermissionDenied);
});

test("the readable part of a range follows the user's roles", () => {
  const { auth } = openTestAuth();
  auth.addRole("root");
  const partOf = (name) => auth.readableWithin(name, utf8("b"), utf8("z"));
  expect(partOf("ann")).toEqual([{ start: utf8("b"), end: utf8("c") }]);
  expect(partOf("root")).toEqual([{ start: utf8("b"), end: utf8("z") }]);
  expect(partOf("unknown")).toEqual([]);
});

test("authentication needs the user root with the role root", () => {
  const auth = new AuthStore(openTestDatabase());
  expect(auth.enable()).toBe(errRootUserNotExist);
  auth.addUser("root", EMPTY_BYTES, true);
  expect(auth.enable()).toBe(errRootRoleNotExist);
  expect(auth.isEnabled()).toBe(false);
});

test.each([
  ["user", errUserEmpty, (auth, name) => auth.addUser(name, EMPTY_BYTES, true)],
  ["role", errRoleEmpty, (auth, name) => auth.addRole(name)],
])("the name of a %s must fit into a key of the database", (kind, errEmpty, add) => {
  const { auth } = openTestAuth();
  const longest = "é".repeat(KEY_BYTES_MAX / 2);
  expect(add(auth, "")).toBe(errEmpty);
  expect(add(auth, `${longest}x`).message).toBe(`etcdserver: ${kind} name is too long`);
  expect(add(auth, longest)).toBeNull();
});

test("a permission must contain a key", () => {
  const { auth } = openTestAuth();
  const grant = (key, end) => auth.grantPermission("reader", permissionOf(key, end));
  for (const end of ["", "\0", "b\0", "c"]) {
    expect([grant("b", end), grant("", end)]).toEqual([null, errInvalidAuthMgmt]);
  }
  for (const end of ["\0\0", "a", "b"]) expect(grant("b", end)).toBe(errInvalidAuthMgmt);
  expect(auth.grantPermission("reader", undefined)).toBe(errPermissionNotGiven);
});

test("a grant from etcd's log replaces only the first permission with its key", () => {
  const { READ, WRITE } = PermissionType;
  const typesAfter = (end, ...isFromEtcd) => {
    const { auth } = openTestAuth();
    auth.grantPermission("reader", permissionOf("a", "d"));
    auth.grantPermission("reader", permissionOf("a", end, WRITE), ...isFromEtcd);
    return auth.role("reader").permissions.map(({ permType }) => permType);
  };
  expect(typesAfter("c", true)).toEqual([WRITE, READ]);
  expect(typesAfter("d", true)).toEqual([READ, READ, WRITE]);
  expect(typesAfter("d")).toEqual([READ, WRITE]);
});

test("a new password is stored, unless the user has none", () => {
  const { auth, database } = openTestAuth();
  auth.addUser("bob", EMPTY_BYTES, true);
  for (const name of ["ann", "bob"]) auth.changePassword(name, utf8("new"));
  for (const store of [auth, new AuthStore(database)]) {
    expect(store.user("ann")).toMatchObject({ passwordHash: utf8("new"), hasNoPassword: false });
    expect(store.user("bob")).toMatchObject({ passwordHash: EMPTY_BYTES, hasNoPassword: true });
  }
});

test("the rows have etcd's keys and values", () => {
  const { auth, database } = openTestAuth();
  const row = (key) => database.get("auth", utf8(key)).toHex();
  expect([row("authEnabled"), row("authRevision")]).toEqual(["01", "0000000000000007"]);
  auth.disable();
  expect([row("authEnabled"), row("authRevision")]).toEqual(["00", "0000000000000008"]);
  expect(decodeUser(database.get("authUsers", utf8("ann"))).name).toEqual(utf8("ann"));
  database.put("auth", utf8("authRevision"), Uint8Array.of(9));
  expect(new AuthStore(database).revision()).toBe(1);
});

test("a received snapshot replaces all permissions, and revokes all tokens", () => {
  const events = [];
  const { auth, database, identityOf } = openTestAuth((user) => events.push(["revoked", user]));
  auth.onNarrowed((users) => events.push(["narrowed", users]));
  auth.onNarrowed(() => events.push("removed listener"))();
  expect(auth.refuse(identityOf("ann"), [read("a")])).toBeNull();
  // This row has no options, as in old versions of etcd, and its roles do not exist.
  database.put("authUsers", utf8("ann"), encoded(encodeUser, { roles: ["y", "x"] }));
  auth.reload();
  expect(auth.user("ann")).toMatchObject({ roles: ["x", "y"], hasNoPassword: false });
  expect(auth.refuse(identityOf("ann"), [read("a")])).toBe(errPermissionDenied);
  expect(events).toEqual([
    ["revoked", null],
    ["narrowed", null],
  ]);
});

test("a restore raises the auth revision above those of both databases", () => {
  const raised = (database, other) => {
    raiseAuthRevision(database, other);
    return new AuthStore(database).revision();
  };
  const { auth, database } = openTestAuth();
  expect(raised(openTestDatabase(), openTestDatabase())).toBe(2);
  expect(raised(openTestDatabase(), database)).toBe(auth.revision() + 1);
  expect(raised(database, openTestDatabase())).toBe(auth.revision() + 1);
});
