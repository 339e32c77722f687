/** The load that most clusters have. `cairn bench` sends it to all members, from a process of its own. */
import type { LatencyJson } from "../../../src/cli/bench/report/load-report.ts";
import { cairnCommand } from "../../support/cairn-command.ts";
import type { Cluster } from "./cluster.ts";
import type { Figures } from "./load.ts";

export const TIMEOUT_MS = 400_000;
const SMALL_PUTS = ["--conns=3", "--val-size=256", "--key-space-size=1000"];

/** Counts of failed requests, by their error. */
type Errors = Readonly<Record<string, number>>;

export function lightPuts(cluster: Cluster, scale: number): Promise<Figures> {
  return runPuts(cluster, [
    "--rate=100",
    `--duration=${20 * scale}s`,
    "--clients=12",
    ...SMALL_PUTS,
  ]);
}

/** Sends as many puts as five minutes of the light load would, and lets the members settle. */
export async function warmUp(cluster: Cluster, scale: number): Promise<void> {
  await runPuts(cluster, [`--total=${30_000 * scale}`, "--clients=3", ...SMALL_PUTS]);
  await Bun.sleep(6000 * scale);
}

export async function runPuts(cluster: Cluster, flags: readonly string[]): Promise<Figures> {
  const args = ["put", ...flags];
  const { report, cost } = await runBench<{ latency: LatencyJson; errors: Errors }>(cluster, args);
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
  return { report: JSON.parse(output), cost: { cpuSeconds, ...memoryOf(cluster) } };
}

/** Returns the mean of the members' anonymous memory. */
export function anonymousMiB(cluster: Cluster): number {
  return meanMiB(cluster, "RssAnon");
}

export function memoryOf(cluster: Cluster): Figures {
  return { anonymousMiB: anonymousMiB(cluster), residentMiB: meanMiB(cluster, "VmRSS") };
}

function meanMiB(cluster: Cluster, field: string): number {
  const kibibytes = cluster.readProcesses("status", field);
  return kibibytes.reduce((a, b) => a + b) / kibibytes.length / 1024;
}
