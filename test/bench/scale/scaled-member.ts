/** A member that is measured: its memory, how long it took to serve, and the load beside it. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { cairnCommand } from "../../support/cairn-command.ts";
import { type MemberPorts, memberFlags } from "../../support/reference-etcd.ts";

const POLL_MS = 5;
const CLOCK_TICK_MS = 10;
/** Nothing that is measured here may take longer to start. */
const START_MS_MAX = 600_000;

export interface ScaledMember {
  readonly port: number;
  readonly pid: number;
  /** From the start of the process until it answered a read. */
  readonly startMs: number;
  /** The processor time that all its threads took so far. */
  cpuMs(): number;
  /** Memory that the kernel cannot drop. */
  anonymousBytes(): number;
  residentMb(): string;
  /** What 500 puts a second take for some seconds, in milliseconds. */
  putsBeside(): Promise<{ p50: number; p99: number }>;
  /** Puts as many as it can until it is killed. */
  heavyPuts(): { kill(): void };
  stop(): Promise<void>;
  kill(): Promise<void>;
}

export async function startScaled(
  program: readonly string[],
  directory: string,
  ports: MemberPorts,
): Promise<ScaledMember> {
  const flags = ["--quota-backend-bytes=-1", "--log-level=error", "--max-request-bytes=4000000"];
  const options = { kind: "cairn", flags } as const;
  const cmd = [...program, ...memberFlags(options, ports, join(directory, "data"))];
  const startedMs = performance.now();
  const child = Bun.spawn({ cmd, cwd: directory, stdout: "ignore", stderr: "inherit" });
  const url = `http://127.0.0.1:${ports.client}`;
  while (!(await answers(url))) {
    if (child.exitCode !== null) throw new Error(`the member ended with ${child.exitCode}`);
    if (performance.now() - startedMs > START_MS_MAX) throw new Error("the member does not serve");
    await Bun.sleep(POLL_MS);
  }
  const end = async (signal: NodeJS.Signals) => {
    child.kill(signal);
    await child.exited;
  };
  return {
    port: ports.client,
    pid: child.pid,
    startMs: performance.now() - startedMs,
    cpuMs: () => cpuMs(child.pid),
    anonymousBytes: () => residentBytes(child.pid, "RssAnon"),
    residentMb: () => `${Math.round(residentBytes(child.pid) / 1e6)} MB`,
    putsBeside: () => pacedPuts(ports.client),
    heavyPuts: () => bench(ports.client, ["--conns=8", "--clients=64", "--duration=60s"]),
    stop: () => end("SIGTERM"),
    kill: () => end("SIGKILL"),
  };
}

async function answers(url: string): Promise<boolean> {
  try {
    const body = '{"key":"aw=="}';
    return (await fetch(`${url}/v3/kv/range`, { method: "POST", body })).ok;
  } catch {
    return false;
  }
}

function cpuMs(pid: number): number {
  const fields = readFileSync(`/proc/${pid}/stat`, "latin1").split(") ").at(-1)!.split(" ");
  return (Number(fields[11]) + Number(fields[12])) * CLOCK_TICK_MS;
}

function residentBytes(pid: number, field = "VmRSS"): number {
  const status = readFileSync(`/proc/${pid}/status`, "latin1");
  return Number(new RegExp(`^${field}:\\s+(\\d+)`, "m").exec(status)![1]) * 1024;
}

function bench(port: number, flags: readonly string[]) {
  const load = ["put", "--endpoints", `127.0.0.1:${port}`, "--json", "--key-space-size=100000"];
  return Bun.spawn({
    cmd: [...cairnCommand("bench"), ...load, "--key-size=16", "--val-size=256", ...flags],
    stdout: "pipe",
    stderr: "ignore",
  });
}

async function pacedPuts(port: number): Promise<{ p50: number; p99: number }> {
  const run = bench(port, ["--rate=500", "--clients=50", "--conns=5", "--duration=10s"]);
  const report = JSON.parse(await new Response(run.stdout).text());
  return { p50: report.latency.percentiles_ms["50"], p99: report.latency.percentiles_ms["99"] };
}
