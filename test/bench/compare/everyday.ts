/** The load that most clusters have. `cairn bench` sends it to all members, from a process of its own. */
import type { LatencyJson } from "../../../src/cli/bench/report/load-report.ts";
import { cairnCommand } from "../../support/cairn-command.ts";
import type { Cluster } from "./cluster.ts";
import type { Figures } from "./load.ts";

const TIMEOUT_MS = 400_000;

/** Counts of failed requests, by their error. */
type Errors = Readonly<Record<string, number>>;

export async function lightPuts(cluster: Cluster, scale: number): Promise<Figures> {
  const { report, cost } = await runBench<{ latency: LatencyJson; errors: Errors }>(cluster, [
    ...["put", "--rate=100", `--duration=${20 * scale}s`, "--conns=3", "--clients=12"],
    ...["--val-size=256", "--key-space-size=1000"],
  ]);
  rejectErrors(report.errors);
  return { ...cost, p99Ms: report.latency.percentiles_ms[99]! };
}

export async function kubernetesNodes(cluster: Cluster, scale: number): Promise<Figures> {
  const args = ["kubernetes", `--nodes=${300 * scale}`, `--duration=${30 * scale}s`];
  const { report, cost } = await runBench<{ runs: { errors: Errors }[] }>(cluster, args);
  rejectErrors(report.runs[0]!.errors);
  return cost;
}

/** A store that fails requests has done less work, so its cost cannot be compared. */
function rejectErrors(errors: Errors): void {
  if (Object.keys(errors).length > 0) throw new Error(`requests failed: ${JSON.stringify(errors)}`);
}

/** Returns the report, the CPU time of all members, and the mean of their memory at the end. */
async function runBench<Report>(
  cluster: Cluster,
  args: readonly string[],
): Promise<{ report: Report; cost: Figures }> {
  await cluster.waitUntilHealthy();
  const startCpuMs = cluster.cpuMs();
  const cmd = [...cairnCommand("bench"), ...args, "--endpoints", cluster.urls.join(), "--json"];
  const child = Bun.spawn({ cmd, stderr: "pipe", timeout: TIMEOUT_MS });
  const [status, output, errors] = await Promise.all([
    child.exited,
    child.stdout.text(),
    child.stderr.text(),
  ]);
  if (status !== 0) throw new Error(`cairn bench exited with status ${status}: ${errors}`);
  const cpuSeconds = (cluster.cpuMs() - startCpuMs) / 1000;
  const kibibytes = cluster.readProcesses("status", "RssAnon");
  const anonymousMiB = kibibytes.reduce((a, b) => a + b) / kibibytes.length / 1024;
  return { report: JSON.parse(output), cost: { cpuSeconds, anonymousMiB } };
}
