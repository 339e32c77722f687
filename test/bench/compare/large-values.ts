/** Values of the size of Kubernetes pods. Every step writes a fixed amount, so that both stores hold the same data. */
import { connectTo } from "../../../src/cli/bench/load/connection-set.ts";
import { LoadRun } from "../../../src/cli/bench/load/load-run.ts";
import { putSource, type RequestSource } from "../../../src/cli/bench/load/request-source.ts";
import { BunClock } from "../../../src/io/bun/index.ts";
import type { Cluster } from "./cluster.ts";
import { checked, type Figures } from "./load.ts";

export const KEY_BYTES = 32;
export const VALUE_BYTES = 10_000;
/** The values of these keys add up to 2 GB. */
const KEYS = 200_000;
const OVERWRITES = 15_000;

export function putsOf(keySpaceSize: number, isSequential: boolean): RequestSource {
  return putSource(
    { keyBytes: KEY_BYTES, keySpaceSize, isSequential, random: Math.random },
    VALUE_BYTES,
  );
}

/** Returns the puts per second. */
export async function put(
  cluster: Cluster,
  requests: RequestSource,
  total: number,
): Promise<number> {
  const plan = { clients: 64, connections: 8, total, durationMs: Infinity, ratePerSecond: 0 };
  const run = new LoadRun(connectTo(cluster.target), plan, requests, new BunClock());
  return (total / checked(await run.run()).elapsedMs) * 1000;
}

export async function fill(cluster: Cluster, scale: number): Promise<void> {
  await put(cluster, putsOf(KEYS * scale, true), KEYS * scale);
}

export async function overwrite(cluster: Cluster, scale: number): Promise<Figures> {
  return { perSecond: await put(cluster, putsOf(KEYS * scale, false), OVERWRITES * scale) };
}

/**
 * Deletes a missing key once a second, which adds a log entry but no revision. In an idle cluster, etcd's learner may
 * never serve: it rejects its own registration as "too many requests" until it applies an entry after the snapshot.
 */
export async function catchUp(cluster: Cluster): Promise<Figures> {
  const writer = setInterval(() => {
    cluster.post("/v3/kv/deleterange", { key: btoa("missing") }).catch(console.error);
  }, 1000);
  const elapsedMs = await cluster.measureCatchUpMs().finally(() => clearInterval(writer));
  return { seconds: elapsedMs / 1000 };
}
