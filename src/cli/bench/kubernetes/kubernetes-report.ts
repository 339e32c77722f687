/** Report of `cairn bench kubernetes`: one run in detail, or a line for each run of a search. */
import { byteSizeText, tableText } from "../../output/index.ts";
import type { BarStyle } from "../report/bars.ts";
import type { LatencyRecorder } from "../report/latency-recorder.ts";
import { histogramText, latencyJson, rounded } from "../report/load-report.ts";
import type { BenchmarkPlan, BenchmarkResult } from "./benchmark.ts";
import {
  findShortfall,
  isGeneratorSaturated,
  LATENCY_LIMIT_MS,
  type RunResult,
} from "./run-result.ts";
import type { NodeSearch } from "./search.ts";

const CRITERION = `with a p99 below ${LATENCY_LIMIT_MS} ms for writes and for event delivery`;
const GENERATOR_WARNING =
  "Warning: the load generator was a bottleneck, so the store may be faster than shown.\n" +
  "Run the benchmark on a machine with an idle core.\n";

/** What kept a search from finding a larger number. */
type SearchLimit = "store" | "generator" | "size" | "incomplete";

export function kubernetesReportText(result: BenchmarkResult, style: BarStyle): string {
  const { runs, search } = result;
  if (runs.length === 0) return "";
  return search === null ? runText(runs[0]!, style) : searchText(runs, search);
}

export function kubernetesJson(
  plan: BenchmarkPlan,
  { runs, search, isInterrupted }: BenchmarkResult,
): Record<string, unknown> {
  const { workload } = plan;
  return {
    workload: "kubernetes",
    connections: plan.connections,
    duration_ms: plan.durationMs,
    pods_per_node: workload.podsPerNode,
    pod_lifetime_ms: workload.podLifetimeMs,
    list_interval_ms: workload.listIntervalMs,
    compact_interval_ms: workload.compactIntervalMs,
    seed: workload.seed,
    latency_limit_ms: LATENCY_LIMIT_MS,
    interrupted: isInterrupted,
    search: search && {
      served_nodes: search.served,
      rejected_nodes: search.rejected,
      limited_by: findLimit(runs, search),
    },
    runs: runs.map(runJson),
  };
}

function runJson(run: RunResult): Record<string, unknown> {
  const series = (latencies: LatencyRecorder) => ({
    per_second: rounded(perSecond(run, latencies.count)),
    latency: latencyJson(latencies),
  });
  const shortfall = run.isInterrupted ? null : findShortfall(run);
  return {
    nodes: run.nodes,
    pods: run.pods,
    served: run.isInterrupted ? null : shortfall === null,
    shortfall,
    elapsed_ms: rounded(run.elapsedMs),
    ended_early: run.endedEarly,
    writes: {
      ...series(run.writes),
      leases: run.leaseWrites,
      pods: run.podWrites,
      value_bytes: run.valueBytes,
      never_sent: run.unsent,
    },
    events: { ...series(run.events), ...run.delivery },
    reads: { ...series(run.reads), progress_requests: run.progressRequests },
    lists: { ...series(run.lists), pages: run.listPages, method: run.listMethod },
    key_lists: series(run.keyLists),
    compactions: run.compactions,
    errors: Object.fromEntries(run.errors.rows().map(({ text, count }) => [text, count])),
    error_count: run.errors.total,
    generator: {
      cores: rounded(run.generatorCores),
      delay_p99_ms: rounded(run.generatorDelayMs),
      bottleneck: isGeneratorSaturated(run),
    },
  };
}

