/**
 * Measures the time from `kill -9` of the leader to the next successful write, for etcd and cairn
 * with their default timeouts:
 *
 *   bun test/bench/failover.ts [--rounds 9] [--only "five members"] [--side cairn] [--need FACTOR]
 *
 * Under load, 64 other clients write through all members.
 * With --need, the exit code is 1 if etcd's median is not that many times cairn's in every setup.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { connectTo } from "../../src/cli/bench/load/connection-set.ts";
import { LoadRun } from "../../src/cli/bench/load/load-run.ts";
import { BunClock } from "../../src/io/bun/index.ts";
import { percentile } from "../support/cluster/write-probe.ts";
import type { MemberKind } from "../support/reference-etcd.ts";
import { Cluster, writeCertificates } from "./compare/cluster.ts";
import { killLeader, LIMIT_MS } from "./compare/leader-kill.ts";
import { LOADS } from "./compare/workloads.ts";

const SETUPS = [
  { name: "three members", members: 3, isSecure: false, putsPerSecond: 0 },
  { name: "five members", members: 5, isSecure: false, putsPerSecond: 0 },
  { name: "three members, TLS", members: 3, isSecure: true, putsPerSecond: 0 },
  { name: "three members, full load", members: 3, isSecure: false, putsPerSecond: Infinity },
  { name: "five members, TLS, 500 puts/s", members: 5, isSecure: true, putsPerSecond: 500 },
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
    const median = `median ${Math.round(medians[side])} ms of ${all.join(" ")}`;
    console.log(`${setup.name}, ${side}: ${median}, ${elections} elections`);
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
      const load = setup.putsPerSecond > 0 ? newLoad(cluster, setup.putsPerSecond) : null;
      times.push(await killLeader(cluster, load));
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

function newLoad(cluster: Cluster, putsPerSecond: number): LoadRun {
  const ratePerSecond = Number.isFinite(putsPerSecond) ? putsPerSecond : 0;
  const plan = { clients: 64, connections: 8, total: Infinity, durationMs: LIMIT_MS };
  const connect = connectTo({ ...cluster.target, endpoints: cluster.urls });
  return new LoadRun(connect, { ...plan, ratePerSecond }, LOADS.put!(), new BunClock());
}
