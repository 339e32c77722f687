// The steps of a random round. Most hold one fault of the catalog for a few election timeouts. The others are
// sequences of faults. A round ends with `recover`.

import type { SeededRandom } from "../../../src/io/testing/seeded-random.ts";
import {
  CELLS,
  type Cell,
  FAULTS,
  hold,
  leaveBehind,
  membersIn,
  partsOf,
} from "../faults/catalog.ts";
import type { MemberKind } from "../reference-etcd.ts";
import type { ClusterMember } from "./cluster-member.ts";
import type { ClusterProcesses } from "./cluster-processes.ts";
import type { WitnessStore } from "./witness-store.ts";

export interface FaultContext {
  readonly cluster: ClusterProcesses;
  readonly random: SeededRandom;
  readonly witness?: WitnessStore | undefined;
  readonly acknowledgedWrites: () => number;
  /** What must not have happened although the process goes on. */
  readonly violate: (rule: string, message: string) => void;
}

type Step = (context: FaultContext) => Promise<void>;

/** Long enough for an election, and a bit of life after it. */
async function lapse({ cluster, random }: FaultContext, electionTimeouts = 2): Promise<void> {
  const { electionMs } = cluster.options;
  await Bun.sleep(electionMs * (electionTimeouts / 2 + random.next() * electionTimeouts));
}

async function someFollower({ cluster, random }: FaultContext): Promise<ClusterMember> {
  const leader = await cluster.waitForLeader();
  const followers = cluster.othersOf(leader).filter((each) => each.isRunning);
  return followers[random.below(followers.length)]!;
}

/** Nothing that such a leader holds is wrong, but the others have to do without it. */
const DEAD_DISKS: readonly Cell[] = ["frozen-volume/leader", "crawling-volume/leader"];

async function holdCell(context: FaultContext, cell: Cell): Promise<void> {
  const { cluster } = context;
  const [name, role] = partsOf(cell);
  const victims =
    role === "follower" ? [await someFollower(context)] : await membersIn(cluster, role);
  await using fault = await hold(cluster, name, victims, { hasOwnLoad: true });
  if (DEAD_DISKS.includes(cell)) await expectSuccessor(context, victims[0]!);
  await lapse(context, 3);
  await fault.end();
  await cluster.waitHealthy();
}

async function expectSuccessor({ cluster, violate }: FaultContext, leader: ClusterMember) {
  const endMs = performance.now() + cluster.options.electionMs * 8;
  let next: ClusterMember | null = leader;
  while ((next === null || next === leader) && performance.now() < endMs) {
    await Bun.sleep(50);
    next = await cluster.leader();
  }
  if (next === null || next === leader) violate("stall", `${leader.name} leads on a dead disk`);
}

/** Removes a member from the cluster and puts a new one with a fresh directory in its place. */
async function replace(context: FaultContext, victim: ClusterMember): Promise<void> {
  const { cluster } = context;
  await victim.kill();
  await cluster.removeMember(victim);
  await cluster.forget(victim);
  const fresh = await cluster.make();
  await cluster.addMember(fresh);
  fresh.spawn(cluster.flagsOf("existing"));
  await cluster.waitHealthy();
}

/** A follower that has to be sent the whole database, over links that are slow and break again and again. */
async function snapshotOverBrokenLinks(context: FaultContext): Promise<void> {
  const { cluster, random } = context;
  const victim = await fallBehind(context);
  cluster.restart(victim);
  for (let i = 0; i < 3; i++) {
    const strength = 500_000 * (1 + random.below(8));
    await using _slow = await hold(cluster, "starved", [victim], { strength });
    await Bun.sleep(300 + random.below(700));
    await using _cut = await hold(cluster, random.chance(0.5) ? "reset" : "isolated", [victim]);
    await Bun.sleep(random.below(300));
  }
  await cluster.waitHealthy();
}

/** Killed at any moment between the first piece and the restart on the new database. */
async function killedWhileReceiving(context: FaultContext): Promise<void> {
  const { cluster, random } = context;
  const victim = await fallBehind(context);
  for (let i = 0; i < 3; i++) {
    cluster.restart(victim);
    await Bun.sleep(100 + random.below(500));
    if (random.chance(0.3)) await (await cluster.waitForLeader()).kill();
    await victim.kill();
    for (const member of cluster.othersOf(victim)) {
      if (!member.isRunning) cluster.restart(member);
    }
    await cluster.waitHealthy(cluster.othersOf(victim));
  }
  cluster.restart(victim);
  await cluster.waitHealthy();
}

async function fallBehind(context: FaultContext): Promise<ClusterMember> {
  const victim = await someFollower(context);
  await victim.kill();
  await leaveBehind(context.cluster, victim, { hasOwnLoad: true });
  return victim;
}

/** With its old id and nothing of its log it could vote twice: it must end, or at least not take part. */
async function wipe(context: FaultContext, state: "new" | "existing"): Promise<void> {
  const { cluster, violate } = context;
  const victim = await someFollower(context);
  await victim.kill();
  victim.wipe();
  victim.spawn(cluster.flagsOf(state));
  const endMs = performance.now() + cluster.options.electionMs * 4;
  while (victim.isRunning && performance.now() < endMs) {
    if (await victim.isHealthy()) {
      violate("refusal", `${victim.name} took part with an empty directory (${state})`);
      break;
    }
    await Bun.sleep(50);
  }
  await replace(context, victim);
}

