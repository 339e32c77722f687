/** Stores the results of the current run, and generates the published tables from them. Run it to rewrite the tables. */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { repositoryDirectory } from "../../support/reference.ts";
import { COST_SCENARIOS } from "./costs.ts";
import { DEGRADED_SCENARIOS } from "./degraded/scenarios.ts";
import { readmeText } from "./readme.ts";
import { costsText, degradedText, kubernetesText, replaceGenerated, reportText } from "./report.ts";
import { isDisturbed, type Round, WITHHELD_PERCENT_MAX } from "./rounds.ts";
import { resultOf } from "./run.ts";
import { KUBERNETES_SCENARIOS, SCENARIOS } from "./workloads.ts";

export const TABLES = {
  healthy: SCENARIOS,
  kubernetes: KUBERNETES_SCENARIOS,
  costs: COST_SCENARIOS,
  degraded: DEGRADED_SCENARIOS,
};
export type Table = keyof typeof TABLES;

export interface StoredRun {
  /** The day, the commit and the machine. */
  readonly about: string;
  readonly etcdVersion: string;
  readonly etcdBuild: string;
  /** The SHA-256 digest of each executable. */
  readonly digests: Record<string, string>;
  /** The rounds of each measurement that did not fail, by its name. */
  readonly rounds: Record<string, Round[]>;
}

const fileOf = (table: Table) => `test/bench/compare/results/${table}.json`;
const measurementsOf = (table: Table) => TABLES[table].flatMap(({ measurements }) => measurements);

/** JSON has no infinite numbers, so such figures are stored as strings. */
export function storeRun(table: Table, run: StoredRun, root = repositoryDirectory): void {
  const rounds = Object.fromEntries(
    measurementsOf(table).map(({ name }) => [name, run.rounds[name]]),
  );
  const encode = (_key, value) =>
    typeof value === "number" && !Number.isFinite(value) ? String(value) : value;
  const path = join(root, fileOf(table));
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, `${JSON.stringify({ ...run, rounds }, encode, 2)}\n`);
}

function readRun(table: Table, root: string): StoredRun {
  return JSON.parse(readFileSync(join(root, fileOf(table)), "utf8"), (_key, value) =>
    value === "Infinity" || value === "NaN" ? Number(value) : value,
  );
}

/** Returns the tables that have stored results. */
export function storedTables(): Table[] {
  const tables = Object.keys(TABLES) as Table[];
  return tables.filter((table) => existsSync(join(repositoryDirectory, fileOf(table))));
}

/** Returns the version of etcd in a published table if it is newer than `version`. */
export function newerPublishedEtcd(table: Table, version: string): string | undefined {
  if (!storedTables().includes(table)) return undefined;
  const published = readRun(table, repositoryDirectory).etcdVersion;
  return Bun.semver.order(published, version) > 0 ? published : undefined;
}

export function describeRounds(rounds: StoredRun["rounds"]): string {
  const all = Object.values(rounds).flat();
  const kept = all.filter(({ isDiscarded }) => !isDiscarded);
  const highest = Math.max(0, ...kept.map(({ withheldPercent }) => withheldPercent));
  return (
    `The hypervisor withheld at most ${highest} % of the CPU time in the ${kept.length} rounds that count, ` +
    `and over ${WITHHELD_PERCENT_MAX} % in ${kept.filter(isDisturbed).length} of them. ` +
    `Repeated rounds: ${all.length - kept.length}.`
  );
}

/** Describes the conditions of a run. The later tables on the page repeat them only if they differ from the first one's. */
function describeConditions(table: Table, run: StoredRun, root: string): string {
  const first = readRun("healthy", root);
  const isSame =
    table !== "healthy" && run.about === first.about && run.etcdBuild === first.etcdBuild;
  const lines = isSame
    ? ["The machine and the builds are the same as in the first table."]
    : [run.about, run.etcdBuild];
  const rounds = Object.values(run.rounds).flat();
  if (rounds.some((round) => !round.isDiscarded && isDisturbed(round))) {
    lines.push(
      `In some rounds, the hypervisor withheld over ${WITHHELD_PERCENT_MAX} % of the CPU time.`,
    );
  }
  return [...lines, `The data is in \`${fileOf(table)}\`.`].join("\n");
}

/** Returns the path of each page that shows these results, with the text that it must have. */
export function generatedPages(table: Table, root = repositoryDirectory): [string, string][] {
  const run = readRun(table, root);
  const results = new Map(
    measurementsOf(table)
      .filter(({ name }) => name in run.rounds)
      .map((each) => [each, resultOf(run.rounds[each.name])]),
  );
  const about = describeConditions(table, run, root);
  const page = (name: string, text: string, command?: string): [string, string] => {
    const path = join(root, name);
    return [path, replaceGenerated(readFileSync(path, "utf8"), text, command)];
  };
  if (table === "kubernetes")
    return [
      page("docs/benchmarks.md", kubernetesText(about, results), "the Kubernetes comparison"),
    ];
  if (table === "costs")
    return [page("docs/benchmarks.md", costsText(about, results), "the comparison of costs")];
  if (table === "degraded")
    return [page("docs/benchmarks.md", degradedText(about, results), "the degraded comparison")];
  return [
    page("docs/benchmarks.md", reportText(about, results)),
    page("README.md", readmeText(run.etcdVersion, results)),
  ];
}

export function publish(table: Table): void {
  for (const [path, text] of generatedPages(table)) {
    writeFileSync(path, text);
    console.log(`written: ${path}`);
  }
}

if (import.meta.main) for (const table of storedTables()) publish(table);
