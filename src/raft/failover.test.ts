import { describe, expect, test } from "bun:test";
import { SeededRandom } from "../io/testing/seeded-random.ts";
import { forEachSeed, runs } from "../io/testing/test-seed.ts";
import { TestCluster } from "./testing/test-cluster.ts";

/** Returns a cluster that member 1 leads in term 1. */
function ledByFirst(size: number, options = {}): TestCluster {
  const cluster = TestCluster.of(size, options);
  cluster.elect(1);
  cluster.tickAll();
  return cluster;
}

/** Tells members that member 1 is down, and that all others are connected. */
function reportDown(cluster: TestCluster, ...ids: number[]): void {
  const connected = [...cluster.members.keys()].filter((id) => id !== 1n);
  for (const id of ids) cluster.at(id).raft.reportDown(1n, connected);
  cluster.settle();
}

function kill(cluster: TestCluster): void {
  cluster.members.delete(1n);
}

const terms = (cluster: TestCluster) => [...cluster.members.values()].map(({ raft }) => raft.term);

describe("a leader that is down", () => {
  test("is replaced without a tick, also if the first candidate's log is behind", () => {
    const cluster = ledByFirst(3);
    cluster.isolate(2);
    cluster.at(1).propose("only on 1 and 3");
    cluster.settle();
    cluster.heal();
    kill(cluster);
    reportDown(cluster, 2);
    expect(cluster.leaders()).toEqual([]);
    reportDown(cluster, 3);
    expect(cluster.leaders()).toEqual([3n]);
    expect(cluster.at(2).texts()).toContain("only on 1 and 3");
  });

  test("is replaced in one election, whatever the logs and the order of reports and messages", () => {
    forEachSeed(runs(400), (seed) => {
      const random = new SeededRandom(seed);
      const cluster = ledByFirst(random.pick([3, 4, 5, 7]));
      const ids = [...cluster.members.keys()].slice(1);
      const behind = [];
      for (let i = 0; i < 3; i++) {
        behind.push(...ids.filter(() => random.chance(0.3)).map(Number));
        cluster.isolate(...behind);
        cluster.at(1).propose(`${i}`);
        cluster.settle();
      }
      kill(cluster);
      // Each link delivers in order, like a connection.
      const unreported = [...ids];
      const sent = [];
      while (unreported.length + sent.length > 0) {
        const at = random.below(unreported.length + sent.length);
        const link = sent[at - unreported.length];
        const id = link?.to ?? unreported.splice(at, 1)[0];
        const member = cluster.members.get(id);
        if (link === undefined) member.raft.reportDown(1n, ids);
        else {
          const first = sent.findIndex(({ from, to }) => from === link.from && to === link.to);
          member.raft.step(sent.splice(first, 1)[0]);
        }
        sent.push(...member.settle().filter(({ to }) => to !== 1n));
      }
      expect(cluster.leaders()).toHaveLength(1);
      expect(new Set(terms(cluster))).toEqual(new Set([2]));
    });
  });

  test("is replaced at the next tick if a connected voter is silent", () => {
    const cluster = ledByFirst(5);
    kill(cluster);
    cluster.isolate(2);
    reportDown(cluster, 3, 4, 5);
    expect(cluster.leaders()).toEqual([]);
    cluster.tickAll();
    expect(cluster.leaders()).toEqual([3n]);
  });

  test("is replaced after one election timeout if the other follower gets no report", () => {
    const cluster = ledByFirst(3, { patience: 9 });
    kill(cluster);
    reportDown(cluster, 3);
    cluster.tickAll(9);
    expect(cluster.leaders()).toEqual([]);
    cluster.tickAll();
    expect(cluster.leaders()).toEqual([3n]);
  });

  test("aborts the reads that were forwarded to it", () => {
    const cluster = ledByFirst(3);
    kill(cluster);
    cluster.at(2).raft.readIndex(7);
    cluster.settle();
    reportDown(cluster, 2);
    expect(cluster.at(2).abortedReads).toEqual([7]);
  });
});

describe("a healthy leader", () => {
  test("is not deposed by a minority that reports it as down", () => {
    const cluster = ledByFirst(5);
    cluster.passes = ({ from, to }) => !(from === 1n && to > 3n) && !(to === 1n && from > 3n);
    reportDown(cluster, 4, 5);
    cluster.tickAll(50);
    cluster.heal();
    cluster.tickAll();
    expect(terms(cluster)).toEqual([1, 1, 1, 1, 1]);
    expect(cluster.at(5).raft.leader).toBe(1n);
  });

  test("is not deposed by pre-votes that were granted at different times", () => {
    const cluster = ledByFirst(5);
    cluster.passes = ({ from, to }) => from !== 1n || to !== 2n;
    reportDown(cluster, 2);
    for (const id of [3, 4, 5]) {
      reportDown(cluster, id);
      cluster.at(1).raft.reportConnected(BigInt(id));
      cluster.settle();
      cluster.tickAll();
    }
    expect(terms(cluster)).toEqual([1, 1, 1, 1, 1]);
  });

  test("wins a follower back as soon as it reconnects", () => {
    const cluster = ledByFirst(3);
    reportDown(cluster, 2);
    cluster.at(1).raft.reportConnected(2n);
    cluster.settle();
    reportDown(cluster, 3);
    expect(terms(cluster)).toEqual([1, 1, 1]);
  });

  test("is still followed by members that lost their other connections too", () => {
    const cluster = ledByFirst(3);
    for (const id of [2, 3]) cluster.at(id).raft.reportDown(1n, []);
    cluster.settle();
    expect([cluster.at(2).raft.leader, cluster.at(3).raft.leader]).toEqual([1n, 1n]);
  });

  test("is still followed without pre-vote, and when another member is down", () => {
    const cluster = ledByFirst(3, { preVote: false });
    reportDown(cluster, 2, 3);
    expect(terms(cluster)).toEqual([1, 1, 1]);
    const other = ledByFirst(5);
    other.at(2).raft.reportDown(3n, [1n, 4n, 5n]);
    expect(other.at(2).raft.leader).toBe(1n);
  });
});

for (const modes of [
  ["lease", "lease", "lease"],
  ["lease", "safe", "lease"],
  ["lease", "lease", "safe"],
]) {
  test(`the old leader's lease is waited out with the read modes ${modes}`, () => {
    const cluster = new TestCluster(
      modes.map((readMode, at) => ({ id: at + 1, readMode, patience: 9 })),
    );
    const old = cluster.elect(1);
    cluster.tickAll();
    cluster.isolate(1);
    reportDown(cluster, 2, 3);
    expect(old.raft.readableIndex()).toBeGreaterThan(0);
    cluster.tickAll(9);
    expect(terms(cluster)).toEqual([1, 1, 1]);
    expect(old.raft.readableIndex()).toBe(-1);
    cluster.tickAll();
    expect(cluster.at(3).raft.leader).toBe(2n);
  });
}
