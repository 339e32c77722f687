// The join secret, a second cluster and --idle-exit, in self-managed clusters of real processes.

import { expect } from "bun:test";
import { renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { quickCluster } from "../../support/cluster/cluster-processes.ts";
import { ManagedCluster } from "../../support/cluster/managed-cluster.ts";
import { TEST_MS } from "../../support/limits.ts";
import { long } from "../../support/marks.ts";

async function start(cluster, ...members): Promise<void> {
  cluster.start(...members);
  await cluster.waitUntilReady(...members);
}

function write(cluster, member): Promise<void> {
  return cluster.processes.wait("a write", () => cluster.write(member));
}

function waitForDoctor(cluster, member, text: string): Promise<void> {
  return cluster.processes.wait(`"${text}" from the doctor`, async () => {
    const doctor = await cluster.run("ctl", ["doctor", "--command-timeout=2s"], member);
    return doctor.text.replace(/\s+/g, " ").includes(text);
  });
}

long.test.concurrent(
  "Raft and snapshot connections require the join secret, and members prove it",
  async () => {
    await using cluster = await ManagedCluster.create();
    const [m1, , m3] = cluster.founders;
    const path = join(cluster.processes.directory, "secret");
    writeFileSync(path, "a-secret-of-sufficient-length\n");
    cluster.flags.push(`--join-secret-file=${path}`);
    cluster.flags.push("--snapshot-count=5", "--snapshot-catchup-entries=1");
    await start(cluster, ...cluster.founders);
    const response = await fetch(`${m1.advertisedPeerUrl}/cairn/peer`, {
      headers: { connection: "Upgrade", upgrade: "cairn-peer" },
    });
    expect([response.status, (await response.text()).trim()]).toEqual([
      403,
      "it requires a join secret",
    ]);
    await m3.kill();
    m3.wipe();
    for (let left = 30; left > 0; left--) await write(cluster, m1);
    await start(cluster, m3);
    expect(m3.log()).toContain("received and saved database snapshot");
    expect(await cluster.lostWrites(m3)).toEqual([]);
  },
  TEST_MS,
);

long.test.concurrent(
  "the doctor reports a second cluster, which stops its writes unless it has --ignore-cluster",
  async () => {
    await using cluster = await ManagedCluster.create(quickCluster);
    const [m1, m2, m3] = cluster.founders;
    await start(cluster, m1, m2, m3);
    await write(cluster, m1);
    await waitForDoctor(cluster, m1, "can join the cluster and read its data");
    const id = BigInt([...cluster.clusterIds][0]).toString(16);
    for (const member of cluster.founders) {
      await member.kill();
      renameSync(member.dataDirectory, `${member.dataDirectory}.original`);
    }
    await start(cluster, m1, m2, m3);
    for (const member of [m2, m3]) {
      await member.kill();
      member.wipe();
    }
    for (const member of [m2, m3]) {
      renameSync(`${member.dataDirectory}.original`, member.dataDirectory);
    }
    await start(cluster, m2, m3);
    const reason = `accepts no writes, because a founder is a member of cluster ${id}`;
    await cluster.processes.wait("the stop", async () => m1.log().includes(reason));
    expect((await cluster.run("ctl", ["put", "a", "b"], m1)).text).toContain(reason);
    const hash = await cluster.run("ctl", ["endpoint", "hashkv"], m1);
    expect(hash.text).not.toContain(reason);
    await waitForDoctor(cluster, m1, `--ignore-cluster=${id}`);
    await waitForDoctor(cluster, m2, "which has the same token as this one");
    await write(cluster, m2);
    await m1.kill();
    cluster.flags.push(`--ignore-cluster=${id}`);
    cluster.start(m1);
    await waitForDoctor(cluster, m1, `belongs to cluster ${id}, which has the same token`);
  },
  TEST_MS,
);

long.test.concurrent(
  "with --idle-exit, the followers stay while the leader has a client, and exit afterwards",
  async () => {
    await using cluster = await ManagedCluster.create({ hasArchive: true });
    await start(cluster, ...cluster.founders);
    const [m1, ...others] = cluster.founders;
    // Only the others have the flag, so the test does not have to keep them busy while they start.
    cluster.flags.push("--idle-exit=1s");
    let isBusy = true;
    const load = (async () => {
      while (isBusy) await cluster.write(m1);
    })();
    try {
      for (const member of others) {
        await member.terminate();
        await start(cluster, member);
      }
      await cluster.processes.wait("the leadership of the busy member", async () => {
        const id = BigInt((await m1.status())!.memberId).toString(16);
        const endpoints = `--endpoints=${cluster.founders.map(({ endpoint }) => endpoint)}`;
        return (await cluster.run("ctl", [endpoints, "move-leader", id])).code === 0;
      });
      const untilMs = performance.now() + 4000;
      while (performance.now() < untilMs) await cluster.write(m1);
      expect(others.map(({ isRunning }) => isRunning)).toEqual([true, true]);
    } finally {
      isBusy = false;
      await load;
    }
    await m1.terminate();
    for (const member of others) expect(await member.waitForEnd()).toBe(true);
  },
  TEST_MS,
);
