import { expect, mock, test } from "bun:test";
import {
  errAuthNotEnabled,
  errAuthOldRevision,
  errCompacted,
  errFutureRev,
  errKeyNotFound,
} from "../../api/index.ts";
import { utf8 } from "../../base/bytes.ts";
import { withBudget } from "../../io/testing/with-budget.ts";
import { MEMBER_ITSELF } from "../auth/index.ts";
import { CommandKind, settingCommandKind } from "./command.ts";
import { encodeCommand } from "./command-codec.ts";
import { commandText } from "./command-text.ts";
import { encodeMembershipEntry } from "./membership-entry.ts";
import { openReplicatedState } from "./replicated-state.ts";
import { CommandLog } from "./testing/command-log.ts";
import { keys, many, put, remove } from "./testing/operations.ts";

test("settings of the cluster are stored", () => {
  const log = new CommandLog();
  const names = ["clusterSizeSet", "compactWhenFullSet", "settingSet"];
  for (const name of names) expect(log.run(name, { name, value: "3" })).toEqual({});
  log.run("clusterVersionSet", { ver: "3.6.0" });
  log.run("downgradeInfoSet", { enabled: true, ver: "3.5.0" });
  log.run("prefixQuotaSet", { prefix: utf8("p"), limit_bytes: 5 });
  log.txn([put("a")]);
  log.run("raiseRevision", { revision: 100 });
  log.settle();
  log.open();
  const { membership, store } = log;
  expect([...membership.settings.values().keys()]).toEqual(names);
  expect([membership.clusterVersion(), membership.downgradeTarget()]).toEqual(["3.6.0", "3.5.0"]);
  expect(membership.prefixQuotas.list()).toMatchObject([{ limit_bytes: 5 }]);
  expect([store.revision(), store.compactRevision()]).toEqual([102, 102]);
  log.run("downgradeInfoSet", { enabled: false, ver: "3.5.0" });
  expect(membership.downgradeTarget()).toBe("");
  expect(["compact-when-full", "other"].map(settingCommandKind)).toEqual([
    CommandKind.compactWhenFullSet,
    CommandKind.settingSet,
  ]);
});

test.each([0, 4])(
  "a new member is reported to the caller with ID %i, if any, and publishes its attributes",
  (requestId) => {
    const [log, sink] = [new CommandLog(), mock()];
    const member = { id: 7n, peerUrls: ["p"], name: "", clientUrls: [], isLearner: false };
    const data = encodeMembershipEntry({
      change: "add-voter",
      member,
      learnersMax: 0,
      origin: 3,
      requestId,
    });
    log.machine.apply({ term: 1, index: 1, kind: 1, data }, sink, () => {});
    expect(sink.mock.calls).toEqual(requestId === 0 ? [] : [[4, 0, { members: [member] }, 3]]);
    log.run("memberAttributesSet", {
      member_ID: 7n,
      member_attributes: { name: "n", client_urls: ["c"] },
    });
    expect(log.membership.member(7n)).toMatchObject({ name: "n", clientUrls: ["c"] });
    log.run("memberAttributesSet", { member_ID: 7n });
    expect(log.membership.member(7n)).toMatchObject(member);
  },
);

test("the response to an alarm command lists the alarms that it concerns", () => {
  const log = new CommandLog();
  const one = { alarms: [{ memberID: 1n, alarm: 1 }] };
  expect([log.alarm("NONE"), log.alarm("NOSPACE", "DEACTIVATE")]).toEqual([
    { alarms: [] },
    { alarms: [] },
  ]);
  expect(
    ["ACTIVATE", "GET", "DEACTIVATE", "GET"].map((action) => log.alarm("NOSPACE", action)),
  ).toEqual([one, one, one, { alarms: [] }]);
});

test("a compaction and a put report their errors, and leave the store usable", () => {
  const log = new CommandLog();
  expect(log.run("put", { ...keys("a"), ignore_value: true })).toBe(errKeyNotFound);
  log.txn([put("a")]);
  expect([3, 2, 2].map((revision) => log.run("compaction", { revision }))).toEqual([
    errFutureRev,
    { header: { revision: 2 } },
    errCompacted,
  ]);
});

test("a token names its entry, and is refused if the users have changed since the password was checked", () => {
  const [log, onToken] = [new CommandLog(), mock()];
  const login = (options) =>
    log.run("authenticate", { name: "alice", simple_token: "abc" }, options);
  expect(login({})).toBe(errAuthNotEnabled);
  log.withUsers();
  log.machine = openReplicatedState(log.database, { leases: {}, onToken }).stateMachine;
  expect(login({ authRevision: log.auth.revision() - 1 })).toBe(errAuthOldRevision);
  expect(login({})).toEqual({ header: { revision: 1 }, token: "abc.3" });
  login({ origin: 0, authRevision: MEMBER_ITSELF.authRevision });
  expect(onToken.mock.calls).toEqual([
    ["alice", "abc.3"],
    ["alice", "abc.3"],
  ]);
});

