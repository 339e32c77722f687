// A member without memory for further entries stops accepting them, and harms nobody.
import { expect, test } from "bun:test";
import { TestCluster } from "./testing/test-cluster.ts";
import { entriesOf, TestMember } from "./testing/test-member.ts";
import { append, ofKind } from "./testing/test-messages.ts";

function withFullFollower() {
  const cluster = TestCluster.of(3, { messageBytesMax: 1, inflightMessagesMax: 4 });
  const leader = cluster.elect(1);
  const full = cluster.at(3);
  full.raft.setFull(true);
  for (let i = 0; i < 20; i++) {
    leader.propose(`${i}`);
    cluster.settle();
  }
  return { cluster, leader, full };
}

test("a full follower keeps its leader and costs it one window of entries", () => {
  const { cluster, leader, full } = withFullFollower();
  cluster.tickAll(50);
  expect(full.status).toMatchObject({ lastIndex: 1, leader: 1n, term: 1 });
  expect(leader.status.commit).toBe(21);
  const appends = ofKind(cluster.trace, "append").filter(({ to }) => to === 3n);
  expect(appends.flatMap(({ entries }) => entries).length).toBe(1 + 4);
});

test("a follower that has room again catches up without waiting for a heartbeat", () => {
  const { cluster, leader, full } = withFullFollower();
  full.raft.setFull(false);
  cluster.settle();
  expect(full.texts()).toEqual(leader.texts());
});

test("a leader keeps its quorum and confirms reads while all followers are full", () => {
  const { cluster, leader } = withFullFollower();
  cluster.at(2).raft.setFull(true);
  leader.propose("waits");
  cluster.tickAll(50);
  expect(leader.status).toMatchObject({ role: "leader", commit: 21 });
  leader.raft.readIndex(7);
  cluster.settle();
  expect(leader.reads).toEqual([{ index: 21, contexts: [7] }]);
});

test("full followers accept the first entry of a new leader, which commits their backlog", () => {
  const cluster = TestCluster.of(3);
  const old = cluster.elect(1);
  cluster.passes = ({ kind }) => kind !== "append-accepted";
  old.propose("uncommitted");
  cluster.settle();
  cluster.isolate(1);
  for (const id of [2, 3]) cluster.at(id).raft.setFull(true);
  cluster.tickAll(30);
  expect(cluster.at(3).texts()).toContain("uncommitted");
});

test("a full leader rejects commands, and returns forwarded ones to its caller", () => {
  const cluster = TestCluster.of(3);
  const leader = cluster.elect(1);
  leader.raft.setFull(true);
  expect(leader.propose("own")).toBe("too-many-uncommitted");
  cluster.at(2).propose("forwarded");
  cluster.settle();
  expect([leader.status.lastIndex, leader.raft.takeStranded().length]).toEqual([1, 1]);
});

/** Returns a full follower with two entries of term 1, and a function that sends it appends of `count` entries. */
function fullFollower() {
  const member = new TestMember({ id: 1, terms: [1, 1] });
  member.raft.setFull(true);
  const responses = () =>
    member
      .settle()
      .map(({ kind, index }) => `${kind.slice(7)} ${index}`)
      .join();
  const send = (term, previous, count, commit = 0) => {
    member.raft.step(
      append({
        from: 2,
        term,
        previous,
        commit,
        entries: entriesOf(Array(count).fill(term), previous[0] + 1),
      }),
    );
    return responses();
  };
  return { member, send, responses };
}

test.each([
  ["that commit its backlog", [2, 1], 2, "accepted 5"],
  ["that replace its backlog", [1, 1], 9, "accepted 4"],
  ["unless its backlog is committed without them", [2, 1], 3, "accepted 2"],
])("a full follower accepts the entries of a new leader %s", (_, previous, commit, response) => {
  expect(fullFollower().send(2, previous, 3, commit)).toBe(response);
});

test("a full follower is silent only about the gap that it has caused in this term", () => {
  const { member, send } = fullFollower();
  expect([send(1, [2, 1], 0), send(1, [5, 1], 1)]).toEqual(["accepted 2", "rejected 5"]);
  expect([send(1, [2, 1], 3), send(1, [5, 1], 1)]).toEqual(["accepted 2", ""]);
  expect(send(2, [5, 1], 1, 9)).toBe("rejected 5");
  expect([send(2, [2, 1], 3, 9), send(2, [5, 2], 1, 9)]).toEqual(["accepted 2", ""]);
  member.raft.setFull(false);
  expect(send(2, [6, 2], 1, 9)).toBe("rejected 6,rejected 5");
});

test.each([
  ["it still lacks them", ({ responses }) => responses(), "rejected 5"],
  ["they have arrived since", ({ send }) => send(1, [2, 1], 3), "accepted 5"],
  ["the term has changed", ({ send }) => send(2, [2, 1], 0), "accepted 2"],
  ["it has no leader", ({ member, responses }) => member.raft.forgetLeader() ?? responses(), ""],
])("a follower with room requests dropped entries only if that helps: %s", (_, next, expected) => {
  const world = fullFollower();
  world.send(1, [2, 1], 3);
  world.member.raft.setFull(false);
  expect(next(world)).toBe(expected);
});

test("a full follower that has dropped entries still rejects an append that conflicts with its log", () => {
  const member = new TestMember({ id: 1, terms: [1, 2] });
  member.raft.setFull(true);
  member.raft.step(append({ from: 2, term: 2, previous: [2, 2], entries: entriesOf([2], 3) }));
  member.settle();
  for (const index of [2, 3]) member.raft.step(append({ from: 2, term: 2, previous: [index, 1] }));
  expect(member.settle()).toMatchObject([{ kind: "append-rejected", index: 2 }]);
});
