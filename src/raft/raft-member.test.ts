import { expect, test } from "bun:test";
import { utf8 } from "../base/bytes.ts";
import { changed, isMember, NO_MEMBERS } from "./conf-change.ts";
import { ENTRY_MEMBERSHIP } from "./entry.ts";
import { MemoryLog } from "./log-storage.ts";
import { TestCluster } from "./testing/test-cluster.ts";
import { configurationOf, entriesOf, TestMember } from "./testing/test-member.ts";
import {
  accepted,
  append,
  heartbeat,
  heartbeatResponse,
  ofKind,
  rejected,
  vote,
} from "./testing/test-messages.ts";

const REPORTS = [
  "reportUnreachable",
  "reportConnected",
  "reportSnapshotIndex",
  "reportRepair",
  "reportSnapshot",
];

test.each([
  ["a follower", 2, 3n],
  ["a leader, about an unknown member,", 1, 9n],
])("reports to %s change nothing", (_, id, subject) => {
  const cluster = TestCluster.of(3);
  cluster.elect(1);
  const { raft, status } = cluster.at(id);
  for (const report of REPORTS) raft[report](subject, 1);
  expect([raft.takeReady(), raft.status(), raft.matchOf(subject)]).toEqual([null, status, -1]);
});

test("what only a leader knows has neutral values on a follower", () => {
  const cluster = TestCluster.of(3, { terms: [1] });
  const leader = cluster.elect(1);
  leader.propose("abc");
  leader.raft.transferLeadership(3n);
  const view = ({ raft, status }) => [
    raft.termStartIndex,
    raft.uncommittedBytes,
    raft.transferTarget,
    status.transferTarget,
    raft.matchOf(3n),
    raft.neededAfter(),
  ];
  expect(view(leader)).toEqual([2, 3, 3n, 3n, 2, 2]);
  expect(view(cluster.at(2))).toEqual([0, 0, 0n, 0n, -1, Infinity]);
  const { raft } = cluster.at(2);
  expect([
    raft.tellCommits(9),
    raft.tellAcknowledgedCommits(),
    raft.readableIndex(),
    raft.lastTerm,
  ]).toEqual([false, false, -1, 2]);
  expect(leader.status.progress[0]).toMatchObject({ state: "replicate", match: 2, next: 3 });
  expect(leader.raft.campaign()).toBe("already-leader");
});

test.each([
  { id: 0 },
  { heartbeatTicks: 0 },
  { heartbeatTicks: 10 },
  { readMode: "lease", checkQuorum: false },
  { clockDriftMax: -1 },
  { waitingReadsMax: 0 },
  { voters: [0, 1] },
  { learners: [3] },
])("a member cannot be created with %j", (options) => {
  expect(() => new TestMember({ id: 1, ...options })).toThrow(
    expect.objectContaining({ name: "AssertionError" }),
  );
});

test.each([
  [
    "ForkedHistory",
    "member 2 has acknowledged entries up to 2, but the leader's log ends at 1",
    accepted({ from: 2, term: 1, index: 2 }),
  ],
  [
    "ForkedHistory",
    "the leader's entry 1 conflicts with this log, which is committed up to 1",
    append({ from: 2, term: 2, previous: [1, 2] }),
  ],
  [
    "LostLog",
    "commit 2 is beyond the last index 1: was the log lost or truncated?",
    heartbeat({ from: 2, term: 2, commit: 2 }),
  ],
])("a member fails with %s if %s", (name, message, received) => {
  expect(() => TestCluster.of(3).elect(1).raft.step(received)).toThrow(
    expect.objectContaining({ name, message }),
  );
});

test.each([8, 9, 17])("%d voters commit with exactly a majority", (count) => {
  const leader = TestCluster.of(count).elect(1);
  leader.propose("a");
  leader.settle();
  for (let copies = 2; copies <= count; copies++) {
    leader.raft.step(accepted({ from: count + 2 - copies, term: 1, index: 2 }));
    expect(leader.raft.commit).toBe(copies > count / 2 ? 2 : 1);
  }
});

test("heartbeats keep their interval, and without check-quorum nobody needs to respond", () => {
  const leader = TestCluster.of(2, { heartbeatTicks: 3, checkQuorum: false }).elect(1);
  leader.tick(30);
  expect([leader.settle().length, leader.raft.role]).toEqual([10, "leader"]);
});

test("a suspension of the process does not count against the disk", () => {
  const leader = TestCluster.of(3).elect(1);
  leader.isDiskSlow = true;
  leader.propose("a");
  leader.settle();
  leader.tick(2);
  leader.raft.missTicks(50);
  expect(leader.status.persistingTicks).toBe(2);
});

