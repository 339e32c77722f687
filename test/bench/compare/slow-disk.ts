/** Linearizable reads during writes, on a disk whose syncs are slow. */
import { connectTo } from "../../../src/cli/bench/load/connection-set.ts";
import { LoadRun } from "../../../src/cli/bench/load/load-run.ts";
import type { RequestSource } from "../../../src/cli/bench/load/request-source.ts";
import { BunClock } from "../../../src/io/bun/index.ts";
import { syncOptions } from "../../support/faults/syncs.ts";
import type { Cluster } from "./cluster.ts";
import { checked, type Figures, ROUND_SECONDS } from "./load.ts";

export const SYNC_DELAY_MS = 120;

/** A command that delays every sync of the program after it. With -D, that program keeps the process ID. */
export const DELAY_SYNCS: readonly string[] = [
  ...["strace", "-D", "--seccomp-bpf"],
  ...syncOptions(`delay_exit=${SYNC_DELAY_MS}ms`),
];

/** Runs eight writers and one reader, each of which sends its next request when it has a response. */
export function readsDuringWrites(puts: RequestSource, ranges: RequestSource) {
  return async (cluster: Cluster, scale: number): Promise<Figures> => {
    const run = async (source: RequestSource, clients: number) => {
      const durationMs = ROUND_SECONDS * scale * 1000;
      const plan = { clients, connections: 1, total: Infinity, durationMs, ratePerSecond: 0 };
      const load = new LoadRun(connectTo(cluster.target), plan, source, new BunClock());
      return checked(await load.run()).latencies.percentileMs(50);
    };
    const [putMs, rangeMs] = await Promise.all([run(puts, 8), run(ranges, 1)]);
    return { putMs, rangeMs };
  };
}
