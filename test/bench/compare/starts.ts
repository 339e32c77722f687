/** The time and the memory that a member needs to start, and its speed just after the start. */
import { connectTo } from "../../../src/cli/bench/load/connection-set.ts";
import { LoadRun } from "../../../src/cli/bench/load/load-run.ts";
import type { RequestSource } from "../../../src/cli/bench/load/request-source.ts";
import type { Client } from "../../../src/client/index.ts";
import { BunClock } from "../../../src/io/bun/index.ts";
import { type Cluster, retry } from "./cluster.ts";
import { CALL, connect } from "./degraded/observe.ts";
import { checked, type Figures, keyAt } from "./load.ts";

const FIRST_PUTS_MS = 2000;

/** Kills the only member, starts it again, and repeats a gRPC request until it succeeds. */
export async function restartUntil(
  cluster: Cluster,
  request: (client: Client) => Promise<unknown>,
): Promise<void> {
  await cluster.respawn(0);
  await retry(async () => {
    using client = connect(cluster);
    await request(client);
  });
}

/** Each round follows the puts of the round before. */
export function restart(puts: RequestSource) {
  return async (cluster: Cluster): Promise<Figures> => {
    const startMs = performance.now();
    await restartUntil(cluster, (client) => client.kv.range({ key: keyAt(0) }, CALL));
    const seconds = (performance.now() - startMs) / 1000;
    const residentMiB = cluster.readProcesses("status", "VmRSS")[0]! / 1024;
    const plan = {
      clients: 1,
      connections: 1,
      total: Infinity,
      durationMs: FIRST_PUTS_MS,
      ratePerSecond: 0,
    };
    const run = new LoadRun(connectTo(cluster.target), plan, puts, new BunClock());
    const { latencies, elapsedMs } = checked(await run.run());
    return { seconds, residentMiB, perSecond: (latencies.count / elapsedMs) * 1000 };
  };
}
