// Runs one test file within limits that do not depend on the load of the machine.

import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";

export interface Usage {
  cpuMs: number;
  /** Time in which the main thread slept, which excludes waiting for a core or the disk. */
  idleMs: number;
  memoryBytes: number;
}

export interface TestRun {
  /** "failed", the name of the exceeded limit, or null if the tests passed. */
  readonly failure: string | null;
  readonly usage: Usage;
}

const POLL_MS = 100;
const CLOCK_TICK_MS = 10;

export const UNMUTATED_LIMITS: Usage = { cpuMs: 600_000, idleMs: 120_000, memoryBytes: 2 ** 33 };

export function limitsFor(unmutated: Usage): Usage {
  return {
    cpuMs: 2000 + 4 * unmutated.cpuMs,
    idleMs: 5000 + 4 * unmutated.idleMs,
    memoryBytes: 2 ** 30 + 2 * unmutated.memoryBytes,
  };
}

function poll(pid: number, usage: Usage): void {
  // See proc_pid_stat(5). The fields after the command's name begin with the state.
  const fields = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ").at(-1).split(" ");
  if (fields[0] === "S") usage.idleMs += POLL_MS;
  usage.cpuMs = (Number(fields[11]) + Number(fields[12])) * CLOCK_TICK_MS;
  const peak = /VmHWM:\s*(\d+) kB/.exec(readFileSync(`/proc/${pid}/status`, "utf8"));
  if (peak !== null) usage.memoryBytes = Number(peak[1]) * 1024;
}

export async function runTest(
  root: string,
  path: string,
  limits: Usage,
  flags: string[] = [],
): Promise<TestRun> {
  // A test that is stopped early leaves its files behind.
  const scratch = mkdtempSync(join(root, "t"));
  const options = ["--env-file=test/support/runtime.env", "--bail", "--timeout=0", "--no-orphans"];
  const child = Bun.spawn([process.execPath, "test", ...options, ...flags, `./${path}`], {
    cwd: root,
    env: { ...process.env, TMPDIR: scratch },
    stdio: ["ignore", "ignore", "ignore"],
  });
  const usage = { cpuMs: 0, idleMs: 0, memoryBytes: 0 };
  let exceeded: string | undefined;
  const timer = setInterval(() => {
    try {
      poll(child.pid, usage);
    } catch (error) {
      // The process may have just exited.
      if (error.code !== "ENOENT" && error.code !== "ESRCH") throw error;
    }
    exceeded ??= Object.keys(limits).find((name) => usage[name] > limits[name]);
    if (exceeded !== undefined) child.kill("SIGKILL");
  }, POLL_MS);
  const code = await child.exited;
  clearInterval(timer);
  // An interrupt reaches the child too, and must not be recorded as a failure.
  if (child.signalCode === "SIGINT" || child.signalCode === "SIGTERM") process.exit(1);
  rmSync(scratch, { recursive: true, force: true });
  usage.cpuMs = Number(child.resourceUsage().cpuTime.total) / 1000;
  return { failure: code === 0 ? null : (exceeded ?? "failed"), usage };
}