const PAIR_FAULTS = ["killed", "stopped", "paused", "isolated", "reset", "deaf", "mute"] as const;
const PAIR_STEPS = 8;
const PROGRESS_WRITES = 10;
const PROGRESS_ELECTIONS = 20;

/** Lets clients write, also on a slow machine. It gives up in time, because a member may be waiting for the holder. */
async function awaitProgress({ cluster, acknowledgedWrites }: FaultContext): Promise<void> {
  const endMs = performance.now() + PROGRESS_ELECTIONS * cluster.options.electionMs;
  const wanted = acknowledgedWrites() + PROGRESS_WRITES;
  while (acknowledgedWrites() < wanted && performance.now() < endMs) await Bun.sleep(50);
}

/**
 * Begins and ends faults of two members and their witness, without waiting for a recovery in between. Some steps are
 * short, so that they interrupt a claim or a release.
 */
async function overlappingFaults(context: FaultContext): Promise<void> {
  const { cluster, random, witness } = context;
  const cures = new Map<ClusterMember | WitnessStore, () => unknown>();
  const targets = [...cluster.members, witness!];
  try {
    for (let step = 0; step < PAIR_STEPS; step++) {
      // Faults end more often than they begin, so that the cluster can serve for much of the time.
      const among = cures.size > 0 && random.chance(0.4) ? [...cures.keys()] : targets;
      const target = among[random.below(among.length)]!;
      const cure = cures.get(target);
      if (cures.delete(target)) await cure!();
      else if ("fail" in target) cures.set(target, target.fail());
      else {
        const name = PAIR_FAULTS[random.below(PAIR_FAULTS.length)]!;
        cures.set(target, (await hold(cluster, name, [target])).end);
      }
      const isShort = random.chance(0.3);
      await lapse(context, isShort ? 0.3 : 3);
      if (!isShort && cures.size < 2) await awaitProgress(context);
    }
  } finally {
    for (const cure of cures.values()) await cure();
  }
  await cluster.waitHealthy();
  await awaitProgress(context);
}

const SEQUENCES = {
  "overlapping faults with a witness": overlappingFaults,
  "quorum lost": async (context) => {
    const { cluster, random } = context;
    const survivor = cluster.members[random.below(cluster.members.length)]!;
    const fault = await hold(cluster, "killed", cluster.othersOf(survivor));
    await lapse(context);
    await fault.end();
    await cluster.waitHealthy();
  },
  "rolling restart": async ({ cluster }) => {
    for (const member of [...cluster.members]) {
      await member.terminate();
      cluster.restart(member);
      await cluster.waitHealthy();
    }
  },
  "snapshot over broken links": snapshotOverBrokenLinks,
  "killed while receiving": killedWhileReceiving,
  "replace member": async (context) => {
    const { cluster, random } = context;
    await replace(context, cluster.members[random.below(cluster.members.length)]!);
  },
  "wiped follower started as new": (context) => wipe(context, "new"),
  "wiped follower started as joining": (context) => wipe(context, "existing"),
} satisfies Record<string, Step>;

export type FaultName = Cell | keyof typeof SEQUENCES;

const faultOf = (name: FaultName) => (name in SEQUENCES ? null : FAULTS[partsOf(name as Cell)[0]]);

/** The clusters of a round have proxies, and no hosts. */
export const faultNames = [...CELLS, ...Object.keys(SEQUENCES)].filter(
  (name) => faultOf(name)?.needs?.every((need) => need === "hosts") !== true,
) as FaultName[];

export function runFault(context: FaultContext, name: FaultName): Promise<void> {
  return name in SEQUENCES ? SEQUENCES[name](context) : holdCell(context, name as Cell);
}

export function needsSmallDisks(name: FaultName): boolean {
  return faultOf(name)?.needs?.includes("smallDisks") === true;
}

/** Returns whether this machine can inject a fault into this cluster. */
export function isPossible(name: FaultName, cluster: ClusterProcesses, kind: MemberKind): boolean {
  // The other steps expect a majority to outlast one failure.
  const hasWitness = cluster.options.flags?.some((flag) => flag.startsWith("--witness")) === true;
  if (hasWitness !== (name === "overlapping faults with a witness")) return false;
  const fault = faultOf(name);
  if (fault?.isCairnOnly && kind !== "cairn") return false;
  if (needsSmallDisks(name) && cluster.disks.size === 0) return false;
  return fault?.isAvailable?.() ?? true;
}

/** Whatever a fault that failed left behind. */
export async function recover(cluster: ClusterProcesses): Promise<void> {
  cluster.links.heal();
  for (const disk of cluster.disks.values()) {
    disk.thaw();
    disk.empty();
  }
  for (const member of cluster.members) {
    member.resume();
    if (!member.isRunning) cluster.restart(member);
  }
  await cluster.waitHealthy();
}
