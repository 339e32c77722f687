/**
 * Compares how many Kubernetes nodes etcd and cairn serve, each as three members with TLS:
 *
 *   bun test/bench/kubernetes.ts [--side cairn] [--seconds 340] [--need FACTOR] [--flags="--seed 2"]
 *
 * --flags is passed to `cairn bench kubernetes`. The searches share the time of --seconds; one that
 * runs out of time is interrupted, and its result is then a lower bound. With --need, the exit code
 * is 1 unless cairn serves at least that many times the nodes of etcd.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import type { LatencyJson } from "../../src/cli/bench/report/load-report.ts";
import { cairnCommand } from "../support/cairn-command.ts";
import type { MemberKind } from "../support/reference-etcd.ts";
import { Cluster, QUOTA_BYTES, writeCertificates } from "./compare/cluster.ts";

/**
 * A third of the default pods, replaced and listed three times as often. Each node causes the same
 * requests per second as with the defaults, but the store fills in a third of the time.
 */
const WORKLOAD = [
  ...["--pods-per-node", "10", "--pod-lifetime", "200s", "--list-interval", "33s"],
  ...["--duration", "9s", "--compact-interval", "3s"],
];

interface Series {
  readonly per_second: number;
  readonly latency: LatencyJson;
}

interface Report {
  /** Null if --flags includes --nodes. */
  readonly search: { served_nodes: number; limited_by: keyof typeof LIMITS } | null;
  readonly runs: readonly {
    readonly nodes: number;
    readonly served: boolean | null;
    readonly shortfall: string | null;
    readonly writes: Series;
    readonly events: Series;
    readonly lists: Series;
    readonly errors: Record<string, number>;
    readonly generator: { cores: number; delay_p99_ms: number };
  }[];
}

const LIMITS = {
  store: "",
  generator: " (a lower bound: the generator was a bottleneck)",
  size: " (a lower bound: more nodes would exceed the quota)",
  incomplete: " (a lower bound: the search did not finish)",
};

const { values: flags } = parseArgs({
  options: {
    side: { type: "string", default: "etcd,cairn" },
    seconds: { type: "string", default: "340" },
    need: { type: "string", default: "0" },
    flags: { type: "string", default: "" },
  },
});

const served = { etcd: Number.NaN, cairn: Number.NaN };
const sides = flags.side.split(",") as MemberKind[];
const endMs = performance.now() + Number(flags.seconds) * 1000;
for (const [index, side] of sides.entries()) {
  const limitMs = Math.max(1, Math.round((endMs - performance.now()) / (sides.length - index)));
  const { runs, search } = await measure(side, limitMs);
  for (const run of runs) console.log(`${side}, ${formatRun(run)}`);
  if (search === null) continue;
  served[side] = search.served_nodes;
  console.log(`${side}: ${search.served_nodes} nodes${LIMITS[search.limited_by]}`);
}
const ratio = served.cairn / served.etcd;
if (Number.isFinite(ratio)) console.log(`cairn serves ${ratio.toFixed(2)} times the nodes of etcd`);
const need = Number(flags.need);
if (need > 0 && !(Number.isFinite(ratio) && ratio >= need)) process.exitCode = 1;

async function measure(kind: MemberKind, limitMs: number): Promise<Report> {
  const directory = mkdtempSync(join(tmpdir(), "cairn-kubernetes-"));
  let cluster: Cluster | null = null;
  try {
    const certificates = await writeCertificates(directory);
    cluster = await Cluster.start(kind, 3, directory, certificates);
    const cmd = [
      ...[...cairnCommand("bench"), "kubernetes", "--json", ...WORKLOAD],
      ...["--endpoints", cluster.urls.join(), "--cacert", certificates.caFile],
      ...["--quota-backend-bytes", String(QUOTA_BYTES)],
      ...flags.flags.split(" ").filter((word) => word !== ""),
    ];
    const child = Bun.spawn({ cmd, stderr: "inherit", timeout: limitMs, killSignal: "SIGINT" });
    const [code, output] = await Promise.all([child.exited, child.stdout.text()]);
    if (output === "") throw new Error(`the benchmark of ${kind} exited with status ${code}`);
    if (code === 1) process.exitCode = 1;
    return JSON.parse(output);
  } finally {
    await cluster?.stop();
    rmSync(directory, { recursive: true, force: true });
  }
}

function formatRun(run: Report["runs"][number]): string {
  const p99 = ({ latency }: Series) => latency.percentiles_ms[99]!.toFixed(1);
  const { cores, delay_p99_ms } = run.generator;
  return [
    `${run.nodes} nodes: ${Math.round(run.writes.per_second)} writes/s`,
    `p99 in ms: writes ${p99(run.writes)}, events ${p99(run.events)}, lists ${p99(run.lists)}`,
    `generator: ${cores.toFixed(2)} cores, ${delay_p99_ms.toFixed(1)} ms late`,
    run.served === null ? "interrupted" : (run.shortfall ?? "served"),
    ...Object.keys(run.errors),
  ].join("; ");
}
