/** A member with the pods of a large Kubernetes cluster, which API servers read in full when they start. */

import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { Lister, type ListMethod } from "../../../src/cli/bench/kubernetes/lister.ts";
import { API_SERVERS } from "../../../src/cli/bench/kubernetes/model.ts";
import { Store } from "../../../src/cli/bench/kubernetes/store.ts";
import { connectTo } from "../../../src/cli/bench/load/connection-set.ts";
import { ErrorCounts } from "../../../src/cli/bench/load/error-counts.ts";
import { LOAD_PREFIX } from "../../../src/cli/bench/load-flags.ts";
import { BunClock } from "../../../src/io/bun/index.ts";
import type { Cluster } from "./cluster.ts";
import { anonymousMiB, runPuts, TIMEOUT_MS } from "./everyday.ts";
import type { Figures } from "./load.ts";

const PODS = 150_000;
/** The page size with which an API server fills its cache if the store lacks RangeStream. */
const PAGE_KEYS = 10_000;
const PAUSE_MS = 5000;
const REST_MS = 30_000;
const SAMPLE_MS = 50;

export async function readPods(cluster: Cluster, scale: number): Promise<Figures> {
  const store = new Store(cluster.target, new BunClock(), true);
  const method = await store.findListMethod().finally(() => store.close());
  await runPuts(cluster, [
    ...[`--total=${PODS * scale}`, `--key-space-size=${PODS * scale}`, "--sequential-keys"],
    ...[`--key-size=${64 - LOAD_PREFIX.length}`, "--val-size=10000", "--conns=4", "--clients=32"],
  ]);
  await Bun.sleep(PAUSE_MS * scale);
  let peakMiB = anonymousMiB(cluster);
  const sampler = setInterval(() => {
    peakMiB = Math.max(peakMiB, anonymousMiB(cluster));
  }, SAMPLE_MS);
  const [seconds] = await Promise.all([
    readEverything(cluster, method, API_SERVERS).finally(() => clearInterval(sampler)),
    runPuts(cluster, ["--rate=100", `--duration=${3 * scale}s`, "--clients=12", "--val-size=256"]),
  ]);
  const aloneSeconds = await readEverything(cluster, method, 1);
  await Bun.sleep(REST_MS * scale);
  const restMiB = anonymousMiB(cluster);
  return { seconds, peakMiB, aloneSeconds, restMiB, diskMiB: diskMiB(cluster) };
}

/** Returns the seconds until all clients, which start together, have read all keys. */
async function readEverything(
  cluster: Cluster,
  method: ListMethod,
  clients: number,
): Promise<number> {
  const limit = method === "Range" ? PAGE_KEYS : 0;
  const plan = {
    method,
    requestOf: () => ({ key: Uint8Array.of(0), range_end: Uint8Array.of(0), limit }),
    total: clients,
    ratePerSecond: Infinity,
    deadlineMs: Infinity,
    pageTimeoutMs: TIMEOUT_MS,
  };
  const errors = new ErrorCounts();
  const lister = new Lister(connectTo(cluster.target), plan, new BunClock(), errors);
  try {
    await lister.open();
    const startMs = performance.now();
    await lister.run(0, new AbortController().signal);
    const [error] = errors.rows();
    if (error !== undefined) throw new Error(error.text);
    return (performance.now() - startMs) / 1000;
  } finally {
    lister.close();
  }
}

function diskMiB({ directory }: Cluster): number {
  let blocks = 0;
  for (const name of readdirSync(directory, { recursive: true, encoding: "utf8" })) {
    blocks += statSync(join(directory, name), { throwIfNoEntry: false })?.blocks ?? 0;
  }
  return (blocks * 512) / 2 ** 20;
}
