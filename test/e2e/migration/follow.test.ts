// `cairn follow` beside a real etcd: whatever happens to the cluster, the follower ends with the same
// keys, revisions, history and compactions.

import { afterAll, describe, expect, test } from "bun:test";
import { runs, testSeed } from "../../../src/io/testing/test-seed.ts";
import { method } from "../../conformance/differential/grpc-client.ts";
import type { JsonObject } from "../../conformance/differential/plain.ts";
import { RandomSequence } from "../../conformance/differential/random-sequence.ts";
import type { ClusterMember } from "../../support/cluster/cluster-member.ts";
import type { ClusterProcesses } from "../../support/cluster/cluster-processes.ts";
import {
  followerFlags,
  newFollower,
  plainLoad,
  randomLoad,
  startEtcd,
  stateOf,
} from "../../support/follow-process.ts";
import { TEST_MS } from "../../support/limits.ts";
import { long } from "../../support/marks.ts";

long.needs("etcd").describe("cairn follow", () => {
  const made: { cluster: ClusterProcesses; follower: ClusterMember }[] = [];
  afterAll(async () => {
    for (const { cluster, follower } of made) {
      follower.close();
      await follower.kill();
      await cluster.remove();
    }
  });

  async function follow(size: number, before: (cluster: ClusterProcesses) => Promise<unknown>) {
    const cluster = await startEtcd(size, ["--snapshot-count", "500"]);
    const follower = await newFollower(cluster);
    made.push({ cluster, follower });
    await before(cluster);
    follower.spawn(followerFlags);
    await cluster.waitHealthy([follower]);
    return { cluster, follower };
  }

  /** Waits until the follower has the newest write, and compares everything. */
  async function expectSame(cluster: ClusterProcesses, follower: ClusterMember): Promise<void> {
    // etcd's hash of a revision where no key lives tells nothing, so there is one at both revisions.
    await cluster.ask(method("KV", "Put"), { key: "mark", value: "w" });
    const put = await cluster.ask(method("KV", "Put"), { key: "mark", value: "x" });
    const revision = Number((put.header as JsonObject).revision);
    await cluster.wait("the newest revision", async () => {
      if (!follower.isRunning) throw new Error(follower.logTail());
      return ((await follower.status())?.revision ?? 0) >= revision;
    });
    const member = cluster.members.find(({ isRunning }) => isRunning)!;
    for (const at of [revision, revision - 1]) {
      // While a member of etcd still sweeps, its hash at the compacted revision changes.
      let states: JsonObject[] = [];
      const areSame = async () => {
        states = [await stateOf(follower, at), await stateOf(member, at)];
        return Bun.deepEquals(states[0], states[1]);
      };
      await cluster.wait("the same state", areSame).catch(() => {});
      expect(states[0]).toEqual(states[1]!);
    }
  }

  describe("a learner of etcd", () => {
    test.concurrent("responds like etcd to the reads that etcd passes through its log", async () => {
      const [TXN, ALARM] = [method("KV", "Txn"), method("Maintenance", "Alarm")];
      const { cluster, follower } = await follow(1, async (etcd) => {
        await etcd.ask(method("KV", "Put"), { key: "small", value: "v" });
        await etcd.ask(method("KV", "Put"), { key: "large", value: "v".repeat(300_000) });
      });
      const expectEqual = async (called, request, part) => {
        const results = [];
        for (const { client } of [follower, cluster.members[0]]) {
          const { ok, error } = await client.unary(called, request);
          results.push(error?.details ?? { ...ok, header: ok.header.revision });
        }
        expect(results[0]).toEqual(results[1]);
        expect(JSON.stringify(results[0])).toContain(part);
      };
      const nested = (request_range) => {
        const compare = [{ key: "small", target: "VALUE", value: "other" }];
        const inner = { compare, failure: [{ request_txn: { success: [{ request_range }] } }] };
        return {
          success: [
            { request_txn: {} },
            { request_range: { key: "none" } },
            { request_txn: inner },
          ],
        };
      };
      for (const key of ["small", "large"]) await expectEqual(TXN, nested({ key }), key);
      await expectEqual(TXN, nested({ key: "small", revision: 99 }), "future revision");
      await cluster.ask(ALARM, { action: "ACTIVATE", memberID: 7, alarm: "NOSPACE" });
      await expectEqual(ALARM, {}, "NOSPACE");
    });

    test.concurrent(
      `has the whole log of a young cluster, and goes on after its own end (CAIRN_SEED=${testSeed})`,
      async () => {
        const sequence = new RandomSequence(testSeed);
        const { cluster, follower } = await follow(1, (etcd) => randomLoad(etcd, sequence, 200));
        await expectSame(cluster, follower);
        for (let i = 0; i < runs(4); i++) {
          const load = randomLoad(cluster, sequence, 300);
          await follower.kill();
          follower.spawn(followerFlags);
          await load;
          await cluster.waitHealthy([follower]);
          await expectSame(cluster, follower);
        }
      },
      TEST_MS,
    );

    test.concurrent(
      "gets a snapshot where the log is cut, and follows three members through a lost leader",
      async () => {
        const { cluster, follower } = await follow(3, (etcd) => plainLoad(etcd, 8000));
        expect(follower.log()).toContain("received and saved database snapshot");
        await expectSame(cluster, follower);
        const leader = await cluster.waitForLeader();
        const load = plainLoad(cluster, 2000);
        await leader.kill();
        await load;
        await cluster.waitForLeader();
        await expectSame(cluster, follower);
        cluster.restart(leader);
        follower.pause();
        await plainLoad(cluster, 2000);
        follower.resume();
        await cluster.waitHealthy();
        await expectSame(cluster, follower);
      },
      TEST_MS,
    );
  });
});
