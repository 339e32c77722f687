// Entries of etcd's log have the effect that they had in etcd, also where cairn decides otherwise about
// its own. What each version of etcd did was read in its sources and seen with real members.
import { expect, spyOn, test } from "bun:test";
import {
  AlarmRequestAlarmAction,
  AlarmType,
  EtcdError,
  encodeAlarmRequest,
  encodeAuthRoleGrantPermissionRequest,
  encodeDeleteRangeRequest,
  encodeLeaseGrantRequest,
  encodeLeaseRevokeRequest,
  encodePutRequest,
  encodeTxnRequest,
  PermissionType,
  ProtoWriter,
  type RequestOpInit,
} from "../../api/index.ts";
import { utf8 } from "../../base/bytes.ts";
import { FaultDisk } from "../../io/testing/fault-disk.ts";
import { CommandKind } from "./command.ts";
import { encodeCommand } from "./command-codec.ts";
import { etcdVersionNumber } from "./etcd-judge.ts";
import { CommandLog } from "./testing/command-log.ts";
import { MachineFixture } from "./testing/machine-fixture.ts";
import { keys, many, nested, put, range, remove } from "./testing/operations.ts";

const ALICE = "alice";
const { ACTIVATE, DEACTIVATE } = AlarmRequestAlarmAction;
const { CORRUPT, NOSPACE } = AlarmType;

/** A log of one version of etcd, where alice may read and write the keys from /a to /b. */
class EtcdLog {
  readonly fixture: MachineFixture;
  readonly #version: number;
  readonly #origin: number;
  #index = 0;

  /** Entries with an origin are cairn's own. */
  constructor(version: number, origin = 0, previousEtcdVersion = 0) {
    this.fixture = new MachineFixture(new FaultDisk(), previousEtcdVersion);
    this.#version = version;
    this.#origin = origin;
    const { auth } = this.fixture;
    for (const name of ["root", ALICE]) auth.addUser(name, new Uint8Array(1), false);
    auth.addRole("app");
    const range = { key: utf8("/a"), range_end: utf8("/b") };
    auth.grantPermission("app", { permType: PermissionType.READWRITE, ...range });
    auth.grantRole(ALICE, "app");
    auth.grantRole("root", "root");
    expect(auth.enable()).toBeNull();
  }

