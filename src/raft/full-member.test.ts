// A member without memory for further entries stops accepting them, and harms nobody.
import { expect, test } from "bun:test";
import { TestCluster } from "./testing/test-cluster.ts";
import { ofKind } from "./testing/test-messages.ts";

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
