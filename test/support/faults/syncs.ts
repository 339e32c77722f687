// Delays or fails the syncs of a process with strace, which also makes its other system calls slower.

import { readFileSync } from "node:fs";
import { until } from "../until.ts";

export function canAlterSyncs(): boolean {
  return process.getuid?.() === 0 && Bun.which("strace") !== null;
}

/** Returns strace's options for an injection such as `delay_enter=5ms` or `error=EIO`. */
export function syncOptions(injection: string): string[] {
  const calls = ["-e", "trace=fsync,fdatasync", "-e", `inject=fsync,fdatasync:${injection}`];
  return ["-f", "-qq", "-o", "/dev/null", ...calls];
}

/** Returns a function that ends the injection, and lets the waiting syncs proceed. */
export async function alterSyncs(pid: number, injection: string): Promise<() => Promise<void>> {
  const tracer = Bun.spawn(["strace", ...syncOptions(injection), "-p", String(pid)]);
  const end = () => tracer.kill("SIGKILL");
  process.on("exit", end);
  await until(() => {
    if (tracer.exitCode !== null) throw new Error(`strace could not attach to ${pid}`);
    return /^TracerPid:\s*[1-9]/m.test(readFileSync(`/proc/${pid}/status`, "latin1"));
  });
  return async () => {
    process.off("exit", end);
    end();
    await tracer.exited;
  };
}