test("the counters and the index of the last write follow what clients have changed", () => {
  const log = new CommandLog();
  const value = utf8("value");
  log.run("put", { key: utf8("k".repeat(300)), value });
  log.run("txn", { compare: [{ ...keys("a"), version: 0 }], success: [put("ab", { value })] });
  log.txn([put("b", { value, ttl_ms: 5 }), remove("ab"), remove("k", "l")], { startMs: 1000 });
  log.run("deleteRange", keys("none"));
  log.run("deadlineUpdate", { now_ms: 2000 });
  expect(log.run("put", keys("c"), { requestId: 0 })).toBeNull();
  expect(log.machine.lastWriteIndex).toBe(3);
  expect(log.machine.counters).toMatchObject({
    puts: 4,
    putBytes: 319,
    deletes: 3,
    txns: 2,
    leasesGranted: 1,
    leasesRevoked: 1,
    deadlinesPassed: 0,
  });
});

test("an unfinished entry is dropped if a snapshot overtakes it", () => {
  const log = new CommandLog();
  expect(withBudget(0, () => log.steps("txn", { success: [put("a")] }).next().done)).toBe(false);
  log.database.setApplied(5, 1);
  log.txn([put("b"), put("c")]);
  expect([log.store.keyCount(), log.machine.appliedIndex()]).toEqual([2, 6]);
});

test.each([
  [2 ** 20 - 1, 16_383, false],
  [2 ** 20, 0, true],
  [0, 16_384, true],
])("an entry that holds %i bytes in %i writes is spilled: %p", (bytes, writes, isSpilled) => {
  const log = new CommandLog();
  const spills = { spillNow: mock(), spill: mock() };
  Object.assign(log.database, spills, { heldBytes: () => bytes, heldWrites: () => writes });
  log.machine.applyNow(log.entryOf("txn", { success: many(300, (i) => put(`${i}`)) }));
  withBudget(50, () => log.steps("deleteRange", keys("0", "\0")).next());
  log.machine.finishEntry();
  for (const spill of Object.values(spills)) expect(spill.mock.calls.length > 0).toBe(isSpilled);
  expect(log.machine.appliedIndex()).toBe(isSpilled ? 1 : 2);
});

test("a restart within the process takes over the keys and their leases without reading them", () => {
  const log = new CommandLog();
  log.txn([put("a", { ttl_ms: 5, lease: 4n })], { startMs: 1000 });
  log.database.scanRows = null;
  const { lessor, store } = openReplicatedState(log.database, { leases: {}, earlier: log });
  expect([lessor.leaseOf(utf8("a")), store.keyCount()]).toEqual([4n, 1]);
});

test("commands are formatted like etcd's log", () => {
  const log = new CommandLog();
  const commands = [
    log.entryOf("deleteRange", keys("k"), { user: "alice", authRevision: 4 }).data,
    log.entryOf("clusterVersionSet", {}).data,
    encodeCommand(99, 1, 1, "", 0, utf8("")),
    utf8("?"),
  ];
  expect(commands.map(commandText)).toEqual([
    'header:{ID:1 username:"alice" auth_revision:4} delete_range:{key:"k"}',
    "header:{ID:1} cluster_version_set:{}",
    "header:{ID:1} :{}",
    "",
  ]);
});

test("the writes of a new leader have no time until it marks one", () => {
  const log = new CommandLog();
  log.run("leaseCheckpoint", { second: 100 });
  log.apply({ term: 1, index: 2, kind: 0, data: utf8("") });
  log.txn([put("a")]);
  expect(log.times.secondOf(2)).toBe(0);
});

test.each([
  ["deleteRange", keys("a", "z")],
  ["authRoleDelete", { role: "alice" }],
])(
  "the database does not commit in the middle of %s, and a stop finishes it after a spill",
  (name, request) => {
    const log = new CommandLog();
    log.txn([put("a"), put("b")]);
    withBudget(0, () => log.withUsers().steps(name, request, { user: "root" }).next());
    expect(log.database.areCommitsHeld()).toBe(true);
    log.database.heldBytes = mock(() => 0).mockReturnValueOnce(2 ** 20);
    log.machine.finishEntry();
    expect([log.database.areCommitsHeld(), log.machine.appliedIndex()]).toEqual([false, 2]);
  },
);

test("under alarms too, a command of a newer release is reported as such", () => {
  const log = new CommandLog();
  for (const type of ["NOSPACE", "CORRUPT"]) log.alarm(type);
  const data = encodeCommand(99, 1, 1, "", 0, utf8(""));
  expect(() => log.apply({ term: 1, index: 3, kind: 0, data })).toThrow("unknown kind 99");
});
