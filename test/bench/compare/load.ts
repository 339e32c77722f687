/** Unary calls as fast as the answers come, by the load generator of `cairn bench` in this process. */
import { encodeTxnRequest } from "../../../src/api/index.ts";
import { utf8 } from "../../../src/base/bytes.ts";
import { connectTo } from "../../../src/cli/bench/load/connection-set.ts";
import { type LoadPlan, type LoadResult, LoadRun } from "../../../src/cli/bench/load/load-run.ts";
import { envelope, type RequestSource } from "../../../src/cli/bench/load/request-source.ts";
import { BunClock } from "../../../src/io/bun/index.ts";
import type { Cluster } from "./cluster.ts";

/** What one measurement gives, by the keys of its rows. */
export type Figures = Readonly<Record<string, number>>;

export const KEY_PREFIX = "/registry/pods/";
export const VALUE: Uint8Array = new Uint8Array(256).fill(118);
/** How long a round lasts, unless its load has a duration or a size of its own. */
export const ROUND_SECONDS = 3;
const KEYS_PER_TXN = 100;
/** Code of server and generator is compiled by then. */
const WARM_UP_MS = 500;

export interface LoadShape {
  readonly connections: number;
  /** Calls under way on each connection. */
  readonly streams: number;
  readonly seconds: number;
}

export function keyAt(index: number): Uint8Array {
  return utf8(`${KEY_PREFIX}${String(index).padStart(8, "0")}`);
}

/** CPU time of the members while something runs. */
export class CpuMeter {
  readonly #cluster: Cluster;
  readonly #serverMs: number;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    this.#serverMs = cluster.cpuMs();
  }

  microsecondsPer(count: number): number {
    return ((this.#cluster.cpuMs() - this.#serverMs) * 1000) / count;
  }
}

export async function measureLoad(
  cluster: Cluster,
  source: RequestSource,
  { connections, streams, seconds }: LoadShape,
): Promise<Figures> {
  const plan: LoadPlan = {
    clients: connections * streams,
    connections,
    total: Number.POSITIVE_INFINITY,
    durationMs: WARM_UP_MS,
    ratePerSecond: 0,
  };
  checked(await new LoadRun(connectTo(cluster.target), plan, source, new BunClock()).run());
  const run = new LoadRun(
    connectTo(cluster.target),
    { ...plan, durationMs: seconds * 1000 },
    source,
    new BunClock(),
  );
  await run.connect();
  const { latencies, elapsedMs } = checked(await run.run());
  return { perSecond: (latencies.count / elapsedMs) * 1000 };
}

export function checked(result: LoadResult): LoadResult {
  const [first] = result.errors.rows();
  if (first !== undefined) throw new Error(`${first.count} calls failed: ${first.text}`);
  if (result.latencies.count === 0) throw new Error("no call succeeded");
  return result;
}

/** Writes the first `count` keys, a hundred in a transaction. */
export async function fillKeys(cluster: Cluster, count: number, value = VALUE): Promise<void> {
  const source: RequestSource = {
    path: "/etcdserverpb.KV/Txn",
    next: (index) => {
      const from = index * KEYS_PER_TXN;
      const length = Math.min(KEYS_PER_TXN, count - from);
      const success = Array.from({ length }, (_, i) => ({
        request_put: { key: keyAt(from + i), value },
      }));
      return envelope((writer) => encodeTxnRequest(writer, { success }));
    },
  };
  const total = Math.ceil(count / KEYS_PER_TXN);
  const clients = Math.min(8, total);
  const plan = { clients, connections: 1, total, durationMs: Infinity, ratePerSecond: 0 };
  checked(await new LoadRun(connectTo(cluster.target), plan, source, new BunClock()).run());
}
