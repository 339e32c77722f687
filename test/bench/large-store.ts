/**
 * Measures how the costs of a store grow with its size:
 *
 *   bun test/bench/large-store.ts [--gigabytes 3,30] [--members 1] [--memory 4] [--side cairn] [--dir PATH]
 *
 * The store holds values of 10 KB, half of which are history. All members share a control group whose limit, in
 * gigabytes for each member, includes the kernel's page cache. Creating the group needs root.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { rangeSource } from "../../src/cli/bench/load/request-source.ts";
import { ControlGroup } from "../support/control-group.ts";
import type { MemberKind } from "../support/reference-etcd.ts";
import { Cluster } from "./compare/cluster.ts";
import { KEY_BYTES, put, putsOf, VALUE_BYTES } from "./compare/large-values.ts";
import { CpuMeter, measureLoad } from "./compare/load.ts";
import { figure } from "./compare/report.ts";

const SHAPE = { connections: 8, streams: 8, seconds: 10 };

const { values: flags } = parseArgs({
  options: {
    gigabytes: { type: "string", default: "3,30" },
    members: { type: "string", default: "1" },
    memory: { type: "string", default: "4" },
    side: { type: "string", default: "cairn" },
    dir: { type: "string", default: tmpdir() },
  },
});
const members = Number(flags.members);

async function measure(cluster: Cluster, gigabytes: number): Promise<void> {
  const report = (name: string, value: number, digits = 0) =>
    console.log(`${gigabytes} GB, ${name}: ${figure(value, digits)}`);
  const keys = Math.ceil((gigabytes * 1e9) / VALUE_BYTES / 2);
  const overwrites = putsOf(keys, false);
  for (const [name, source] of [
    ["new keys", putsOf(keys, true)],
    ["overwrites", overwrites],
  ] as const) {
    const meter = new CpuMeter(cluster);
    report(`${name} per second`, await put(cluster, source, keys));
    report(`${name}, CPU us each`, meter.microsecondsPer(keys));
  }
  const choice = {
    keyBytes: KEY_BYTES,
    keySpaceSize: keys,
    isSequential: false,
    random: Math.random,
  };
  report(
    "random reads per second",
    (await measureLoad(cluster, rangeSource(choice, {}), SHAPE)).perSecond!,
  );

  const revision = await cluster.revision();
  const putRate = async () => (await measureLoad(cluster, overwrites, SHAPE)).perSecond!;
  report("puts per second before the compaction", await putRate());
  const compactionStartMs = performance.now();
  const compacted = cluster
    .post("/v3/kv/compaction", { revision, physical: true })
    .then(() => performance.now() - compactionStartMs);
  report("puts per second during its first 10 s", await putRate());
  report("seconds for the compaction", (await compacted) / 1000, 1);
  report("puts per second after it", await putRate());
  report("peak resident MiB", Math.max(...cluster.readProcesses("status", "VmHWM")) / 1024);

  const restartMs = performance.now();
  await cluster.restart(cluster.leader);
  await cluster.post("/v3/kv/range", { key: btoa("key") });
  report("seconds for a restart after kill -9", (performance.now() - restartMs) / 1000, 2);
}

for (const gigabytes of flags.gigabytes.split(",").map(Number)) {
  const directory = mkdtempSync(join(flags.dir, "cairn-large-store-"));
  const group = new ControlGroup(members * Number(flags.memory) * 1e9);
  let cluster: Cluster | null = null;
  try {
    const options = { wrapper: group.join, quotaBytes: Math.ceil(2 * gigabytes + 8) * 1e9 };
    cluster = await Cluster.start(flags.side as MemberKind, members, directory, null, options);
    await measure(cluster, gigabytes);
  } finally {
    await cluster?.stop();
    group.remove();
    rmSync(directory, { recursive: true, force: true });
  }
}
process.exit(0);
