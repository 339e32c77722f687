// Leadership and elections while syncs take longer than the election timeout of 10 ticks.
import { describe, expect, test } from "bun:test";
import { TestCluster } from "./testing/test-cluster.ts";

/** Returns a function that lets ticks pass. Each sync of the nth member takes `syncTicks[n]`, as of its start. */
function withDisks(cluster, syncTicks) {
  const running = new Map();
  return (ticks, onTick = () => {}) => {
    for (let tick = 0; tick < ticks; tick++) {
      for (const [at, member] of [...cluster.members.values()].entries()) {
        if (!running.has(member) && member.unsynced.length > 0) {
          running.set(member, { writes: member.unsynced.length, ticks: syncTicks[at] });
        }
        const sync = running.get(member);
        if (sync !== undefined && --sync.ticks <= 0) {
          for (let i = 0; i < sync.writes; i++) member.syncOne();
          running.delete(member);
        }
        member.isDiskSlow = syncTicks[at] > 0 || member.unsynced.length > 0;
      }
      onTick();
      cluster.settle();
      cluster.tickAll();
    }
  };
}

function ledCluster(syncTicks) {
  const cluster = TestCluster.of(syncTicks.length);
  const one = cluster.elect(1);
  return { cluster, one, run: withDisks(cluster, syncTicks), write: () => one.propose("x") };
}

describe("a leader with a slow disk", () => {
  test.each(["6 6 6", "12 12 12", "30 25 20", "45 40 40", "12 0 12", "12 0", "12 0 0 12 12"])(
    "stays with syncs of %s ticks, also when they recover",
    (text) => {
      const syncTicks = text.split(" ").map(Number);
      const { one, run, write } = ledCluster(syncTicks);
      run(200, write);
      expect(one.applied.length).toBeGreaterThan(100);
      syncTicks.fill(0);
      run(50, write);
      expect(one.status).toMatchObject({ role: "leader", term: 1 });
    },
  );

  test("steps down after one election timeout if a quorum of the others is fast", () => {
    const { one, run, write } = ledCluster([30, 1, 1, 1, 30]);
    run(10, write);
    expect(one.status.role).toBe("follower");
  });

  test("is replaced by slow members if its own disk hangs", () => {
    const { cluster, run, write } = ledCluster([Infinity, 12, 12]);
    run(200, write);
    expect(cluster.leaders()).toEqual([2n]);
  });

  test("stays if the others have slowed down just after the last write", () => {
    const syncTicks = [12, 0, 0];
    const { one, run, write } = ledCluster(syncTicks);
    run(1, write);
    syncTicks.fill(12);
    run(200);
    // The only further entry is the one that has measured the others.
    expect(one.status).toMatchObject({ role: "leader", term: 1, lastIndex: 3 });
  });

  test("steps down if the quorum needs a snapshot that its hung disk cannot provide", () => {
    const { cluster, one, run, write } = ledCluster([Infinity, 0, 0]);
    cluster.isolate(3);
    write();
    cluster.settle();
    one.compact();
    cluster.passes = ({ kind }) => kind !== "snapshot";
    run(150, write);
    expect(cluster.leaders()).toEqual([2n]);
  });

  test("hands over to a member whose syncs are slower than those of the voters", () => {
    const { cluster, one, run } = ledCluster([5, 5, 30, 5, 5]);
    run(1);
    one.raft.transferLeadership(3n);
    run(40);
    expect(cluster.at(3).status).toMatchObject({ role: "leader", term: 2 });
  });

  test("completes a transfer under load", () => {
    const { cluster, one, run, write } = ledCluster([25, 25, 25]);
    run(30, write);
    one.raft.transferLeadership(3n);
    run(150, write);
    expect(cluster.leaders()).toEqual([3n]);
  });
});

describe("members with slow disks elect a leader in one term", () => {
  test.each([
    ["12 12 12", true],
    ["50 50 50 50 50", true],
    ["0 50 50", true],
    ["50 0", true],
    ["30 30 30", false],
  ])("with syncs of %s ticks, and pre-vote %p", (text, preVote) => {
    const syncTicks = text.split(" ").map(Number);
    const cluster = TestCluster.of(syncTicks.length, { preVote });
    withDisks(cluster, syncTicks)(20 + 2 * Math.max(...syncTicks));
    expect(cluster.at(1).status).toMatchObject({ role: "leader", term: 1 });
  });
});

test.each([
  ["an equal", [1, 1]],
  ["a shorter", [1]],
])(
  "without pre-votes, a fast member with %s log does not outrun a slow one forever",
  (_, terms) => {
    const cluster = new TestCluster([
      { id: 1, preVote: false, terms },
      { id: 2, preVote: false, terms: [1, 1], patience: 3 },
    ]);
    withDisks(cluster, [0, 30])(120);
    expect(cluster.leaders().length).toBe(1);
  },
);

test("a slow candidate neither grants nor starts a pre-vote while its voters may still be syncing", () => {
  const cluster = TestCluster.of(2);
  const run = withDisks(cluster, [15, Infinity]);
  const isGranted = () => {
    const log = { lastIndex: 0, lastTerm: 0, commit: 0, commitTerm: 0 };
    cluster.at(1).raft.step({ kind: "pre-vote", from: 2n, to: 1n, term: 2, ...log });
    return cluster
      .at(1)
      .settle()
      .some(({ granted }) => granted);
  };
  run(50);
  expect([cluster.at(1).status.role, isGranted()]).toEqual(["candidate", false]);
  run(10);
  expect(isGranted()).toBe(true);
});

test("slow voters wait only a limited time for a candidate whose disk hangs", () => {
  const cluster = TestCluster.of(3);
  withDisks(cluster, [Infinity, 20, 20])(120);
  expect(cluster.leaders().length).toBe(1);
});

test("a candidate whose disk hangs does not keep the others from electing a leader", () => {
  const cluster = TestCluster.of(3);
  withDisks(cluster, [Infinity, 0, 0])(30);
  expect(cluster.leaders()).toEqual([2n]);
});
