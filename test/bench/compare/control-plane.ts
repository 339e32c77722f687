/**
 * What a small control plane asks of a cluster for minutes: puts to one follower, a watcher on the other one, health
 * probes and scrapes of all members on new connections, and a compaction.
 */
import { connect } from "node:http2";
import { encodePutRequest, encodeWatchRequest } from "../../../src/api/index.ts";
import { connectTo } from "../../../src/cli/bench/load/connection-set.ts";
import { LoadRun } from "../../../src/cli/bench/load/load-run.ts";
import { envelope } from "../../../src/cli/bench/load/request-source.ts";
import { BunClock } from "../../../src/io/bun/index.ts";
import { call, message } from "../stalls/grpc-call.ts";
import type { Cluster } from "./cluster.ts";
import { memoryOf } from "./everyday.ts";
import { checked, type Figures, keyAt } from "./load.ts";

export const MINUTES = 2;
const RATE_PER_SECOND = 100;
const WARM_UP_PUTS = 30_000;
const SETTLE_MS = 6000;
const TICK_MS = 5000;
const ALL_KEYS = new Uint8Array(1);

const NOISE = crypto.getRandomValues(new Uint8Array(11_000));
const PUTS = Array.from({ length: 1000 }, (_, at) => {
  const value = NOISE.subarray(at, at + (at % 10 === 0 ? 10_000 : 500));
  return envelope((writer) => encodePutRequest(writer, { key: keyAt(at), value }));
});
const SOURCE = { path: "/etcdserverpb.KV/Put", next: (at: number) => PUTS[at % PUTS.length]! };

export async function controlPlane(cluster: Cluster, scale: number): Promise<Figures> {
  const [written, watched] = cluster.urls.filter((_, at) => at !== cluster.leader);
  const put = async (total: number, ratePerSecond: number) => {
    const plan = { clients: 3, connections: 1, total, durationMs: Infinity, ratePerSecond };
    const connections = connectTo({ ...cluster.target, endpoints: [written!] });
    const run = new LoadRun(connections, plan, SOURCE, new BunClock());
    await run.connect();
    return checked(await run.run()).latencies;
  };
  const session = connect(watched!, cluster.target.tls).on("error", () => {});
  const create_request = { key: ALL_KEYS, range_end: ALL_KEYS };
  const request = message(encodeWatchRequest, { create_request });
  const watch = call(session, "Watch/Watch", request, () => false);
  try {
    await put(WARM_UP_PUTS * scale, 0);
    await maintain(cluster, SETTLE_MS * scale, TICK_MS * scale * 0.1, null);
    const durationMs = MINUTES * 60_000 * scale;
    const startCpuMs = cluster.cpuMs();
    const [latencies] = await Promise.all([
      put((durationMs / 1000) * RATE_PER_SECOND, RATE_PER_SECOND),
      maintain(cluster, durationMs, TICK_MS * scale, await cluster.revision()),
    ]);
    const cpuSeconds = (cluster.cpuMs() - startCpuMs) / 1000;
    session.destroy();
    const { bytes } = await watch;
    if (bytes < latencies.count * 500) throw new Error(`the watcher received only ${bytes} bytes`);
    const [p50Ms, p99Ms, p999Ms] = [50, 99, 99.9].map((each) => latencies.percentileMs(each));
    return { cpuSeconds, p50Ms, p99Ms, p999Ms, ...memoryOf(cluster) };
  } finally {
    session.destroy();
  }
}

/** Probes the members at every second tick, scrapes them at every third, and compacts to `revision` halfway through. */
async function maintain(
  cluster: Cluster,
  durationMs: number,
  tickMs: number,
  revision: number | null,
): Promise<void> {
  const ticks = Math.floor(durationMs / tickMs);
  const startMs = performance.now();
  for (let tick = 1; tick < ticks; tick++) {
    await Bun.sleep(Math.max(0, startMs + tick * tickMs - performance.now()));
    const paths = [tick % 2 === 0 && "/readyz", tick % 3 === 0 && "/metrics"].filter(Boolean);
    for (const url of cluster.urls.flatMap((base) =>
      paths.map((path) => cluster.httpUrlOf(base) + path),
    )) {
      const response = await fetch(url, { tls: cluster.target.tls, keepalive: false });
      await response.arrayBuffer();
      if (!response.ok) throw new Error(`${url} responded with status ${response.status}`);
    }
    if (revision !== null && tick === ticks >> 1)
      await cluster.post("/v3/kv/compaction", { revision });
  }
}
