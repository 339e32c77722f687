/** Reads statistics of this process from the operating system. Missing values are undefined. */
import { readdirSync, readFileSync } from "node:fs";
import { IS_AOT } from "../../base/version.ts";

const CLOCK_TICKS_PER_SECOND = 100;

/** Name of the runtime, which metrics have instead of a version of Go. */
export const RUNTIME = `none (Bun ${Bun.version}${IS_AOT ? ", experimental AOT" : ""})`;

/** It is read once, because the kernel's boot time moves when the clock is set, and an alert counts each change. */
let knownStartSeconds: number | undefined;

export function processSample() {
  const cpu = process.cpuUsage();
  const memory = attempt(() => process.memoryUsage());
  const stat = ownStat();
  knownStartSeconds ??= startSeconds(stat);
  const network = attempt(() => readFileSync("/proc/self/net/netstat", "utf8")) ?? "";
  return {
    cpuSeconds: (cpu.user + cpu.system) / 1e6,
    residentBytes: memory?.rss,
    virtualBytes: stat === undefined ? undefined : Number(stat[20]),
    virtualBytesMax: limitOf("Max address space"),
    threads: stat === undefined ? undefined : Number(stat[17]),
    networkReceivedBytes: networkCounter(network, "InOctets"),
    networkSentBytes: networkCounter(network, "OutOctets"),
    openFiles: attempt(() => readdirSync("/proc/self/fd").length),
    openFilesMax: openFilesMax(),
    startSeconds: knownStartSeconds,
    runtime: RUNTIME,
    heapUsedBytes: memory?.heapUsed ?? 0,
    heapTotalBytes: memory?.heapTotal ?? 0,
  };
}

function attempt<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined; // not Linux
  }
}

export function openFilesMax(): number | undefined {
  return limitOf("Max open files");
}

/** Returns a soft limit of the process; 2^64 for "unlimited", like Go's metrics client. */
function limitOf(name: string): number | undefined {
  const limits = attempt(() => readFileSync("/proc/self/limits", "utf8")) ?? "";
  const soft = new RegExp(`^${name}\\s+(\\S+)`, "m").exec(limits)?.[1];
  if (soft === undefined) return undefined;
  return soft === "unlimited" ? 2 ** 64 : Number(soft);
}

/** Returns the fields of /proc/self/stat after the process name, starting with the third. */
function ownStat(): readonly string[] | undefined {
  return attempt(() => readFileSync("/proc/self/stat", "utf8").split(") ").at(-1)!.split(" "));
}

function startSeconds(stat: readonly string[] | undefined): number {
  const boot = /^btime (\d+)/m.exec(attempt(() => readFileSync("/proc/stat", "utf8")) ?? "")?.[1];
  if (boot === undefined || stat === undefined) return performance.timeOrigin / 1000;
  // `doctor` tells processes apart by this time, so it must differ for two that start within one tick.
  const withinTick = (performance.timeOrigin / 1000) % (1 / CLOCK_TICKS_PER_SECOND);
  return Number(boot) + Number(stat[19]) / CLOCK_TICKS_PER_SECOND + withinTick;
}

/** Reads a counter from a line of names and a line of numbers. */
function networkCounter(netstat: string, name: string): number | undefined {
  const [names, numbers] = [...netstat.matchAll(/^IpExt: (.*)$/gm)].map(([, row]) =>
    row!.split(" "),
  );
  const at = names?.indexOf(name) ?? -1;
  return at < 0 || numbers === undefined ? undefined : Number(numbers[at]);
}
