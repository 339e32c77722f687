/** The longest pause that a client of all members sees while they are restarted one after the other. */
import { Client } from "../../../src/client/index.ts";
import { BunClock } from "../../../src/io/bun/index.ts";
import { WriteProbe } from "../../support/cluster/write-probe.ts";
import type { Cluster } from "./cluster.ts";
import { type Figures, VALUE } from "./load.ts";

const PROBE_INTERVAL_MS = 5;
const SETTLE_MS = 1500;

export async function rollingRestart(cluster: Cluster): Promise<Figures> {
  const client = new Client({ clock: new BunClock(), endpoints: cluster.urls });
  const probe = new WriteProbe(PROBE_INTERVAL_MS, (key) =>
    client.kv.put({ key: Buffer.from(key), value: VALUE }).then(() => null, String),
  );
  probe.start();
  try {
    await Bun.sleep(SETTLE_MS);
    const startMs = performance.now();
    for (const at of cluster.urls.keys()) {
      await cluster.restart(at, "SIGTERM");
      await cluster.waitUntilHealthy();
    }
    return { pauseMs: probe.longestStallMs(startMs, performance.now()) };
  } finally {
    probe.stop();
    client.close();
  }
}
