/** `cairn bench kubernetes`: measures how many Kubernetes nodes a store can serve. */
import {
  boolFlag,
  type Command,
  durationFlag,
  durationText,
  ExitError,
  type FlagSet,
  sizeFlag,
} from "../../args/index.ts";
import { CONNECTION_FLAGS, targetOf } from "../connection-flags.ts";
import { ASCII_FLAG, type BenchContext, styleOf } from "../context.ts";
import { connectTo } from "../load/connection-set.ts";
import { badFlag, boundedNumber, countFlag } from "../number-flags.ts";
import { INTERRUPTED_STATUS, superviseRun } from "../supervise-run.ts";
import { Benchmark, type BenchmarkPlan, PODS_MAX } from "./benchmark.ts";
import { KEY_PREFIX } from "./keys.ts";
import { kubernetesJson, kubernetesReportText } from "./kubernetes-report.ts";
import { API_SERVERS } from "./model.ts";
import { LATENCY_LIMIT_MS } from "./run-result.ts";
import { WRITES_IN_FLIGHT_MAX } from "./steady-run.ts";
import { Store } from "./store.ts";
import { Values } from "./values.ts";

const PODS_PER_NODE_MAX = 1000;
const DURATION_MAX_MS = 24 * 3_600_000;
const SEED_MAX = 2 ** 32 - 1;

export const kubernetesCommand: Command<BenchContext> = {
  name: "kubernetes",
  short: "Measures how many Kubernetes nodes a store can serve",
  long:
    "Simulates three API servers of Kubernetes 1.38. They renew node leases; read and write pods; and\n" +
    "send watch, list and compaction requests. With --nodes, the benchmark runs once and reports rates and\n" +
    "latencies. Otherwise, it searches for the largest number of nodes at which the p99 latency of writes\n" +
    `and of event delivery stays below ${LATENCY_LIMIT_MS} ms. It fails if a watcher loses an event.\n\n` +
    `The benchmark writes only under ${KEY_PREFIX}, and deletes its keys at the end. Because it compacts\n` +
    "the whole store, it refuses to run if the store has other " +
    "keys. Pass --allow-other-keys to run anyway.",
  flags: [
    ...CONNECTION_FLAGS.filter(({ name }) => name !== "conns"),
    countFlag("conns", "number of connections for writes", API_SERVERS),
    countFlag("nodes", "number of nodes (default: search for the largest number)", 0),
    countFlag("start-nodes", "number of nodes that the search starts with", 500),
    durationFlag(
      "duration",
      "duration of each run, not counting the time to create the objects",
      "30s",
    ),
    countFlag("pods-per-node", "number of pods on each node", 30),
    durationFlag("pod-lifetime", "time after which a pod is replaced", "10m0s"),
    durationFlag("list-interval", "time between two list requests for the same namespace", "1m40s"),
    durationFlag("compact-interval", "time between two compactions", "10s"),
    countFlag("seed", "seed for the values and the order of the writes", 1),
    sizeFlag(
      "quota-backend-bytes",
      "the members' database quota (default: the quota that they report, or 2 GiB if they report none)",
      0,
    ),
    boolFlag("allow-other-keys", "run on a store that has other keys, and compact their history"),
    boolFlag("json", "print the report as JSON"),
    ASCII_FLAG,
  ],
  async run(context, flags) {
    const plan = parsePlan(flags);
    const { clock, io } = context;
    const target = await targetOf(context, flags);
    const store = new Store(target, clock, flags.flag("allow-other-keys"));
    const values = new Values(plan.workload.seed);
    const benchmark = new Benchmark({ connect: connectTo(target), clock, store, values }, plan);
    const isJson = flags.flag("json");
    const style = styleOf(context, flags);
    const result = await superviseRun({ ...context, style }, isJson, {
      stop: () => benchmark.stop(),
      progress: () => benchmark.progress(),
      work: () => benchmark.run().finally(() => store.close()),
      abandon: () =>
        io.stderr.write(`To delete any remaining keys, run: ${store.cleanupCommand()}\n`),
    });
    io.stdout.write(
      isJson
        ? `${JSON.stringify(kubernetesJson(plan, result))}\n`
        : kubernetesReportText(result, style),
    );
    if (result.errors.length > 0) badFlag(result.errors.join("\n"));
    if (result.isInterrupted) {
      throw new ExitError(INTERRUPTED_STATUS, "interrupted; the keys were deleted");
    }
    if (result.runs.every(({ writes }) => writes.count === 0)) badFlag("no write succeeded");
  },
};

function parsePlan(flags: FlagSet): BenchmarkPlan {
  if (flags.words.length > 0) badFlag("kubernetes takes no arguments");
  const isSearch = !flags.changed("nodes");
  if (!isSearch && flags.changed("start-nodes")) {
    badFlag("--start-nodes applies to a search and cannot be combined with --nodes");
  }
  const podsPerNode = boundedNumber(flags, "pods-per-node", 1, PODS_PER_NODE_MAX);
  const nodesMax = Math.floor(PODS_MAX / podsPerNode);
  return {
    workload: {
      podsPerNode,
      podLifetimeMs: boundedDuration(flags, "pod-lifetime", 10_000),
      listIntervalMs: boundedDuration(flags, "list-interval", 100),
      compactIntervalMs: boundedDuration(flags, "compact-interval", 100),
      seed: boundedNumber(flags, "seed", 0, SEED_MAX),
    },
    nodes: boundedNumber(flags, isSearch ? "start-nodes" : "nodes", 1, nodesMax),
    isSearch,
    connections: boundedNumber(flags, "conns", 1, WRITES_IN_FLIGHT_MAX),
    durationMs: boundedDuration(flags, "duration", 100),
    quotaBytes: boundedNumber(flags, "quota-backend-bytes", 0, Number.MAX_SAFE_INTEGER),
  };
}

function boundedDuration(flags: FlagSet, name: string, minMs: number): number {
  const value = flags.number(name);
  if (value < minMs || value > DURATION_MAX_MS) {
    badFlag(
      `--${name} must be between ${durationText(minMs)} and ${durationText(DURATION_MAX_MS)}`,
    );
  }
  return value;
}
