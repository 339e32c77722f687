// Permissions and alarms are checked again when a command is applied, on each path that the command can take.
import { describe, expect, spyOn, test } from "bun:test";
import {
  EtcdError,
  errCorrupt,
  errNoSpace,
  errPermissionDenied,
  errUserEmpty,
} from "../../api/index.ts";
import { budget } from "../../base/budget.ts";
import { utf8 } from "../../base/bytes.ts";
import { encodeRestoreCancellation } from "./restore-request.ts";
import { CommandLog } from "./testing/command-log.ts";
import { keys, many, nested, put, range, remove } from "./testing/operations.ts";

const [ALICE, ROOT] = [{ user: "alice" }, { user: "root" }];
const PREVIOUS = { prev_kv: true };
const value = utf8("v");

/** Lease 1 has a key that Alice may only read, and lease 2 one that she may only write. */
function start() {
  const log = new CommandLog();
  for (const ID of [1n, 2n]) log.run("leaseGrant", { ID, TTL: 60 });
  log.txn([put("r1", { lease: 1n }), put("w2", { lease: 2n })]);
  return log.withUsers();
}

function expectAllowed(log, isAllowed, ...command) {
  const stateOf = () => [
    log.store.revision(),
    log.store.compactRevision(),
    log.auth.revision(),
    log.leaseIds(),
  ];
  const before = stateOf();
  const reply = log.run(...command);
  if (isAllowed) expect(reply).not.toBeInstanceOf(EtcdError);
  else expect([reply, stateOf()]).toEqual([errPermissionDenied, before]);
  expect(log.machine.wasRejected).toBe(!isAllowed);
}

describe.each([
  ["cairn", ALICE],
  ["etcd", { ...ALICE, origin: 0, requestId: 3_007_001 }],
])("in the log of %s", (_, alice) => {
  test("an operation needs the same permission alone, in either branch and nested", () => {
    const log = start();
    const allowed = [
      put("w", { value }),
      put("b", PREVIOUS),
      put("w", { lease: 2n }),
      range("r", "rz"),
      remove("w", "w1"),
      remove("b", "bz", PREVIOUS),
    ];
    const denied = [
      put("r", { value }),
      put("w", PREVIOUS),
      put("w", { lease: 1n }),
      range("w"),
      range("r", "s"),
      remove("r"),
      remove("w", "x"),
      remove("w", "", PREVIOUS),
    ];
    for (const operation of [...allowed, ...denied]) {
      const commands = [
        ["put", operation.request_put],
        ["deleteRange", operation.request_delete_range],
        ["txn", { compare: [{ ...keys("r"), version: 0 }], success: [operation] }],
        ["txn", { failure: [operation] }],
        ["txn", { success: [nested([], [operation])] }],
        ["txn", operation.request_range && { compare: [operation.request_range] }],
      ];
      for (const [name, request] of commands) {
        if (request) expectAllowed(log, allowed.includes(operation), name, request, alice);
      }
    }
  });

  test("revoking a lease needs the permission to write its keys", () => {
    const log = start();
    expectAllowed(log, false, "leaseRevoke", { ID: 1n }, alice);
    expectAllowed(log, true, "leaseRevoke", { ID: 2n }, alice);
    expectAllowed(
      log,
      true,
      "leaseRevoke",
      { ID: 1n },
      { ...alice, user: "root", authRevision: 1 },
    );
  });

  test("only root changes users and roles", () => {
    const log = start();
    const { auth } = log;
    const canWrite = () =>
      auth.refuse({ userName: "bob", authRevision: auth.revision() }, [
        { writes: true, key: value, rangeEnd: utf8("") },
      ]) === null;
    const bob = () => Object.values(auth.user("bob"));
    const grant = ["authRoleGrantPermission", { name: "dev", perm: { permType: 1, key: value } }];
    for (const [name, request, check] of [
      [
        "authUserAdd",
        { name: "bob", hashedPassword: btoa("one") },
        () => expect(bob()).toContainEqual(utf8("one")),
      ],
      [
        "authUserChangePassword",
        { name: "bob", hashedPassword: btoa("two") },
        () => expect(bob()).toContainEqual(utf8("two")),
      ],
      ["authRoleAdd", { name: "dev" }, () => expect(auth.roleNames()).toContain("dev")],
      [...grant, () => expect(canWrite()).toBe(false)],
      ["authUserGrantRole", { user: "bob", role: "dev" }, () => expect(canWrite()).toBe(true)],
      [
        "authRoleRevokePermission",
        { role: "dev", key: value },
        () => expect(canWrite()).toBe(false),
      ],
      [...grant, () => expect(canWrite()).toBe(true)],
      ["authUserRevokeRole", { name: "bob", role: "dev" }, () => expect(canWrite()).toBe(false)],
      ["authRoleDelete", { role: "dev" }, () => expect(auth.role("dev")).toBeUndefined()],
      ["authUserDelete", { name: "bob" }, () => expect(auth.user("bob")).toBeUndefined()],
      [
        "authUserAdd",
        { name: "bob", options: { no_password: true } },
        () => expect(bob()).toContain(true),
      ],
      ["authDisable", {}, () => expect(auth.isEnabled()).toBe(false)],
    ]) {
      expectAllowed(log, false, name, request, alice);
      expect(log.run(name, request, { ...alice, user: "root" })).toEqual({
        header: { revision: 2 },
      });
      check();
    }
    expect(log.run("authRoleDelete", { role: "dev" })).toBeInstanceOf(EtcdError);
    expect(log.run("authUserDelete", { name: "nobody" })).toBeInstanceOf(EtcdError);
    log.run("authEnable", {});
    expect(auth.isEnabled()).toBe(true);
  });
});