function runText(run: RunResult, style: BarStyle): string {
  const { lost, unexpected, undelivered } = run.delivery;
  const series = {
    writes: run.writes,
    events: run.events,
    reads: run.reads,
    lists: run.lists,
    "key lists": run.keyLists,
  };
  const rows = Object.entries(series).map(([name, latencies]) => [
    name,
    String(latencies.count),
    perSecond(run, latencies.count).toFixed(1),
    ...[50, 99, 100].map((percent) => percentileText(latencies, percent)),
  ]);
  const summary = [
    "Summary:",
    `  Cluster:      ${run.nodes} nodes, ${run.pods} pods`,
    `  Total:        ${(run.elapsedMs / 1000).toFixed(1)} secs`,
    `  Writes:       ${run.leaseWrites} to leases, ${run.podWrites} to pods, ` +
      `${run.unsent} never sent; ${byteSizeText(Math.round(perSecond(run, run.valueBytes)))}/s`,
    `  Events:       ${lost} lost, ${unexpected} unexpected, ${undelivered} not delivered`,
    `  Reads:        ${run.progressRequests} progress requests`,
    `  Lists:        ${run.listPages} pages through ${run.listMethod}`,
    `  Compactions:  ${run.compactions}`,
    `  Generator:    ${run.generatorCores.toFixed(2)} cores, ` +
      `p99 of its own delay ${run.generatorDelayMs.toFixed(1)} ms`,
    "",
  ];
  const parts = [
    summary.join("\n"),
    tableText(["", "count", "per second", "p50 ms", "p99 ms", "max ms"], rows),
  ];
  for (const [name, latencies] of [
    ["Write", run.writes],
    ["Event", run.events],
  ] as const) {
    if (latencies.count === 0) continue;
    parts.push(`${name} latency histogram (seconds, up to):\n${histogramText(latencies, style)}`);
  }
  parts.push(...errorTexts([run]));
  const shortfall = findShortfall(run);
  if (run.isInterrupted) parts.push("The run was interrupted.\n");
  else if (shortfall === null) parts.push(`The store served ${run.nodes} nodes ${CRITERION}.\n`);
  else parts.push(`The store did not serve ${run.nodes} nodes ${CRITERION}: ${shortfall}.\n`);
  if (isGeneratorSaturated(run)) parts.push(GENERATOR_WARNING);
  return parts.join("\n");
}

function searchText(runs: readonly RunResult[], search: NodeSearch): string {
  const headings = ["nodes", "writes/s", "write p99", "event p99", "list p99", "own p99", "result"];
  const rows = runs.map((run) => [
    String(run.nodes),
    perSecond(run, run.writes.count).toFixed(1),
    ...[run.writes, run.events, run.lists].map((latencies) => percentileText(latencies, 99)),
    run.generatorDelayMs.toFixed(1),
    run.isInterrupted ? "interrupted" : (findShortfall(run) ?? "served"),
  ]);
  const verdict =
    search.served === 0
      ? `The store did not serve even the smallest tested number of nodes ${CRITERION}.\n`
      : `The store served ${search.served} nodes ${CRITERION}.\n`;
  const limits: Record<SearchLimit, string> = {
    store: search.served === 0 ? "" : `It did not serve ${search.rejected} nodes.\n`,
    generator: GENERATOR_WARNING,
    size: "More nodes would exceed the database quota or the maximum number of pods.\n",
    incomplete: "The search is incomplete, so the store may serve more.\n",
  };
  return [
    `Runs (latencies in ms; "own" is the generator's delay):\n${tableText(headings, rows)}`,
    `Lists were read through ${runs[0]!.listMethod}.\n`,
    ...errorTexts(runs),
    verdict + limits[findLimit(runs, search)],
  ].join("\n");
}

function findLimit(runs: readonly RunResult[], search: NodeSearch): SearchLimit {
  if (search.next !== null) return "incomplete";
  if (search.rejected === null) return "size";
  const deciding = runs.filter(({ nodes }) => nodes === search.rejected);
  return deciding.some(isGeneratorSaturated) ? "generator" : "store";
}

function errorTexts(runs: readonly RunResult[]): string[] {
  return runs
    .filter(({ errors }) => errors.total > 0)
    .map(({ nodes, errors }) => {
      const lines = errors.rows().map(({ text, count }) => `  [${count}] ${text}\n`);
      return `Errors with ${nodes} nodes:\n${lines.join("")}`;
    });
}

function percentileText(latencies: LatencyRecorder, percent: number): string {
  return latencies.count === 0 ? "-" : latencies.percentileMs(percent).toFixed(1);
}

function perSecond({ elapsedMs }: RunResult, count: number): number {
  return elapsedMs > 0 ? (count * 1000) / elapsedMs : 0;
}
