// Compares ids with leading zeros with the real etcdctl, in every command and format that prints
// ids.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { needs } from "../../../test/support/marks.ts";
import { type FakeCall, FakeMember } from "../../client/testing/fake-member.ts";
import { runOurs, runReference } from "./testing/reference-program.ts";

const MEMBER = 0x12n;
const OTHER = 0x3400000000n;
const header = { cluster_id: 0xabcn, member_id: MEMBER, revision: 7, raft_term: 2 };
const member = {
  ID: MEMBER,
  name: "m1",
  peerURLs: ["http://127.0.0.1:2380"],
  clientURLs: ["http://127.0.0.1:2379"],
  isLearner: false,
};
const kv = { key: Buffer.from("a"), value: Buffer.from("b"), lease: 0x56n, version: 1 };
const ANSWERS: Readonly<Record<string, object>> = {
  Range: { header, kvs: [kv], count: 1 },
  Put: { header, prev_kv: kv },
  LeaseGrant: { header, ID: 0x56n, TTL: 10 },
  LeaseRevoke: { header },
  LeaseTimeToLive: { header, ID: 0x56n, TTL: 9, grantedTTL: 10, keys: [kv.key] },
  LeaseLeases: { header, leases: [{ ID: 0x56n }, { ID: 0n }] },
  LeaseKeepAlive: { header, ID: 0x56n, TTL: 10 },
  // Members answer this request without a revision.
  MemberList: {
    header: { ...header, revision: 0 },
    members: [member, { ...member, ID: OTHER, name: "" }],
  },
  MemberAdd: { header, member, members: [member] },
  MemberRemove: { header, members: [member] },
  MemberUpdate: { header, members: [member] },
  MemberPromote: { header, members: [member] },
  Alarm: { header, alarms: [{ memberID: MEMBER, alarm: 1 }] },
  Status: { header, version: "3.5.0", leader: MEMBER, raftTerm: 2, dbSize: 20480 },
  HashKV: { header, hash: 5, compact_revision: 1 },
  MoveLeader: { header },
};

const COMMANDS: readonly (readonly string[])[] = [
  ["get", "a"],
  ["put", "a", "b", "--prev-kv"],
  ["lease", "grant", "10"],
  ["lease", "revoke", "56"],
  ["lease", "timetolive", "56", "--keys"],
  ["lease", "list"],
  ["lease", "keep-alive", "56", "--once"],
  ["member", "list"],
  ["member", "add", "m1", "--peer-urls=http://127.0.0.1:2380"],
  ["member", "remove", "12"],
  ["member", "update", "12", "--peer-urls=http://127.0.0.1:2380"],
  ["member", "promote", "12"],
  ["alarm", "list"],
  ["alarm", "disarm"],
  ["endpoint", "status"],
  ["endpoint", "hashkv"],
  ["move-leader", "3400000000"],
  ["move-leader", "0012"],
];
const FORMATS = ["simple", "json", "fields", "table"];
/** The real etcdctl crashes in this case. */
const PANICS = "alarm disarm fields";

needs("etcd").describe("ids that begin with zeros", () => {
  let fake: FakeMember;
  beforeAll(async () => {
    fake = await FakeMember.start((name: string, _request: unknown, call: FakeCall) =>
      call.answer(ANSWERS[name] ?? { header }),
    );
  });
  afterAll(() => fake.stop());

  for (const command of COMMANDS) {
    test(command.join(" "), async () => {
      const formats = FORMATS.filter((format) => `${command.join(" ")} ${format}` !== PANICS);
      const invocations = [
        ...formats.map((format) => [...command, "-w", format]),
        [...command, "-w", "json", "--hex"],
      ];
      for (const args of invocations) {
        const [ours, real] = await Promise.all([
          runOurs({ args }, fake.endpoint),
          runReference({ args }, fake.endpoint),
        ]);
        expect({ args, ...ours }).toEqual({ args, ...real });
      }
    });
  }
});
