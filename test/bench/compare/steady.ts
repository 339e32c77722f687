/** Small puts at a steady rate, timed from when each was due, while child processes do something heavy beside them. */
import { connectTo } from "../../../src/cli/bench/load/connection-set.ts";
import { LoadRun } from "../../../src/cli/bench/load/load-run.ts";
import { putSource } from "../../../src/cli/bench/load/request-source.ts";
import { BunClock } from "../../../src/io/bun/index.ts";
import { cairnCommand } from "../../support/cairn-command.ts";
import { referenceProgram } from "../../support/reference.ts";
import type { Cluster } from "./cluster.ts";
import { checked, type Figures, KEY_PREFIX, ROUND_SECONDS } from "./load.ts";

const RATE_PER_SECOND = 500;
const CLIENTS = 50;
const CONNECTIONS = 5;
const EVENTS_PER_SECOND = 100;
export const LISTED_KEYS = 20_000;

/** The command of the heavy work; it lasts for `seconds` or is started again and again. */
export type Beside = (cluster: Cluster, seconds: number) => string[];

export function measureSteady(beside: Beside, isOnce = false) {
  return async (cluster: Cluster, scale: number): Promise<Figures> => {
    const seconds = Math.ceil(ROUND_SECONDS * scale);
    const plan = {
      clients: CLIENTS,
      connections: CONNECTIONS,
      total: Number.POSITIVE_INFINITY,
      durationMs: seconds * 1000,
      ratePerSecond: RATE_PER_SECOND,
    };
    const keys = { keyBytes: 8, keySpaceSize: 1000, isSequential: false, random: Math.random };
    const run = new LoadRun(connectTo(cluster.target), plan, putSource(keys, 64), new BunClock());
    await run.connect();
    const work = repeat(beside(cluster, seconds), isOnce);
    const { latencies } = checked(await run.run());
    await work.end();
    return { p99Ms: latencies.percentileMs(99) };
  };
}

/** Runs a command at least once, and again until `end` unless once is enough. */
function repeat(command: readonly string[], isOnce: boolean) {
  let isOver = false;
  const work = (async () => {
    do {
      const code = await Bun.spawn(command, { stdout: "ignore", stderr: "ignore" }).exited;
      if (code !== 0) throw new Error(`${command.join(" ")} ended with ${code}`);
    } while (!isOver && !isOnce);
  })();
  work.catch(() => {}); // end() tells it.
  return {
    end() {
      isOver = true;
      return work;
    },
  };
}

export const lists: Beside = (cluster, seconds) => [
  ...benchCommand(cluster, "range", seconds),
  ...["--clients", "4", "--conns", "4", "--limit", String(LISTED_KEYS)],
  ...[KEY_PREFIX, `${KEY_PREFIX.slice(0, -1)}0`],
];

export const watchers: Beside = (cluster, seconds) => [
  ...benchCommand(cluster, "watch-latency"),
  ...["--streams", "20", "--watchers-per-stream", "100", "--conns", "5"],
  ...["--put-rate", String(EVENTS_PER_SECOND)],
  ...["--put-total", String(EVENTS_PER_SECOND * seconds)],
];

/** etcd's own etcdctl for both. */
export const defrag: Beside = (cluster) => [
  referenceProgram("etcdctl"),
  ...["--endpoints", cluster.url, "--command-timeout", "120s", "defrag"],
];

function benchCommand(cluster: Cluster, workload: string, seconds?: number): string[] {
  const duration = seconds === undefined ? [] : ["--duration", `${seconds}s`];
  return [...cairnCommand("bench"), workload, "--endpoints", cluster.url, "--json", ...duration];
}
