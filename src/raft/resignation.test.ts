import { expect, test } from "bun:test";
import { TestCluster } from "./testing/test-cluster.ts";

/** Returns a leader with an entry that has reached nobody. */
function stuckLeader() {
  const cluster = TestCluster.of(3);
  const one = cluster.elect(1);
  cluster.passes = ({ kind, from }) => kind !== "append" || from !== 1n;
  one.propose("large");
  cluster.settle();
  return { cluster, one };
}

function run(cluster, ticks) {
  for (let tick = 0; tick < ticks; tick++) {
    cluster.tickAll();
    cluster.settle();
  }
}

test("the successor of a leader that resigns is elected at once, although its log is shorter", () => {
  const { cluster, one } = stuckLeader();
  one.raft.resign(3n);
  expect(one.status).toMatchObject({ role: "follower", leader: 0n });
  cluster.settle();
  expect(cluster.leaders()).toEqual([3n]);
});

test("without a successor, one of the others wins the ordinary election", () => {
  const { cluster, one } = stuckLeader();
  one.raft.resign(0n);
  run(cluster, 39);
  expect(cluster.leaders()).toEqual([2n]);
});

test("a member that has resigned campaigns again after four election timeouts", () => {
  const { cluster, one } = stuckLeader();
  cluster.isolate(3);
  one.raft.resign(3n);
  run(cluster, 39);
  expect([cluster.leaders(), one.raft.campaign()]).toEqual([[], "resigned"]);
  run(cluster, 30);
  expect(cluster.leaders()).toEqual([1n]);
});

test("a member that has resigned still votes, and accepts a transfer", () => {
  const cluster = TestCluster.of(3);
  const one = cluster.elect(1);
  cluster.isolate(3);
  one.raft.resign(2n);
  cluster.settle();
  expect(cluster.leaders()).toEqual([2n]);
  one.raft.resign(3n);
  cluster.at(2).raft.transferLeadership(1n);
  cluster.settle();
  expect(cluster.leaders()).toEqual([1n]);
});

test("a voter that stays out of the election is not bound to the old leader again by its own timeout", () => {
  const cluster = TestCluster.of(3);
  cluster.elect(1);
  cluster.isolate(1);
  cluster.at(2).raft.deferCampaigns();
  cluster.at(2).tick(19);
  cluster.at(3).raft.campaign();
  cluster.settle();
  expect(cluster.at(3).status.role).toBe("leader");
});
