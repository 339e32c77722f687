/** Runs the scenarios. Each measurement alternates between etcd and cairn, so that a noisy period affects both. */
import { mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { Cluster, writeCertificates } from "./cluster.ts";
import type { Figures } from "./load.ts";
import { watchStealTime } from "./machine.ts";
import { type Round, runRounds, type Store } from "./rounds.ts";
import type { Measurement, Scenario } from "./workloads.ts";

export interface RunPlan {
  readonly scenarios: readonly Scenario[];
  readonly rounds: number;
  /** The factor for durations and sizes. */
  readonly scale: number;
  /** Where the members have their data. */
  readonly directory: string;
  /** The path of the AOT executable, if it is measured too. */
  readonly aot?: string;
}

export interface Result {
  readonly etcd: Figures;
  readonly cairn: Figures;
  readonly aot?: Figures;
  readonly rounds: number;
  /** The highest figures of any round. A median would hide an incident that only one round had. */
  readonly highest: { readonly etcd: Figures; readonly cairn: Figures };
  /** For each figure, the lowest and the highest ratio of cairn to etcd within one round. */
  readonly spread: Readonly<Record<string, readonly [number, number]>>;
}

export interface RunListener {
  onResult(measurement: Measurement, rounds: Round[]): void;
  /** A measurement that could not be made; the run goes on with the next one. */
  onFailure(where: string, failure: unknown): void;
}

/** The scenarios with their own number of rounds have their own tables, and run only the default executable. */
function storesOf({ aot }: RunPlan, { rounds }: Scenario): Store[] {
  return aot === undefined || rounds !== undefined ? ["etcd", "cairn"] : ["etcd", "cairn", "aot"];
}

export async function runAll(plan: RunPlan, listener: RunListener): Promise<void> {
  const directory = mkdtempSync(join(plan.directory, "cairn-compare-"));
  process.on("exit", () => rmSync(directory, { recursive: true, force: true }));
  for (const scenario of plan.scenarios) {
    try {
      await runScenario({ ...plan, directory }, scenario, listener);
    } catch (failure) {
      listener.onFailure(scenario.name, failure);
    }
  }
}

async function runScenario(
  plan: RunPlan,
  scenario: Scenario,
  listener: RunListener,
): Promise<void> {
  if (scenario.isCold) {
    return measureInTurns(plan, scenario, listener, (kind, measurement) =>
      withCluster(plan, scenario, kind, (cluster) => measurement.measure(cluster, plan.scale)),
    );
  }
  const startRest = (clusters: Partial<Record<Store, Cluster>>): Promise<void> => {
    const next = storesOf(plan, scenario).find((kind) => !(kind in clusters));
    if (next !== undefined) {
      return withCluster(plan, scenario, next, (cluster) =>
        startRest({ ...clusters, [next]: cluster }),
      );
    }
    return measureInTurns(plan, scenario, listener, (kind, measurement) =>
      measurement.measure(clusters[kind]!, plan.scale),
    );
  };
  return startRest({});
}

async function withCluster<Value>(
  plan: RunPlan,
  { members, wrapper, Host, flags, isMutualTls, prepare }: Scenario,
  kind: Store,
  use: (cluster: Cluster) => Promise<Value>,
): Promise<Value> {
  const directory = mkdtempSync(join(plan.directory, `${kind}-`));
  let cluster: Cluster | null = null;
  try {
    const certificates = isMutualTls ? await writeCertificates(directory) : null;
    cluster = await Cluster.start(
      kind === "aot" ? "cairn" : kind,
      members,
      directory,
      certificates,
      {
        command: kind === "aot" ? [plan.aot!, "server"] : undefined,
        wrapper,
        Host,
        flags,
        isMutualTls,
      },
    );
    await prepare?.(cluster, plan.scale);
    return await use(cluster);
  } finally {
    await cluster?.stop();
    cluster?.removeHosts();
    rmSync(directory, { recursive: true, force: true });
  }
}

async function measureInTurns(
  plan: RunPlan,
  scenario: Scenario,
  listener: RunListener,
  runRound: (kind: Store, measurement: Measurement) => Promise<Figures>,
): Promise<void> {
  for (const measurement of scenario.measurements) {
    let kind: Store = "etcd";
    try {
      for (let i = 0; i < (measurement.warmUpRounds ?? 0) * plan.scale; i++)
        for (kind of storesOf(plan, scenario)) await runRound(kind, measurement);
      const rounds = await runRounds(
        Math.min(plan.rounds, scenario.rounds ?? Infinity),
        async () => {
          const readWithheld = watchStealTime();
          const figures: Partial<Record<Store, Figures>> = {};
          for (kind of storesOf(plan, scenario)) figures[kind] = await runRound(kind, measurement);
          return { withheldPercent: readWithheld(), ...figures };
        },
      );
      listener.onResult(measurement, rounds);
    } catch (failure) {
      listener.onFailure(`${measurement.name}, ${kind}`, failure);
    }
  }
}

export function resultOf(rounds: readonly Round[]): Result {
  const of = (kind: Store) => rounds.flatMap((round) => (!round.isDiscarded && round[kind]) || []);
  return summarize(of("etcd"), of("cairn"), of("aot"));
}

export function summarize(
  etcd: readonly Figures[],
  cairn: readonly Figures[],
  aot: readonly Figures[] = [],
): Result {
  const spread = Object.keys(cairn[0]!).map((key) => {
    const ratios = cairn.map((figures, round) => figures[key]! / etcd[round]![key]!);
    return [key, [Math.min(...ratios), Math.max(...ratios)]];
  });
  const rounds = cairn.length;
  return {
    etcd: medians(etcd),
    cairn: medians(cairn),
    aot: aot.length > 0 ? medians(aot) : undefined,
    rounds,
    highest: { etcd: maxima(etcd), cairn: maxima(cairn) },
    spread: Object.fromEntries(spread),
  };
}

function maxima(rounds: readonly Figures[]): Figures {
  return Object.fromEntries(
    Object.keys(rounds[0]!).map((key) => [key, Math.max(...rounds.map((each) => each[key]!))]),
  );
}

/** Of each figure by itself. */
export function medians(rounds: readonly Figures[]): Figures {
  const keys = Object.keys(rounds[0]!);
  return Object.fromEntries(
    keys.map((key) => {
      const sorted = rounds.map((figures) => figures[key]!).sort((a, b) => a - b);
      const middle = sorted.length >> 1;
      const isOdd = sorted.length % 2 === 1;
      return [key, isOdd ? sorted[middle]! : (sorted[middle - 1]! + sorted[middle]!) / 2];
    }),
  );
}
