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
import { budget, runSteps } from "../../base/budget.ts";
import { EMPTY_BYTES, utf8 } from "../../base/bytes.ts";
import { KEY_BYTES_MAX } from "../../database/index.ts";
import { openTestDatabase } from "../../database/testing/open-test-database.ts";
import { MEMBER_ITSELF, NOBODY } from "./access.ts";
import { AuthStore, raiseAuthRevision } from "./auth-store.ts";
import { openTestAuth, permissionOf, read, unitsOf, write } from "./testing/test-auth.ts";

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

test("root keeps its role while authentication is on, and nobody else is protected", () => {
  const { auth } = openTestAuth();
  auth.addRole("root");
  auth.grantRole("ann", "root");
  auth.grantRole("root", "reader");
  const remove = () => [
    auth.revokeRole("root", "root"),
    runSteps(auth.deleteRole("root")),
    auth.deleteUser("root"),
  ];
  expect([auth.revokeRole("ann", "root"), auth.revokeRole("root", "reader")]).toEqual([null, null]);
  expect(remove()).toEqual(new Array(3).fill(errInvalidAuthMgmt));
  auth.disable();
  expect(remove()).toEqual([null, null, null]);
});

test.each([
  ["its role is revoked", (auth) => auth.revokeRole("ann", "reader")],
  ["it is deleted", (auth) => auth.deleteUser("ann")],
  ["its role is deleted", (auth) => runSteps(auth.deleteRole("reader"))],
])("a user has no tie to a role after %s", (_, change) => {
  const { auth, identityOf } = openTestAuth();
  expect(auth.refuse(identityOf("ann"), [read("a")])).toBeNull();
  change(auth);
  const narrowed = [];
  auth.onNarrowed((users) => narrowed.push(...users));
  auth.addRole("reader");
  for (let i = 0; i < 2; i++) auth.grantPermission("reader", permissionOf("a"));
  expect([auth.refuse(identityOf("ann"), [read("a")]), narrowed]).toEqual([
    errPermissionDenied,
    [],
  ]);
});

test("a role grants nothing from the first step of its deletion on", () => {
  const { auth, identityOf } = openTestAuth();
  auth.addUser("bob", EMPTY_BYTES, true);
  auth.grantRole("bob", "reader");
  const check = (name) => auth.refuse(identityOf(name), [read("a")]);
  expect(check("bob")).toBeNull();
  budget.renew(0);
  const steps = auth.deleteRole("reader");
  expect(steps.next().done).toBe(false);
  expect(["bob", "unknown"].map(check)).toEqual([errPermissionDenied, errPermissionDenied]);
  budget.renew();
  expect(steps.next().done).toBe(true);
});

test.each([
  [31, 15.5],
  [32, 0],
])("with a role of %d permissions, a further user costs %d units of work, once", (size, units) => {
  const { auth, identityOf } = openTestAuth();
  for (let i = 1; i < size; i++) auth.grantPermission("reader", permissionOf(`key${i}`));
  auth.addUser("bob", EMPTY_BYTES, true);
  auth.grantRole("bob", "reader");
  const lookupUnits = 1 / 4;
  const check = (name) => unitsOf(() => auth.refuse(identityOf(name), [read("a")])) - lookupUnits;
  expect(check("ann")).toBeCloseTo(size / 2);
  expect(check("bob")).toBeCloseTo(units);
  auth.addRole("unused");
  expect(check("bob")).toBeCloseTo(0);
});

test("storing a user counts its roles and its bytes against the work budget", () => {
  const { auth, database } = openTestAuth();
  database.put = () => {};
  const units = unitsOf(() => auth.changePassword("ann", new Uint8Array(10 * 1024)));
  expect(units).toBeCloseTo(5 + 1 / 4 + 10, 1);
});
