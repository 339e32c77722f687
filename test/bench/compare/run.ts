/** Runs the scenarios. Each measurement alternates between etcd and cairn, so that a noisy period affects both. */
import { mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { MemberKind } from "../../support/reference-etcd.ts";
import { Cluster, writeCertificates } from "./cluster.ts";
import type { Figures } from "./load.ts";
import type { Measurement, Scenario } from "./workloads.ts";

export interface RunPlan {
  readonly scenarios: readonly Scenario[];
  readonly rounds: number;
  /** The factor for durations and sizes. */
  readonly scale: number;
  /** Where the members have their data. */
  readonly directory: string;
}

export interface Result {
  readonly etcd: Figures;
  readonly cairn: Figures;
  readonly rounds: number;
  /** For each figure, the lowest and the highest ratio of cairn to etcd within one round. */
  readonly spread: Readonly<Record<string, readonly [number, number]>>;
}

export interface RunListener {
  onResult(measurement: Measurement, result: Result): void;
  /** A measurement that could not be made; the run goes on with the next one. */
  onFailure(where: string, failure: unknown): void;
}

const KINDS: readonly MemberKind[] = ["etcd", "cairn"];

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
  return withCluster(plan, scenario, "etcd", (etcd) =>
    withCluster(plan, scenario, "cairn", (cairn) =>
      measureInTurns(plan, scenario, listener, (kind, measurement) =>
        measurement.measure(kind === "etcd" ? etcd : cairn, plan.scale),
      ),
    ),
  );
}

async function withCluster<Value>(
  plan: RunPlan,
  { members, wrapper, Host, flags, isMutualTls, prepare }: Scenario,
  kind: MemberKind,
  use: (cluster: Cluster) => Promise<Value>,
): Promise<Value> {
  const directory = mkdtempSync(join(plan.directory, `${kind}-`));
  let cluster: Cluster | null = null;
  try {
    const certificates = isMutualTls ? await writeCertificates(directory) : null;
    cluster = await Cluster.start(kind, members, directory, certificates, {
      wrapper,
      Host,
      flags,
      isMutualTls,
    });
    await prepare?.(cluster, plan.scale);
    return await use(cluster);
  } finally {
    await cluster?.stop();
    cluster?.removeHosts();
    rmSync(directory, { recursive: true, force: true });
  }
}

async function measureInTurns(
  { rounds }: RunPlan,
  { measurements, hasOneRound }: Scenario,
  listener: RunListener,
  runRound: (kind: MemberKind, measurement: Measurement) => Promise<Figures>,
): Promise<void> {
  for (const measurement of measurements) {
    const figures: Record<MemberKind, Figures[]> = { etcd: [], cairn: [] };
    let kind: MemberKind = "etcd";
    try {
      for (let round = 0; round < (hasOneRound ? 1 : rounds); round++) {
        for (kind of KINDS) figures[kind].push(await runRound(kind, measurement));
      }
      listener.onResult(measurement, summarize(figures.etcd, figures.cairn));
    } catch (failure) {
      listener.onFailure(`${measurement.name}, ${kind}`, failure);
    }
  }
}

export function summarize(etcd: readonly Figures[], cairn: readonly Figures[]): Result {
  const spread = Object.keys(cairn[0]!).map((key) => {
    const ratios = cairn.map((figures, round) => figures[key]! / etcd[round]![key]!);
    return [key, [Math.min(...ratios), Math.max(...ratios)]];
  });
  const rounds = cairn.length;
  return { etcd: medians(etcd), cairn: medians(cairn), rounds, spread: Object.fromEntries(spread) };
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
