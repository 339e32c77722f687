// Compares the formats with recorded output of etcdctl 3.7.1, and with the output of 3.5 for the
// same answers.
import { expect, test } from "bun:test";
import type { AlarmResponse, Member, StatusResponse } from "../../../api/index.ts";
import type { OutputVersion } from "../../output/index.ts";
import { added } from "../member-commands.ts";
import { newPrinter } from "../new-printer.ts";
import type { Printer } from "./printer.ts";

const MEMBER_ID = 0x8e9e05c52164694dn;
const header = {
  cluster_id: 0xcdf818194e3a8c32n,
  member_id: MEMBER_ID,
  revision: 15,
  raft_term: 2,
  leader_id: MEMBER_ID,
};
const endpoint = "127.0.0.1:2379";

const status: StatusResponse = {
  header,
  version: "3.7.1",
  dbSize: 20480,
  leader: MEMBER_ID,
  raftIndex: 44,
  raftTerm: 2,
  raftAppliedIndex: 44,
  errors: [],
  dbSizeInUse: 16384,
  isLearner: false,
  storageVersion: "3.7.0",
  dbSizeQuota: 2147483648,
  downgradeInfo: { enabled: false, targetVersion: "" },
  expiries: [],
};
const hash = { header, hash: 3968778462, compact_revision: 3, hash_revision: 15 };
const member: Member = {
  ID: MEMBER_ID,
  name: "default",
  peerURLs: ["http://localhost:2380"],
  clientURLs: ["http://localhost:2379"],
  isLearner: false,
};
const members = { header: { ...header, revision: 0 }, members: [member] };

const printer = (format: string, version: OutputVersion = "3.7", hex = false): Printer =>
  newPrinter(format, hex, version);

test("endpoint status has sixteen columns, and 3.5's ten in their places", () => {
  const list = [{ endpoint, status }];
  expect(printer("simple").endpointStatus(list)).toBe(
    "127.0.0.1:2379, 8e9e05c52164694d, 3.7.1, 3.7.0, 20 kB, 16 kB, 20%, 2.1 GB, true, false, 2, 44, 44, , , false\n",
  );
  expect(printer("simple", "3.5").endpointStatus(list)).toBe(
    "127.0.0.1:2379, 8e9e05c52164694d, 3.7.1, 20 kB, true, false, 2, 44, 44, \n",
  );
  const downgrade = { enabled: true, targetVersion: "3.6.0" };
  const going = { ...status, errors: ["etcdserver: no leader"], downgradeInfo: downgrade };
  expect(printer("simple").endpointStatus([{ endpoint, status: going }])).toEndWith(
    ", 44, 44, etcdserver: no leader, 3.6.0, true\n",
  );
  const old = { ...status, storageVersion: "", dbSizeInUse: 20480, dbSizeQuota: 0 };
  expect(printer("simple").endpointStatus([{ endpoint, status: old }])).toContain(
    ", 3.7.1, , 20 kB, 20 kB, 0%, 0 B, true, ",
  );
  expect(printer("table").endpointStatus(list)).toBe(`\
┌────────────────┬──────────────────┬─────────┬─────────────────┬─────────┬────────┬───────────────────────┬────────┬───────────┬────────────┬───────────┬────────────┬────────────────────┬────────┬──────────────────────────┬───────────────────┐
│    ENDPOINT    │        ID        │ VERSION │ STORAGE VERSION │ DB SIZE │ IN USE │ PERCENTAGE NOT IN USE │ QUOTA  │ IS LEADER │ IS LEARNER │ RAFT TERM │ RAFT INDEX │ RAFT APPLIED INDEX │ ERRORS │ DOWNGRADE TARGET VERSION │ DOWNGRADE ENABLED │
├────────────────┼──────────────────┼─────────┼─────────────────┼─────────┼────────┼───────────────────────┼────────┼───────────┼────────────┼───────────┼────────────┼────────────────────┼────────┼──────────────────────────┼───────────────────┤
│ 127.0.0.1:2379 │ 8e9e05c52164694d │   3.7.1 │           3.7.0 │   20 kB │  16 kB │                   20% │ 2.1 GB │      true │      false │         2 │         44 │                 44 │        │                          │             false │
└────────────────┴──────────────────┴─────────┴─────────────────┴─────────┴────────┴───────────────────────┴────────┴───────────┴────────────┴───────────┴────────────┴────────────────────┴────────┴──────────────────────────┴───────────────────┘
`);
});

test("endpoint status as fields and as JSON", () => {
  const list = [{ endpoint, status }];
  expect(printer("fields").endpointStatus(list)).toBe(`\
"ClusterID" : 14841639068965178418
"MemberID" : 10276657743932975437
"Revision" : 15
"RaftTerm" : 2
"Version" : "3.7.1"
"StorageVersion" : "3.7.0"
"DBSize" : 20480
"DBSizeInUse" : 16384
"DBSizeQuota" : 2147483648
"Leader" : 10276657743932975437
"IsLearner" : false
"RaftIndex" : 44
"RaftAppliedIndex" : 44
"Errors" : []
"Endpoint" : "127.0.0.1:2379"
"DowngradeTargetVersion" : ""
"DowngradeEnabled" : false

`);
  expect(printer("json").endpointStatus(list)).toBe(
    '[{"Endpoint":"127.0.0.1:2379","Status":{"header":{"cluster_id":14841639068965178418,' +
      '"member_id":10276657743932975437,"revision":15,"raft_term":2},"version":"3.7.1","dbSize":20480,' +
      '"leader":10276657743932975437,"raftIndex":44,"raftTerm":2,"raftAppliedIndex":44,' +
      '"dbSizeInUse":16384,"storageVersion":"3.7.0","dbSizeQuota":2147483648,"downgradeInfo":{}}}]\n',
  );
});

