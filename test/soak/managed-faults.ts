// Kills, wipes and resizes a self-managed cluster of real processes under load, and uses no command but the resize.
// After each step it checks that no acknowledged write is lost and that there is only one cluster. With --archive,
// the whole cluster also sleeps and wakes on empty disks. A long run, not a test:
//
//   bun test/soak/managed-faults.ts [--count 300] [--seed 1] [--archive]

import { parseArgs } from "node:util";
import { SeededRandom } from "../../src/io/testing/seeded-random.ts";
import type { ClusterMember } from "../support/cluster/cluster-member.ts";
import { quickCluster } from "../support/cluster/cluster-processes.ts";
import { ManagedCluster } from "../support/cluster/managed-cluster.ts";

const { values } = parseArgs({
  options: {
    count: { type: "string", default: "300" },
    seed: { type: "string", default: "1" },
    archive: { type: "boolean", default: false },
  },
});
const random = new SeededRandom(Number(values.seed));
const cluster = await ManagedCluster.create({ ...quickCluster, hasArchive: values.archive });
let size = cluster.founders.length;

const voters = (): ClusterMember[] => cluster.members.slice(0, size);

/** Returns at least one voter, and at most as many as the cluster can lose. */
function minority(): ClusterMember[] {
  const count = Math.max(1, random.below(Math.ceil(size / 2)));
  return [...new Set(Array.from({ length: count }, () => random.pick(voters())))];
}

async function restart(members: readonly ClusterMember[], isWiped: boolean): Promise<void> {
  await Promise.all(members.map((member) => member.kill()));
  if (isWiped) for (const member of members) member.wipe();
  await Bun.sleep(random.below(500));
  cluster.start(...members);
}

async function resize(): Promise<void> {
  size = random.pick([1, 3, 3, 5, 5].filter((each) => each !== size));
  await cluster.resize(size);
  cluster.start(...voters());
  if (random.chance(0.5)) {
    await Bun.sleep(random.below(500));
    await restart([random.pick(voters())], false);
  }
  await cluster.resize(size, "--wait");
  // Some of the removed members keep running, and some come back later with their old disks.
  for (const member of cluster.members.slice(size)) if (random.chance(0.7)) await member.kill();
}

const actions: Record<string, () => Promise<void>> = {
  kill: () => restart(minority(), false),
  "kill all": () => restart(voters(), false),
  wipe: () => restart(minority(), true),
  "wipe while joining": async () => {
    const members = minority();
    await restart(members, true);
    await Bun.sleep(random.below(1500));
    await restart(members, random.chance(0.5));
  },
  resize,
  sleep: async () => {
    await Promise.all(cluster.members.map((member) => member.terminate()));
    for (const member of cluster.members) member.wipe();
    cluster.start(...new Set([...cluster.founders, ...voters()]));
  },
};

function chooseAction(): string {
  const names = ["kill", "kill", "kill all", "resize", "resize"];
  if (size > 1) names.push("wipe", "wipe", "wipe", "wipe while joining");
  if (values.archive) names.push("sleep");
  return random.pick(names);
}

async function check(): Promise<void> {
  await cluster.waitUntilReady(...voters());
  const member = random.pick(voters());
  await cluster.processes.wait("a write", () => cluster.write(member));
  const lost = await cluster.lostWrites(member);
  if (lost.length > 0) throw new Error(`${member.name} lacks ${lost.length} writes: ${lost[0]}`);
  if (cluster.clusterIds.size > 1) throw new Error("two clusters have acknowledged writes");
  if (cluster.conflicts.length > 0)
    throw new Error(`two writes have revision ${cluster.conflicts[0]}`);
}

const counts: Record<string, number> = {};
try {
  cluster.start(...voters());
  cluster.startLoad();
  await check();
  for (let step = 1; step <= Number(values.count); step++) {
    const name = chooseAction();
    const startMs = performance.now();
    await actions[name]!();
    await check();
    counts[name] = (counts[name] ?? 0) + 1;
    console.log(`${step}: ${name}, size ${size}, ${Math.round(performance.now() - startMs)} ms`);
  }
  console.log(`${JSON.stringify(counts)}; ${cluster.writes.size} acknowledged writes, none lost`);
  await cluster.remove();
} catch (error) {
  console.log(`${(error as Error).message}\nThe logs are in ${cluster.processes.directory}`);
  await cluster.remove(true);
  process.exitCode = 1;
}
