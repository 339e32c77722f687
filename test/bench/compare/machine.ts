/** What a run's figures belong to: the machine with its disk, the two programs and the day. */
import { readFileSync } from "node:fs";
import { cpus, totalmem } from "node:os";
import { cairnBinary, cairnCommand } from "../../support/cairn-command.ts";
import { referenceProgram, repositoryDirectory } from "../../support/reference.ts";
import type { RunPlan } from "./run.ts";

interface DiskSeries {
  readonly latency: { readonly percentiles_ms: Readonly<Record<string, number>> };
}

export function etcdVersion(): string {
  return /etcd Version: (\S+)/.exec(output([referenceProgram("etcd"), "--version"]))![1]!;
}

export function digestsOf(aot: string | undefined): Record<string, string> {
  const paths = { etcd: referenceProgram("etcd"), cairn: cairnBinary(), aot };
  return Object.fromEntries(
    Object.entries(paths).flatMap(([name, path]) =>
      path ? [[name, Bun.SHA256.hash(readFileSync(path), "hex")]] : [],
    ),
  );
}

export function aboutRun({ directory }: RunPlan): string {
  const disk = JSON.parse(
    output([...cairnCommand("bench"), "disk", directory, "--json", "--seconds", "3"]),
  ) as { in_memory: boolean; series: DiskSeries[] };
  const sync = disk.series[0]!.latency.percentiles_ms;
  const memory = Math.round(totalmem() / 2 ** 30);
  const commit = output(["git", "-C", repositoryDirectory, "rev-parse", "--short", "HEAD"]);
  const place = disk.in_memory ? "a file system in memory (no real disk)" : "a disk";
  return [
    `Measured on ${new Date().toISOString().slice(0, 10)}: cairn at ${commit.trim()} beside etcd ${etcdVersion()}.`,
    `Machine: ${cpus().length} cores (${cpus()[0]!.model}), ${memory} GiB of memory,`,
    `${place} whose fdatasync takes ${sync["50"]} ms (p50) and ${sync["99"]} ms (p99).`,
  ].join("\n");
}

/** Returns a function that gives the percentage of CPU time that the hypervisor has withheld since this call. */
export function watchStealTime(): () => number {
  const read = () => {
    const [user, nice, system, , , irq, softirq, steal] = readFileSync("/proc/stat", "latin1")
      .split(/\s+/)
      .slice(1, 9)
      .map(Number);
    return { used: user! + nice! + system! + irq! + softirq!, stolen: steal! };
  };
  const before = read();
  return () => {
    const after = read();
    const stolen = after.stolen - before.stolen;
    return Math.round((1000 * stolen) / Math.max(1, stolen + after.used - before.used)) / 10;
  };
}

function output(cmd: readonly string[]): string {
  const { stdout, stderr, exitCode } = Bun.spawnSync([...cmd]);
  if (exitCode !== 0) throw new Error(`${cmd.join(" ")}: ${stderr.toString()}`);
  return stdout.toString();
}