test.each([
  ["a new term", heartbeat({ from: 2, term: 2 }), { mustSync: true }],
  [
    "a vote",
    vote({ from: 2, term: 1, lastIndex: 1, lastTerm: 1 }),
    { mustSync: true, hardState: { vote: 2n } },
  ],
  [
    "a commit",
    heartbeat({ from: 2, term: 1, commit: 1 }),
    { mustSync: false, hardState: { commit: 1 } },
  ],
  [
    "known entries",
    append({ from: 2, term: 1, entries: entriesOf([1]) }),
    { mustSync: false, hardState: null, messages: [{ index: 1 }] },
  ],
])("the Ready after %s says whether it must be synced", (_, message, expected) => {
  const { raft } = new TestMember({ id: 1, terms: [1] });
  raft.step(message);
  expect(raft.takeReady()).toMatchObject(expected);
});

test("acknowledgments wait for earlier writes, and are merged only within a turn and a term", () => {
  const member = new TestMember({ id: 1 });
  member.isDiskSlow = true;
  const turns = [
    [
      [1, 1],
      [1, 3],
      [1, 2],
      [2, 2],
    ],
    [[2, 1]],
    [[2, 3]],
  ];
  for (const turn of turns) {
    for (const [term, count] of turn)
      member.raft.step(append({ from: 2, term, entries: entriesOf(Array(count).fill(1)) }));
    expect(member.settle()).toEqual([]);
  }
  member.sync();
  expect(member.settle().map(({ term, index }) => [term, index])).toEqual([
    [1, 3],
    [2, 2],
    [2, 1],
    [2, 3],
  ]);
});

test.each([
  [0, []],
  [1, ["add-learner 4"]],
])(
  "after a start with commit index %d, a stored membership change is applied only if that covers it",
  (commit, applied) => {
    const storage = new MemoryLog();
    storage.append([{ term: 1, index: 1, kind: ENTRY_MEMBERSHIP, data: utf8("add-learner 4") }]);
    const member = new TestMember({ id: 1, storage, hardState: { term: 1, vote: 0n, commit } });
    member.isDiskSlow = true;
    member.raft.step(heartbeat({ from: 2, term: 1, commit: 1 }));
    expect(member.raft.campaign()).toBe("membership-change-pending");
    member.settle();
    expect(member.texts()).toEqual(applied);
    member.sync();
    member.settle();
    expect(isMember(member.raft.configuration, 4n)).toBe(true);
  },
);

test("the first member of a cluster may be a learner", () => {
  expect(changed(NO_MEMBERS, { kind: "add-learner", member: 4n })).toEqual(
    configurationOf([], [4]),
  );
});

test.each([
  ["older than its log", 1, 2, 0],
  ["part of its log", 3, 3, 0],
  ["beyond its log", 9, 9, 9],
])(
  "a follower acknowledges only what is committed after a snapshot that is %s",
  (_, index, acknowledged, pending) => {
    const member = new TestMember({
      id: 1,
      terms: [1, 1, 1, 1],
      hardState: { term: 1, vote: 0n, commit: 2 },
    });
    member.settle();
    const snapshot = { ...member.compact(), index };
    member.raft.step({ kind: "snapshot", from: 2n, to: 1n, term: 1, snapshot });
    expect([member.raft.leader, member.raft.pendingSnapshotIndex]).toEqual([2n, pending]);
    expect(member.settle()).toMatchObject([{ kind: "append-accepted", index: acknowledged }]);
  },
);

test.each([true, false])(
  "entries that a snapshot has replaced do not count as durable (synced before: %p)",
  (isSynced) => {
    const member = new TestMember({ id: 1 });
    member.isDiskSlow = !isSynced;
    member.raft.step(append({ from: 2, term: 1, entries: entriesOf([1, 1, 1, 1]) }));
    member.settle();
    member.raft.step({
      kind: "snapshot",
      from: 3n,
      to: 1n,
      term: 2,
      snapshot: { index: 2, term: 2, configuration: member.raft.configuration },
    });
    member.settle();
    member.sync();
    expect(member.status.persistedIndex).toBe(2);
  },
);

test.each([
  [1, 2, ["append"]],
  [2, 2, ["snapshot"]],
  [2, 1, []],
  [2, 0, []],
])(
  "with base index %d and a snapshot at %d, a follower that lacks entry 2 gets %j",
  (baseIndex, index, kinds) => {
    const cluster = TestCluster.of(3);
    const leader = cluster.elect(1);
    cluster.isolate(3);
    leader.propose("a");
    cluster.settle();
    leader.log.setBaseIndex(baseIndex);
    for (const each of [index, 0])
      leader.log.saveSnapshot({ index: each, term: 1, configuration: NO_MEMBERS });
    leader.raft.reportUnreachable(3n);
    expect(leader.settle().map(({ kind }) => kind)).toEqual(kinds);
  },
);

