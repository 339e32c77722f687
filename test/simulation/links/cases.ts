/** Combines the patterns with loads and networks, and runs one such case. */
import { SeededRandom } from "../../../src/io/testing/seeded-random.ts";
import { ageOfCase } from "../members/age.ts";
import { type ClusterSettings, LinkedCluster } from "./linked-cluster.ts";
import { FAMILIES, type Pattern, upTo } from "./patterns.ts";

export const SMALL_BYTES = 50;
const RUN_SECONDS = 70;

export interface Case extends ClusterSettings {
  readonly pattern: Pattern;
  readonly load: keyof typeof LOADS;
  /** The members that have clients. */
  readonly clients: readonly number[];
}

/** Each starts the clients of one member. The first two write at least three times as much as a narrow link carries. */
const LOADS = {
  large: (cluster, member, rate) => cluster.every(0.5, () => cluster.put(member, 2000 * rate)),
  busy: (cluster, member, rate) =>
    cluster.every(0.5, (count) =>
      cluster.put(member, (count + member) % 4 === 3 ? 6000 * rate : SMALL_BYTES),
    ),
  quiet: (cluster, member) => cluster.keepPutting(member, 4000, 1),
  small: (cluster, member) => cluster.keepPutting(member, SMALL_BYTES),
  none: () => {},
};

/** Returns every pattern of a family with every load, shuffled. The seed chooses the other settings. */
export function casesOf(family: keyof typeof FAMILIES, seed: number): Case[] {
  const random = new SeededRandom(seed);
  const cases = FAMILIES[family](seed).flatMap((pattern) =>
    Object.keys(LOADS).map((load) => ({
      pattern,
      load,
      clients:
        load === "quiet" || random.chance(0.5)
          ? [random.below(pattern.length)]
          : upTo(pattern.length),
      roundTripMs: random.pick([1, 20, 80]),
      // Only the faster rate carries the smallest probe.
      narrowRate: random.pick([4, 4, 4, 25]),
      hasTls: random.chance(0.25),
      seed: random.below(2 ** 31),
    })),
  );
  for (const each of cases) {
    each.hasManyTerms = each.seed % 2 === 1;
    each.age = ageOfCase(each.seed >> 1);
  }
  return cases.sort((a, b) => a.seed - b.seed);
}

export function runCase(given: Case) {
  const { pattern, load, clients, narrowRate } = given;
  const cluster = new LinkedCluster(pattern.length, given);
  cluster.inject(pattern);
  for (const member of clients) LOADS[load](cluster, member, narrowRate);
  if (load === "quiet")
    cluster.every(10, () => upTo(pattern.length).map((each) => cluster.put(each, SMALL_BYTES)));
  cluster.run(RUN_SECONDS);
  const { writes, elections } = cluster;
  const leases = cluster.leases();
  // The run may have ended during an election.
  if (cluster.leader() < 0) cluster.run(5);
  return { writes, elections, leases, hasLeader: cluster.leader() >= 0 };
}
