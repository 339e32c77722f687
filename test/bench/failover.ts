/**
 * Measures the time from `kill -9` of the leader to the next successful write, for etcd and cairn
 * with their default timeouts:
 *
 *   bun test/bench/failover.ts [--rounds 9] [--only "five members"] [--side cairn] [--need 8]
 *
 * One client writes to a surviving member through the JSON gateway. It gives each attempt 100 ms and
 * retries after 5 ms. Under load, 64 other clients write through all members as fast as they can.
 * With --need, the exit code is 1 if etcd's median is not that many times cairn's in every setup.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { connectTo } from "../../src/cli/bench/load/connection-set.ts";
import { LoadRun } from "../../src/cli/bench/load/load-run.ts";
import { BunClock } from "../../src/io/bun/index.ts";
import { percentile } from "../cluster/write-probe.ts";
import type { MemberKind } from "../reference-etcd.ts";
import { Cluster, writeCertificates } from "./compare/cluster.ts";
import { LOADS } from "./compare/workloads.ts";

const ATTEMPT_MS = 100;
const RETRY_MS = 5;
const LIMIT_MS = 30_000;
const SETTLE_MS = 1500;
const HEARTBEAT_MS = 100;

const SETUPS = [
  { name: "three members", members: 3, isSecure: false, hasLoad: false },
  { name: "five members", members: 5, isSecure: false, hasLoad: false },
  { name: "three members, TLS", members: 3, isSecure: true, hasLoad: false },
  { name: "three members, load", members: 3, isSecure: false, hasLoad: true },
  { name: "five members, TLS, load", members: 5, isSecure: true, hasLoad: true },
];

const { values: flags } = parseArgs({
  options: {
    rounds: { type: "string", default: "9" },
    only: { type: "string" },
    side: { type: "string", default: "etcd,cairn" },
    need: { type: "string", default: "0" },
  },
});
const sides = flags.side.split(",") as MemberKind[];
const setups = SETUPS.filter(({ name }) => name === (flags.only ?? name));
if (setups.length === 0) throw new Error(`there is no setup named "${flags.only}"`);

for (const setup of setups) {
  const medians = { etcd: Number.NaN, cairn: Number.NaN };
  for (const side of sides) {
    const { times, elections } = await measure(side, setup);
    medians[side] = percentile(times, 0.5);
    const all = times.toSorted((a, b) => a - b).map(Math.round);
    console.log(
      `${setup.name}, ${side}: median ${Math.round(medians[side])} ms of ${all.join(" ")}, ${elections} elections`,
    );
  }
  const ratio = medians.etcd / medians.cairn;
  if (!Number.isNaN(ratio)) console.log(`${setup.name}: ${ratio.toFixed(1)} times sooner`);
  if (ratio < Number(flags.need)) process.exitCode = 1;
}

async function measure(kind: MemberKind, setup: (typeof SETUPS)[number]) {
  const directory = mkdtempSync(join(tmpdir(), "cairn-failover-"));
  let cluster: Cluster | null = null;
  try {
    const certificates = setup.isSecure ? await writeCertificates(directory) : null;
    cluster = await Cluster.start(kind, setup.members, directory, certificates);
    const times: number[] = [];
    const firstTerm = await termOf(cluster);
    for (let round = 0; round < Number(flags.rounds); round++) {
      times.push(await killLeader(cluster, setup.hasLoad));
    }
    return { times, elections: (await termOf(cluster)) - firstTerm };
  } finally {
    await cluster?.stop();
    rmSync(directory, { recursive: true, force: true });
  }
}

async function termOf(cluster: Cluster): Promise<number> {
  return Number((await cluster.post("/v3/maintenance/status", {})).raftTerm);
}

/** Returns the time until the next write, and leaves the cluster complete again. */
async function killLeader(cluster: Cluster, hasLoad: boolean): Promise<number> {
  for (const url of cluster.urls) await writeTo(cluster, url);
  const load = hasLoad ? newLoad(cluster) : null;
  const loadEnded = load?.run();
  // The random part spreads the kills over the time between two heartbeats.
  await Bun.sleep(SETTLE_MS + Math.random() * HEARTBEAT_MS);
  await cluster.findLeader();
  const { leader, urls, pids } = cluster;
  const killedMs = performance.now();
  process.kill(pids[leader]!, "SIGKILL");
  await writeTo(cluster, urls[(leader + 1) % urls.length]!);
  const tookMs = performance.now() - killedMs;
  load?.stop();
  await loadEnded;
  await cluster.restart(leader);
  return tookMs;
}

function newLoad(cluster: Cluster): LoadRun {
  const plan = { clients: 64, connections: 8, total: Infinity, durationMs: LIMIT_MS };
  const connect = connectTo({ ...cluster.target, endpoints: cluster.urls });
  return new LoadRun(connect, { ...plan, ratePerSecond: 0 }, LOADS.put!(), new BunClock());
}

async function writeTo({ certificates }: Cluster, url: string): Promise<void> {
  const tls = certificates === null ? {} : { tls: { ca: certificates.ca } };
  const request = { method: "POST", body: JSON.stringify({ key: btoa("probe") }), ...tls };
  const endMs = performance.now() + LIMIT_MS;
  while (performance.now() < endMs) {
    const signal = AbortSignal.timeout(ATTEMPT_MS);
    const isWritten = await fetch(`${url}/v3/kv/put`, { ...request, signal })
      .then(async (response) => (await response.text()) !== "" && response.ok)
      .catch(() => false);
    if (isWritten) return;
    await Bun.sleep(RETRY_MS);
  }
  throw new Error(`${url} accepted no write for ${LIMIT_MS} ms`);
}