  apply<Request>(
    kind: number,
    encode: (writer: ProtoWriter, request: Request) => void,
    request: Request,
    userName = "root",
    authRevision = this.fixture.auth.revision(),
  ): void {
    const writer = new ProtoWriter(256);
    encode(writer, request);
    const bytes = writer.finish();
    const data = encodeCommand(kind, this.#origin, this.#version, userName, authRevision, bytes);
    this.fixture.apply({ term: 1, index: ++this.#index, kind: 0, data });
  }

  put(key: string, userName?: string): boolean {
    const before = this.fixture.store.revision();
    this.apply(CommandKind.put, encodePutRequest, { key: utf8(key) }, userName);
    return this.fixture.store.revision() > before;
  }

  delete(key: string, userName?: string): boolean {
    const before = this.fixture.store.revision();
    this.apply(CommandKind.deleteRange, encodeDeleteRangeRequest, { key: utf8(key) }, userName);
    return this.fixture.store.revision() > before;
  }

  txn(success: readonly RequestOpInit[], userName?: string): boolean {
    const before = this.fixture.store.revision();
    this.apply(CommandKind.txn, encodeTxnRequest, { success }, userName);
    return this.fixture.store.revision() > before;
  }

  alarm(action: number, alarm: number): void {
    this.apply(CommandKind.alarm, encodeAlarmRequest, { action, alarm, memberID: 1n });
  }
}

test("a permission that etcd keeps beside a newer one still counts", () => {
  const grant = (log: EtcdLog, permType: number, end: string): void => {
    const perm = { permType, key: utf8("/x"), range_end: utf8(end) };
    const request = { name: "app", perm };
    log.apply(CommandKind.authRoleGrantPermission, encodeAuthRoleGrantPermissionRequest, request);
  };
  const outcome = (log: EtcdLog): boolean => {
    grant(log, PermissionType.READWRITE, "");
    grant(log, PermissionType.READWRITE, "/y");
    grant(log, PermissionType.READ, "/y");
    return log.put("/x1", ALICE);
  };
  expect(outcome(new EtcdLog(3_007_001))).toBe(true);
  expect(outcome(new EtcdLog(0, 1))).toBe(false);
});

test("etcd 3.5 asks no user for permission while an alarm is up, and later versions do", () => {
  for (const [version, isTaken] of [
    [3_005_030, true],
    [3_006_014, false],
  ] as const) {
    const log = new EtcdLog(version);
    for (const key of ["/x", "/y"]) expect(log.put(key)).toBe(true);
    expect(log.delete("/x", ALICE)).toBe(false);
    log.alarm(ACTIVATE, NOSPACE);
    expect([log.put("/a1", ALICE), log.delete("/x", ALICE)]).toEqual([false, isTaken]);
    log.alarm(DEACTIVATE, NOSPACE);
    expect([log.put("/a1", ALICE), log.delete("/y", ALICE)]).toEqual([true, false]);
  }
});

test("in etcd 3.5 the alarm that came last is the only one, until one is taken down", () => {
  for (const [version, isTaken] of [
    [3_005_016, true],
    [3_007_001, false],
  ] as const) {
    const log = new EtcdLog(version);
    for (const key of ["/x", "/y"]) expect(log.put(key)).toBe(true);
    log.alarm(ACTIVATE, CORRUPT);
    expect(log.delete("/x")).toBe(false);
    log.alarm(ACTIVATE, NOSPACE);
    expect([log.put("/z"), log.delete("/x")]).toEqual([false, isTaken]);
    log.alarm(DEACTIVATE, NOSPACE);
    expect(log.put("/z")).toBe(isTaken);
    // The other way round both hold.
    log.alarm(DEACTIVATE, CORRUPT);
    log.alarm(ACTIVATE, NOSPACE);
    log.alarm(ACTIVATE, CORRUPT);
    expect([log.put("/z"), log.delete("/y")]).toEqual([false, false]);
  }
});

test("any user may revoke a lease without keys", () => {
  for (const [origin, left] of [
    [0, [2n]],
    [1, [1n, 2n]],
  ] as const) {
    const log = new EtcdLog(0, origin);
    const { lessor } = log.fixture;
    for (const ID of [1n, 2n]) {
      log.apply(CommandKind.leaseGrant, encodeLeaseGrantRequest, { ID, TTL: 60 });
    }
    log.apply(CommandKind.put, encodePutRequest, { key: utf8("/a"), lease: 2n });
    for (const [userName, revision] of [
      ["", 0],
      [ALICE, 1],
      ["stranger", 9],
    ] as const) {
      for (const ID of [1n, 2n]) {
        const revoke = { ID };
        log.apply(CommandKind.leaseRevoke, encodeLeaseRevokeRequest, revoke, userName, revision);
      }
    }
    expect([1n, 2n].filter((id) => lessor.has(id))).toEqual([...left]);
  }
});

test("each version of etcd looks at those parts of a transaction that it knows to be checked", () => {
  const nested = [{ request_txn: { success: [{ request_put: { key: utf8("/x") } }] } }];
  const leased = [{ request_put: { key: utf8("/a"), lease: 1n } }];
  const outcome = (version: number): boolean[] => {
    const log = new EtcdLog(version);
    log.apply(CommandKind.leaseGrant, encodeLeaseGrantRequest, { ID: 1n, TTL: 60 });
    log.apply(CommandKind.put, encodePutRequest, { key: utf8("/x"), lease: 1n });
    const users = [log.txn(nested, ALICE), log.txn(leased, ALICE)];
    log.alarm(ACTIVATE, NOSPACE);
    return [...users, log.txn(nested)];
  };
  expect(outcome(3_005_016)).toEqual([true, true, true]);
  expect(outcome(3_005_029)).toEqual([false, true, true]);
  expect(outcome(3_005_030)).toEqual([false, false, true]);
  expect(outcome(3_005_031)).toEqual([false, false, false]);
  expect(outcome(3_006_008)).toEqual([true, true, true]);
  expect(outcome(3_006_014)).toEqual([false, false, false]);
  expect(outcome(3_007_000)).toEqual([false, false, true]);
  expect(outcome(3_008_000)).toEqual([false, false, false]);
});

test("a log that was taken over needs the patch version where the versions of etcd decided differently", () => {
  const nested = [{ request_txn: { success: [{ request_put: { key: utf8("/x") } }] } }];
  const takenOver = (clusterVersion: string, previousEtcdVersion: number): EtcdLog => {
    const log = new EtcdLog(0, 0, previousEtcdVersion);
    log.fixture.membership.setClusterVersion(clusterVersion);
    return log;
  };
  const unknown = takenOver("3.6.0", 0);
  expect([unknown.txn(nested), unknown.put("/x", ALICE)]).toEqual([true, false]);
  expect(() => unknown.txn(nested, ALICE)).toThrow("versions of etcd 3.6 accept and others reject");
  expect(takenOver("3.6.0", 3_006_008).txn(nested, ALICE)).toBe(true);
  expect(takenOver("3.6.0", 3_006_014).txn(nested, ALICE)).toBe(false);
  // Entries from before the last upgrade of etcd.
  expect(takenOver("3.5.0", 3_006_008).txn(nested, ALICE)).toBe(false);
});

const VERSIONS = [
  "3.5.27",
  "3.5.28",
  "3.5.30",
  "3.5.31",
  "3.6.0",
  "3.6.9",
  "3.6.10",
  "3.6.11",
  "3.7.0",
  "3.7.1",
];

test.each([
  ["a previous value", null, [put("w", { prev_kv: true })], "++--+++---"],
  ["a nested range", null, [nested([range("w")])], "+---+-----"],
  ["a delete", null, [remove("r")], "----------"],
  ["a large transaction", null, [nested(many(700, () => range("w")))], "+---+-----"],
  ["a delete in a full store", "NOSPACE", [remove("r")], "++++------"],
  ["a put in a full store", "NOSPACE", [remove("b"), put("w")], "----------"],
  ["a nested put in a full store", "NOSPACE", [nested([put("w")])], "+++-+++++-"],
])("the versions of etcd accept %s alike in both branches", (_, alarm, operations, expected) => {
  const log = new CommandLog().withUsers();
  if (alarm !== null) log.alarm(alarm);
  for (const branch of ["success", "failure"]) {
    const request = {
      compare: [{ ...keys("r"), version: Number(branch === "success") }],
      [branch]: operations,
    };
    const replies = VERSIONS.map((version) =>
      log.run("txn", request, { user: ALICE, origin: 0, requestId: etcdVersionNumber(version) }),
    );
    expect(replies.map((reply) => (reply instanceof EtcdError ? "-" : "+")).join("")).toBe(
      expected,
    );
  }
});

test("without the patch version, only a transaction on which versions disagree stops the member", () => {
  const log = new CommandLog().withUsers();
  log.membership.setClusterVersion("3.5.10");
  const options = { user: ALICE, origin: 0, requestId: 0 };
  log.txn([put("r")], options);
  log.run("compaction", { revision: 1 }, options);
  expect([log.store.revision(), log.store.compactRevision()]).toEqual([1, 1]);
  const error = {
    name: "UnknownEtcdVersion",
    message: expect.stringMatching(/etcd 3.5 accept.*--previous-etcd-version/),
  };
  expect(() => log.txn([nested([put("r")])], options)).toThrow(expect.objectContaining(error));
  expect(["10.20.300-rc.1", "v3.5.1", "3.5"].map(etcdVersionNumber)).toEqual([10_020_300, 0, 0]);
});

test.each([
  [3_006_999, "by-start"],
  [3_007_000, "by-start-and-end"],
])("etcd %i orders the permitted ranges %s", (requestId, order) => {
  const log = new CommandLog().withUsers();
  const refuse = spyOn(log.auth, "refuse");
  const options = { user: ALICE, origin: 0, requestId };
  log.run("deleteRange", keys("w", "a"), options);
  log.txn([remove("w", "a")], options);
  expect(refuse.mock.calls.map((call) => call[2])).toEqual([order, order]);
});
