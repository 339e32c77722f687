/**
 * The time from `kill -9` of the leader to the next successful write. One client sends a put to a follower every 5 ms,
 * and the first one that is sent after the kill and succeeds ends the measurement.
 */
import type { LoadRun } from "../../../src/cli/bench/load/load-run.ts";
import { Client } from "../../../src/client/index.ts";
import { BunClock } from "../../../src/io/bun/index.ts";
import { WriteProbe } from "../../support/cluster/write-probe.ts";
import type { Cluster } from "./cluster.ts";
import { VALUE } from "./load.ts";

export const LIMIT_MS = 30_000;
const PROBE_INTERVAL_MS = 5;
const SETTLE_MS = 1500;
const HEARTBEAT_MS = 100;

/** Returns the milliseconds until the next write, and leaves the cluster complete again. `load` runs meanwhile. */
export async function killLeader(cluster: Cluster, load: LoadRun | null = null): Promise<number> {
  await cluster.findLeader();
  const { leader, urls, pids, target } = cluster;
  const endpoints = [urls[(leader + 1) % urls.length]!];
  const client = new Client({ clock: new BunClock(), endpoints, tls: target.tls });
  const probe = new WriteProbe(PROBE_INTERVAL_MS, (key) =>
    client.kv.put({ key: Buffer.from(key), value: VALUE }).then(() => null, String),
  );
  const loadEnded = load?.run();
  probe.start();
  // The random part spreads the kills over the time between two heartbeats.
  await Bun.sleep(SETTLE_MS + Math.random() * HEARTBEAT_MS);
  process.kill(pids[leader]!, "SIGKILL");
  const killedMs = performance.now();
  const writtenMs = await probe.firstAcknowledged(killedMs, LIMIT_MS);
  probe.stop();
  load?.stop();
  client.close();
  await loadEnded;
  if (writtenMs === null) throw new Error(`no write succeeded within ${LIMIT_MS} ms`);
  await cluster.restart(leader);
  return writtenMs - killedMs;
}
