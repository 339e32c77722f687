import { expect, test } from "bun:test";
import { TestCluster } from "./testing/test-cluster.ts";
import { accepted, heartbeatResponse } from "./testing/test-messages.ts";

/**
 * Lets the disk of a leader hang at one write, which the members in `fast` acknowledge after `delayTicks`. Returns the
 * tick at which it steps down, or null, and the number of entries that it has appended to measure the others.
 */
function hang(leader, { delayTicks = 0, fast = [2, 3], ticks = 120, onTick = () => {} }) {
  leader.isDiskSlow = true;
  const index = leader.propose("a");
  for (let tick = 1; tick <= ticks; tick++) {
    onTick(tick);
    leader.settle();
    for (const from of tick > delayTicks ? fast : [])
      leader.raft.step(accepted({ from, term: 1, index: leader.raft.lastIndex }));
    leader.tick();
    if (leader.raft.role !== "leader") return [tick, leader.raft.lastIndex - index];
  }
  return [null, leader.raft.lastIndex - index];
}

const newLeader = (count = 3) =>
  TestCluster.of(count, { checkQuorum: false, learners: [9] }).elect(1);

test.each([
  [0, 10],
  [2, 10],
  [4, 18],
  [10, 48],
])(
  "if the others take %d ticks, a leader probes them once and steps down after %d",
  (delayTicks, tick) => {
    expect(hang(newLeader(), { delayTicks })).toEqual([tick, 1]);
  },
);

test("learners are no part of the faster quorum, and a sole voter has none", () => {
  expect([hang(newLeader(), { fast: [2, 9] }), hang(newLeader(1), { fast: [9] })]).toEqual([
    [null, 0],
    [null, 0],
  ]);
});

test("a slow measurement is forgotten once the leader's own write has finished", () => {
  const leader = newLeader();
  hang(leader, { fast: [], ticks: 30 });
  leader.sync();
  leader.tick();
  expect(hang(leader, {})).toEqual([10, 1]);
});

test("a probe causes no further probe, and none disturbs a transfer", () => {
  const [probing, transferring] = [newLeader(), newLeader()];
  expect(hang(probing, { onTick: (tick) => tick === 8 && probing.syncOne() })).toEqual([15, 1]);
  expect(hang(transferring, { onTick: () => transferring.raft.transferLeadership(2n) })).toEqual([
    10, 0,
  ]);
});

test.each([
  [[2], 100],
  [[], null],
])("a follower that waits for a snapshot completes the quorum with %j at tick %p", (fast, tick) => {
  const cluster = TestCluster.of(3, { checkQuorum: false });
  cluster.isolate(3);
  const leader = cluster.elect(1);
  leader.compact();
  leader.raft.step(heartbeatResponse({ from: 3, term: 1 }));
  expect(hang(leader, { fast })).toEqual([tick, 0]);
});

test("a quorum that was slow but needs no snapshot does not end a long wait early", () => {
  expect(hang(newLeader(), { delayTicks: 30 })).toEqual([null, 1]);
});

test("no probe is appended while the others have not acknowledged the last entry", () => {
  const leader = newLeader();
  const onTick = (tick) => {
    if (tick === 2)
      for (const from of [2, 3]) leader.raft.step(accepted({ from, term: 1, index: 2 }));
    if (tick === 5) leader.propose("b");
  };
  expect(hang(leader, { fast: [], ticks: 6, onTick })).toEqual([null, 1]);
});

test("the wait for the others starts over with the leader's next write", () => {
  const leader = newLeader();
  hang(leader, { fast: [], ticks: 30 });
  leader.sync();
  leader.tick();
  expect(hang(leader, { delayTicks: 10 })).toEqual(hang(newLeader(), { delayTicks: 10 }));
});