test("endpoint hashkv names the revision of the hash", () => {
  const list = [{ endpoint, hash }];
  expect(printer("simple").endpointHash(list)).toBe("127.0.0.1:2379, 3968778462, 15\n");
  expect(printer("simple", "3.5").endpointHash(list)).toBe("127.0.0.1:2379, 3968778462\n");
  expect(printer("table").endpointHash(list)).toBe(`\
┌────────────────┬────────────┬───────────────┐
│    ENDPOINT    │    HASH    │ HASH REVISION │
├────────────────┼────────────┼───────────────┤
│ 127.0.0.1:2379 │ 3968778462 │            15 │
└────────────────┴────────────┴───────────────┘
`);
  expect(printer("fields").endpointHash(list)).toEndWith(
    '"Endpoint" : "127.0.0.1:2379"\n"Hash" : 3968778462\n"HashRevision" : 15\n\n',
  );
});

test("members are in a table of lines, and a table without rows is its head", () => {
  expect(printer("table").memberList(members)).toBe(`\
┌──────────────────┬─────────┬─────────┬───────────────────────┬───────────────────────┬────────────┐
│        ID        │ STATUS  │  NAME   │      PEER ADDRS       │     CLIENT ADDRS      │ IS LEARNER │
├──────────────────┼─────────┼─────────┼───────────────────────┼───────────────────────┼────────────┤
│ 8e9e05c52164694d │ started │ default │ http://localhost:2380 │ http://localhost:2379 │      false │
└──────────────────┴─────────┴─────────┴───────────────────────┴───────────────────────┴────────────┘
`);
  expect(printer("table").endpointHash([])).toBe(`\
┌──────────┬──────┬───────────────┐
│ ENDPOINT │ HASH │ HASH REVISION │
└──────────┴──────┴───────────────┘
`);
});

test("ids in hexadecimal", () => {
  const kv = {
    key: Uint8Array.of(97),
    create_revision: 2,
    mod_revision: 2,
    version: 1,
    value: Uint8Array.of(49),
    lease: 0x1234n,
  };
  const range = { header, kvs: [kv], more: false, count: 1 };
  const ids = (text: unknown) => String(text).match(/^"(?:ClusterID|MemberID|Lease)" : .*$/gm);
  expect(ids(printer("fields", "3.7", true).range(range, false))).toEqual([
    '"ClusterID" : cdf818194e3a8c32',
    '"MemberID" : 8e9e05c52164694d',
    '"Lease" : 0000000000001234',
  ]);
  expect(ids(printer("fields", "3.5", true).range(range, false))).toContain('"Lease" : 4660');
  const hex =
    '{"header":{"cluster_id":"cdf818194e3a8c32","member_id":"8e9e05c52164694d","raft_term":2},' +
    '"members":[{"ID":"8e9e05c52164694d","name":"default","peerURLs":["http://localhost:2380"],';
  expect(printer("json", "3.7", true).memberList(members)).toBe(
    `${hex}"clientURLs":["http://localhost:2379"]}]}\n`,
  );
  expect(printer("json", "3.5", true).memberList(members)).toBe(
    `${hex}"clientURLS":["http://localhost:2379"]}]}\n`,
  );
  expect(
    printer("json", "3.7", true).result({
      type: "MemberRemoveResponse",
      response: members,
      text: "",
      fields: null,
    }),
  ).toStartWith('{"header":{"cluster_id":"cdf818194e3a8c32"');
});

test("smaller texts", () => {
  const learner = { ...members, member: { ...member, isLearner: true } };
  expect(printer("simple").result(added(learner, "3.7"))).toBe(
    "Member 8e9e05c52164694d added as learner to cluster cdf818194e3a8c32\n",
  );
  expect(added(learner, "3.5").text).not.toContain("learner");
  const alarms: AlarmResponse = { header, alarms: [{ memberID: MEMBER_ID, alarm: 1 }] };
  const text = "memberID:10276657743932975437 alarm:NOSPACE";
  expect(printer("simple").alarms(alarms)).toBe(`${text}\n`);
  expect(printer("simple", "3.5").alarms(alarms)).toBe(`${text} \n`);
  expect(printer("fields").alarms({ alarms: [] })).toBe(
    '"ClusterID" : 0\n"MemberID" : 0\n"RaftTerm" : 0\n',
  );
  expect(printer("fields").memberList({ ...members, members: [] })).not.toContain("Revision");
  const watched = { header, watch_id: 0, created: false, canceled: false, compact_revision: 0 };
  const watch = { ...watched, cancel_reason: "", fragment: false, events: [] };
  expect(printer("json").watch(watch)).toEndWith('"Created":false,"CancelReason":""}\n');
  expect(printer("json", "3.5").watch(watch)).toEndWith('"Created":false}\n');
});