test("a leader sends nothing while the entries for a follower are being read from disk", () => {
  const cluster = TestCluster.of(3);
  const leader = cluster.elect(1);
  cluster.isolate(3);
  leader.propose("a");
  cluster.settle();
  leader.log.entries = () => [];
  leader.raft.reportUnreachable(3n);
  leader.propose("b");
  expect(leader.settle().map(({ to }) => to)).toEqual([2n]);
});

test("the log is kept for an unreachable follower for one election timeout, also after it has repaired itself", () => {
  const cluster = TestCluster.of(3);
  const leader = cluster.elect(1);
  leader.raft.reportUnreachable(3n);
  leader.raft.reportRepair(3n);
  cluster.tickAll();
  cluster.isolate(3);
  leader.raft.reportUnreachable(3n);
  leader.propose("a");
  expect(
    [10, 1].map((ticks) => {
      cluster.tickAll(ticks);
      return leader.raft.neededAfter();
    }),
  ).toEqual([1, 2]);
});

test("a transfer has a whole election timeout, waits for the whole log, and outlasts other membership changes", () => {
  const leader = TestCluster.of(3).elect(1);
  leader.tick(9);
  leader.proposeChange("add-learner", 4);
  leader.propose("a");
  leader.raft.transferLeadership(3n);
  leader.settle();
  leader.tick(9);
  const ordersAfter = ([from, index]) => {
    leader.raft.step(accepted({ from, term: 1, index }));
    return ofKind(leader.settle(), "timeout-now").length;
  };
  expect(
    [
      [3, 2],
      [3, 3],
      [3, 3],
      [2, 3],
    ].map(ordersAfter),
  ).toEqual([0, 1, 0, 0]);
});

test.each([
  ["a leader", 1, "safe"],
  ["a follower", 2, "safe"],
  ["a follower", 2, "lease"],
])("answered reads of %s (member %d, %s) make room for as many new ones", (_, id, readMode) => {
  const cluster = TestCluster.of(3, { waitingReadsMax: 2, readMode });
  const leader = cluster.elect(1);
  cluster.tickAll();
  for (const member of [cluster.at(id), cluster.at(id), leader]) {
    expect([1, 2, 3].map((context) => member.raft.readIndex(context))).toEqual([
      null,
      null,
      "too-many-reads",
    ]);
    cluster.settle();
    expect(member.reads.splice(0)).toEqual([{ index: 1, contexts: [1, 2] }]);
  }
});

test("at most 64 rounds of reads cause heartbeats before one is confirmed", () => {
  const leader = TestCluster.of(2).elect(1);
  const sent = Array.from({ length: 66 }, (_, context) => {
    leader.raft.readIndex(context);
    return leader.settle();
  });
  expect(sent.flat().length).toBe(64);
});

test("a lone leader reads only from its first commit on", () => {
  const member = new TestMember({ id: 1, voters: [1], terms: [1, 1] });
  member.isDiskSlow = true;
  member.raft.campaign();
  const indexes = [0, 1].map(() => {
    member.settle();
    member.sync();
    return member.raft.readableIndex();
  });
  expect(indexes).toEqual([-1, 3]);
});

test("a stale rejection causes no append", () => {
  const leader = TestCluster.of(3).elect(1);
  leader.raft.step(rejected({ from: 2, term: 1, index: 1, hint: [0, 0] }));
  expect(leader.settle()).toEqual([]);
});

test("a leader that has removed itself and stays counts only the others", () => {
  const cluster = TestCluster.of(3, { stepDownOnRemoval: false, readMode: "lease" });
  const leader = cluster.elect(1);
  leader.proposeChange("remove", 1);
  cluster.tickAll(2);
  leader.raft.persisted(0);
  expect([leader.raft.role, leader.raft.readableIndex()]).toEqual(["leader", 2]);
});

test("a leader has no lease before a heartbeat is answered, however early it was elected", () => {
  const member = new TestMember({ id: 1, voters: [1], readMode: "lease" });
  member.raft.campaign();
  member.settle();
  member.proposeChange("add-voter", 2);
  member.settle();
  expect([member.raft.commit, member.raft.readableIndex()]).toEqual([2, -1]);
});

