/** The load of `cairn bench kubernetes` with its defaults, in parts that are measured separately. */
import { API_SERVERS, type Workload } from "../../../src/cli/bench/kubernetes/model.ts";
import {
  FillSchedule,
  ObjectTable,
  type Population,
} from "../../../src/cli/bench/kubernetes/population.ts";
import type { RunResult } from "../../../src/cli/bench/kubernetes/run-result.ts";
import { type RunDeps, SteadyRun } from "../../../src/cli/bench/kubernetes/steady-run.ts";
import { Store } from "../../../src/cli/bench/kubernetes/store.ts";
import { Values } from "../../../src/cli/bench/kubernetes/values.ts";
import { WriteSource } from "../../../src/cli/bench/kubernetes/write-source.ts";
import { connectTo } from "../../../src/cli/bench/load/connection-set.ts";
import { LoadRun } from "../../../src/cli/bench/load/load-run.ts";
import { BunClock } from "../../../src/io/bun/index.ts";
import type { Cluster } from "./cluster.ts";
import { memoryOf } from "./everyday.ts";
import { checked, type Figures } from "./load.ts";

export const NODES = 300;
export const STEADY_SECONDS = 30;
const WARM_UP_SECONDS = 20;
const WORKLOAD: Workload = {
  podsPerNode: 30,
  podLifetimeMs: 600_000,
  listIntervalMs: 100_000,
  compactIntervalMs: 10_000,
  seed: 1,
};

export async function kubernetesNodes(cluster: Cluster, scale: number): Promise<Figures> {
  await cluster.waitUntilHealthy();
  const target = { ...cluster.target, endpoints: cluster.urls };
  const clock = new BunClock();
  using stack = new DisposableStack();
  const store = stack.adopt(new Store(target, clock, false), (each) => each.close());
  const deps = { connect: connectTo(target), clock, store, values: new Values(WORKLOAD.seed) };
  const nodes = NODES * scale;
  const population: Population = [
    new ObjectTable(nodes),
    new ObjectTable(nodes * WORKLOAD.podsPerNode),
  ];
  const startMs = cluster.cpuMs();
  await create(deps, population);
  // A linearizable read returns once its member has applied the objects.
  await cluster.waitUntilHealthy();
  const creationCpuSeconds = (cluster.cpuMs() - startMs) / 1000;
  await runSteady(deps, population, WARM_UP_SECONDS * scale, 1);
  const steadyMs = cluster.cpuMs();
  const { writes, reads } = await runSteady(deps, population, STEADY_SECONDS * scale, 2);
  return {
    creationCpuSeconds,
    cpuSeconds: (cluster.cpuMs() - steadyMs) / 1000,
    p99Ms: writes.percentileMs(99),
    readP99Ms: reads.percentileMs(99),
    ...memoryOf(cluster),
  };
}

async function create({ connect, clock, values }: RunDeps, population: Population): Promise<void> {
  const schedule = new FillSchedule(population);
  const plan = {
    clients: 64,
    connections: API_SERVERS,
    total: schedule.total,
    durationMs: Infinity,
    ratePerSecond: 0,
  };
  const source = new WriteSource(schedule, population, values);
  checked(await new LoadRun(connect, plan, source, clock).run());
}

/** A store that fails requests or loses events has done less work, so its cost cannot be compared. */
async function runSteady(
  deps: RunDeps,
  population: Population,
  seconds: number,
  seed: number,
): Promise<RunResult> {
  const plan = {
    workload: WORKLOAD,
    connections: API_SERVERS,
    durationMs: seconds * 1000,
    seed,
    listMethod: await deps.store.findListMethod(),
    failsFast: false,
  };
  const result = await new SteadyRun(deps, plan, population).run();
  const { errors, delivery, unsent } = result;
  const [error] = errors.rows();
  if (error !== undefined) throw new Error(`${error.count} requests failed: ${error.text}`);
  if (unsent > 0 || Object.values(delivery).some(Boolean))
    throw new Error(`the load was not served: ${JSON.stringify({ unsent, ...delivery })}`);
  return result;
}