test.each([
  ["compaction", { revision: 2 }, false],
  ["alarm", { action: 1, alarm: 1 }, false],
  ["alarm", { action: 2, alarm: 1 }, false],
  ["restore", encodeRestoreCancellation("a".repeat(16)), false],
  ["alarm", {}, true],
  ["leaseGrant", { ID: 3n, TTL: 5 }, true],
])("%s needs a user, or root (%#)", (name, request, isForAnyUser) => {
  const log = start();
  expect(log.run(name, request, { authRevision: 0 })).toBe(errUserEmpty);
  expectAllowed(log, isForAnyUser, name, request, ALICE);
  if (!isForAnyUser) expectAllowed(log, true, name, request, ROOT);
});

test.each([0, 255, 256, 768, -1])(
  "each permission of a large transaction is checked (denied: %i)",
  (denied) => {
    const failure = many(769, (i) => put(i === denied ? "r" : `w${i}`));
    expectAllowed(start(), denied < 0, "txn", { failure }, ALICE);
  },
);

test("a large transaction needs a user even without keys, and obeys the alarms", () => {
  const log = start();
  const failure = many(1100, () => nested([]));
  expect(log.run("txn", { failure }, { authRevision: 0 })).toBe(errUserEmpty);
  expect(log.run("txn", { success: [put("w", { lease: 9n })], failure }, ROOT).message).toContain(
    "lease not found",
  );
  expect(log.reply).toBeInstanceOf(EtcdError);
  log.alarm("NOSPACE");
  expect(log.run("txn", { success: [put("w")], failure }, ROOT)).toBe(errNoSpace);
  const { responses } = log.run("txn", { success: [range("r1")], failure }, ROOT);
  expect([responses[0].response_range.count, log.reply.hasManyOperations]).toEqual([1, true]);
  log.alarm("CORRUPT");
  expect(log.run("txn", { failure }, ROOT)).toBe(errCorrupt);
});

test.each([
  [true, [256, 256, 256, 1]],
  [false, []],
])(
  "with authentication %p, a large transaction is checked in parts of %j, each of them charged",
  (isEnabled, sizes) => {
    const log = isEnabled ? start() : new CommandLog();
    const totals = [];
    const refuse = spyOn(log.auth, "refuse").mockImplementation(
      () => totals.push(budget.total) && null,
    );
    log.run("txn", { failure: many(769, (i) => put(`w${i}`)) }, ALICE);
    expect(refuse.mock.calls.map(([, need]) => need.length)).toEqual(sizes);
    for (const [at, total] of totals.entries()) expect(total - totals[0]).toBeCloseTo(256 * at);
  },
);
