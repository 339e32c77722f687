/** The load that most clusters have. `cairn bench` sends it to all members, from a process of its own. */
import type { LatencyJson } from "../../../src/cli/bench/report/load-report.ts";
import { cairnCommand } from "../../support/cairn-command.ts";
import type { Cluster } from "./cluster.ts";
import type { Figures } from "./load.ts";

export const TIMEOUT_MS = 400_000;
const SMALL_PUTS = ["--conns=3", "--val-size=256", "--key-space-size=1000"];

interface Report {
  readonly latency: LatencyJson;
  /** Counts of failed requests, by their error. */
  readonly errors: Readonly<Record<string, number>>;
}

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

/** Returns the p99 latency, the CPU time of all members, and the mean of their memory at the end. */
export async function runPuts(cluster: Cluster, flags: readonly string[]): Promise<Figures> {
  await cluster.waitUntilHealthy();
  const startCpuMs = cluster.cpuMs();
  const args = ["put", ...flags, "--endpoints", cluster.urls.join(), "--json"];
  const child = Bun.spawn([...cairnCommand("bench"), ...args], {
    stderr: "pipe",
    timeout: TIMEOUT_MS,
  });
  const [status, output, stderr] = await Promise.all([
    child.exited,
    child.stdout.text(),
    child.stderr.text(),
  ]);
  if (status !== 0) throw new Error(`cairn bench exited with status ${status}: ${stderr}`);
  const cpuSeconds = (cluster.cpuMs() - startCpuMs) / 1000;
  const { latency, errors }: Report = JSON.parse(output);
  // A store that fails requests has done less work, so its cost cannot be compared.
  if (Object.keys(errors).length > 0) throw new Error(`requests failed: ${JSON.stringify(errors)}`);
  return { cpuSeconds, ...memoryOf(cluster), p99Ms: latency.percentiles_ms[99]! };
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