test("a commit index is handed out even if nothing can be applied yet", () => {
  const { raft } = new TestMember({ id: 1 });
  raft.step(append({ from: 2, term: 1, entries: entriesOf([1]) }));
  raft.takeReady();
  raft.step(heartbeat({ from: 2, term: 1, commit: 1, tick: 0 }));
  expect(raft.takeReady()).toMatchObject({ hardState: { commit: 1 }, committed: [], messages: [] });
});

test.each([2, 8, 9, 17])("a leader of %d voters commits with exactly a majority", (count) => {
  const leader = TestCluster.of(count).elect(1);
  const index = leader.propose("a");
  leader.settle();
  for (let copies = 1; copies <= count; copies++) {
    if (copies > 1) leader.raft.step(accepted({ from: count + 2 - copies, term: 1, index }));
    expect(leader.raft.commit === index).toBe(2 * copies > count);
  }
});

test("a Ready does not change after it was taken", () => {
  const { raft } = new TestMember({ id: 1, terms: [1] });
  raft.step(heartbeat({ from: 2, term: 1, commit: 1, tick: 0 }));
  const ready = raft.takeReady();
  raft.readIndex(1);
  const [{ id }] = raft.takeReady().messages;
  raft.step({ kind: "read-index-response", from: 2n, to: 1n, term: 1, id, index: 1 });
  raft.readIndex(2);
  raft.forgetLeader();
  expect(ready).toMatchObject({ messages: [], reads: [], abortedReads: [] });
  expect(raft.takeReady()).toMatchObject({ reads: [{ contexts: [1] }], abortedReads: [2] });
});

test("a late response to an earlier heartbeat does not take back the confirmation of a read", () => {
  const leader = TestCluster.of(5).elect(1);
  leader.raft.readIndex(7);
  leader.settle();
  for (const [from, readRound] of [
    [2, 1],
    [2, 0],
    [3, 1],
  ])
    leader.raft.step(heartbeatResponse({ from, term: 1, readRound }));
  leader.settle();
  expect(leader.reads).toEqual([{ index: 1, contexts: [7] }]);
});

test("a rejection whose hint has no term is taken at its index", () => {
  const cluster = TestCluster.of(3, { terms: [1, 1, 1] });
  cluster.isolate(3);
  const leader = cluster.elect(1);
  leader.raft.step(rejected({ from: 3, term: 2, index: 3, hint: [2, 0] }));
  expect(leader.settle()).toMatchObject([{ kind: "append", to: 3n, previousIndex: 2 }]);
});

test("a transfer to a member that already has all entries in flight sends nothing more", () => {
  const leader = TestCluster.of(3).elect(1);
  leader.propose("a");
  leader.settle();
  expect([leader.raft.transferLeadership(2n), leader.settle()]).toEqual([null, []]);
});

test("a snapshot must be synced even if the term stays the same", () => {
  const { raft } = new TestMember({ id: 1, terms: [1] });
  const snapshot = { index: 9, term: 1, configuration: raft.configuration };
  raft.step({ kind: "snapshot", from: 2n, to: 1n, term: 1, snapshot });
  expect(raft.takeReady()).toMatchObject({ snapshot, mustSync: true, messages: [] });
});

test("the status of a follower has sorted members and no progress", () => {
  const { status } = new TestMember({ id: 1, voters: [10, 1, 2], learners: [30, 4] });
  expect([status.configuration, status.progress]).toEqual([
    configurationOf([1, 2, 10], [4, 30]),
    [],
  ]);
});

test("of an append that overlaps the log, only the new entries are written", () => {
  const { raft } = new TestMember({ id: 1, terms: [1, 1] });
  const entries = entriesOf([1, 1, 1]);
  raft.step(append({ from: 2, term: 1, entries }));
  expect(raft.takeReady().entries).toEqual(entries.slice(2));
});

test("a snapshot that ends at a conflicting, committed entry is not installed", () => {
  const member = new TestMember({ id: 1, terms: [1], hardState: { term: 2, vote: 0n, commit: 1 } });
  const snapshot = { index: 1, term: 2, configuration: member.raft.configuration };
  member.raft.step({ kind: "snapshot", from: 2n, to: 1n, term: 2, snapshot });
  expect([member.settle(), member.terms()]).toMatchObject([
    [{ kind: "append-accepted", index: 1 }],
    [1],
  ]);
});

test("after a rejection, the leader probes again even while the entries are being read from disk", () => {
  const cluster = TestCluster.of(3, { terms: [1, 1, 1] });
  cluster.isolate(3);
  const leader = cluster.elect(1);
  leader.log.entries = () => [];
  leader.raft.step(rejected({ from: 3, term: 2, index: 3, hint: [1, 1] }));
  expect(leader.settle()).toMatchObject([{ kind: "append", previousIndex: 1, entries: [] }]);
});
