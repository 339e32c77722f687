/** The CPU time of single operations on one member, chosen because cairn is or was behind etcd in them. */
import { RangeRequestSortOrder, RangeRequestSortTarget } from "../../../src/api/index.ts";
import { prefixRangeEnd, utf8 } from "../../../src/base/bytes.ts";
import { Client, openAnswers } from "../../../src/client/index.ts";
import { BunClock } from "../../../src/io/bun/index.ts";
import { cairnCommand } from "../../support/cairn-command.ts";
import { referenceProgram } from "../../support/reference.ts";
import type { Cluster } from "./cluster.ts";
import { CALL } from "./degraded/observe.ts";
import { anonymousMiB } from "./everyday.ts";
import { fillKeys, KEY_PREFIX, keyAt } from "./load.ts";
import { restartUntil } from "./starts.ts";
import type { Measurement, Row, Scenario } from "./workloads.ts";

const CPU: Row = { key: "cpuMs", unit: "CPU ms", digits: 0 };
const PEAK: Row = { key: "peakMiB", unit: "peak MiB", digits: 0 };
const ALL_KEYS = { key: utf8(KEY_PREFIX), range_end: prefixRangeEnd(utf8(KEY_PREFIX)) };
const KILOBYTE = crypto.getRandomValues(new Uint8Array(1000));
const MEGABYTE = Buffer.alloc(1_000_000, KILOBYTE);
const MEGABYTE_KEYS = 80;
/** Time after a write in which both stores have committed their database. */
const SETTLE_MS = 1100;
const SAMPLE_MS = 25;
/** cairn needs this many rounds to compile the code of an operation that is called only a few times in each. */
const WARM_UP_ROUNDS = 8;

interface Target {
  readonly cluster: Cluster;
  readonly client: Client;
  readonly scale: number;
}

interface Operation {
  readonly rows?: readonly Row[];
  /** Number of operations in a round, and how many of them run at once. */
  readonly count?: number;
  readonly width?: number;
  readonly writes?: boolean;
  /** Prepares a round, and is not measured. */
  before?(target: Target): Promise<unknown>;
  run(target: Target, index: number): Promise<unknown>;
}

function operation(name: string, work: Operation): Measurement {
  return {
    name,
    rows: work.rows ?? [CPU],
    warmUpRounds: WARM_UP_ROUNDS,
    async measure(cluster, scale) {
      const client = new Client({ clock: new BunClock(), endpoints: [cluster.url] });
      try {
        return await runRound(work, { cluster, client, scale });
      } finally {
        client.close();
      }
    },
  };
}

async function runRound({ count = 1, width = 1, writes, before, run }: Operation, target: Target) {
  const { cluster, scale } = target;
  const settle = () => Bun.sleep(writes ? SETTLE_MS * scale : 0);
  if (before !== undefined) await before(target).then(settle);
  const total = Math.ceil(count * scale);
  let peakMiB = anonymousMiB(cluster);
  const sampler = setInterval(() => {
    peakMiB = Math.max(peakMiB, anonymousMiB(cluster));
  }, SAMPLE_MS);
  const startMs = cluster.cpuMs();
  let next = 0;
  const lanes = Array.from({ length: width }, async () => {
    while (next < total) await run(target, next++);
  });
  await Promise.all(lanes).finally(() => clearInterval(sampler));
  await settle();
  return { cpuMs: (cluster.cpuMs() - startMs) / total, peakMiB };
}

/** etcd has no HTTP API, so it does the same work over gRPC. */
function httpRead(path: string, request: object): Operation["run"] {
  return async ({ cluster, client }) => {
    if (cluster.kind === "etcd") return client.kv.range(request);
    const response = await fetch(`${cluster.url}/kv/${path}`);
    if (!response.ok) throw new Error(await response.text());
    return response.bytes();
  };
}

/** Opens a watch, calls `act` once it exists, and waits for this many events. */
async function awaitEvents({ watch }: Client, request: object, count: number, act = () => {}) {
  let left = count;
  for await (const { created, events } of watch.iterate(request)) {
    if (created) await act();
    left -= events.length;
    if (left <= 0) return;
  }
  throw new Error(`the watch ended with ${left} events left`);
}

async function fillMegabytes({ url }: Cluster): Promise<void> {
  const client = new Client({ clock: new BunClock(), endpoints: [url] });
  try {
    for (let i = 0; i < MEGABYTE_KEYS; i++) await client.kv.put({ key: keyAt(i), value: MEGABYTE });
  } finally {
    client.close();
  }
}

const crashRestart: Measurement = {
  name: "restart after `kill -9`, 1,000 keys (cold)",
  rows: [CPU],
  async measure(cluster, scale) {
    await fillKeys(cluster, 1000, KILOBYTE);
    await restartUntil(cluster, (client) => client.kv.put({ key: utf8("key") }, CALL));
    await Bun.sleep(SETTLE_MS * scale);
    // The new process has done nothing else.
    return { cpuMs: cluster.cpuMs() };
  },
};

const etcdctlGet: Measurement = {
  name: "`etcdctl get`, the client (cold)",
  rows: [CPU],
  async measure({ kind, url }, scale) {
    const program = kind === "etcd" ? [referenceProgram("etcdctl")] : cairnCommand("ctl");
    const count = Math.ceil(20 * scale);
    let totalUs = 0;
    for (let i = 0; i < count; i++) {
      const child = Bun.spawnSync([...program, "--endpoints", url, "get", "key"]);
      if (!child.success) throw new Error(child.stderr.toString());
      totalUs += Number(child.resourceUsage.cpuTime.total);
    }
    return { cpuMs: totalUs / 1000 / count };
  },
};

function scenario(
  name: string,
  prepare: Scenario["prepare"],
  measurements: readonly Measurement[],
): Scenario {
  return { name, members: 1, rounds: 3, prepare, measurements };
}

export const COST_SCENARIOS: readonly Scenario[] = [
  scenario("whole-store", (cluster, scale) => fillKeys(cluster, 100_000 * scale, KILOBYTE), [
    operation("watch from 100,000 events ago", {
      count: 4,
      run: ({ client, scale }) =>
        awaitEvents(client, { key: keyAt(100_000 * scale - 1), start_revision: 1 }, 1),
    }),
    operation("HashKV, 100 MB", {
      count: 3,
      async run({ client }) {
        await client.kv.put({ key: utf8("key") });
        await client.maintenance.hashKV({});
      },
    }),
    operation("snapshot, 100 MB", {
      count: 2,
      async run({ client }) {
        for await (const _ of await openAnswers(client, "/etcdserverpb.Maintenance/Snapshot", {}));
      },
    }),
    operation("compaction of 1 % of 100 MB", {
      writes: true,
      before: ({ cluster, scale }) => fillKeys(cluster, 1000 * scale, KILOBYTE),
      run: async ({ cluster, client }) =>
        client.kv.compact({ revision: await cluster.revision(), physical: true }),
    }),
  ]),
  scenario("many-keys", (cluster, scale) => fillKeys(cluster, 50_000 * scale), [
    operation("50,000 keys sorted by value", {
      count: 3,
      run: ({ client }) =>
        client.kv.range({
          ...ALL_KEYS,
          sort_order: RangeRequestSortOrder.ASCEND,
          sort_target: RangeRequestSortTarget.VALUE,
        }),
    }),
    operation("deleting 50,000 watched keys", {
      writes: true,
      before: ({ cluster, scale }) => fillKeys(cluster, 50_000 * scale),
      run: ({ client, scale }) =>
        awaitEvents(client, { ...ALL_KEYS, prev_kv: true }, 50_000 * scale, () =>
          client.kv.deleteRange({ ...ALL_KEYS, prev_kv: true }),
        ),
    }),
  ]),
  scenario("megabytes", undefined, [
    operation("put, 1 MB", {
      rows: [{ ...CPU, digits: 1 }, PEAK],
      count: MEGABYTE_KEYS,
      width: 8,
      writes: true,
      run: ({ client }, index) => client.kv.put({ key: keyAt(index), value: MEGABYTE }),
    }),
  ]),
  scenario("megabyte-reads", fillMegabytes, [
    operation("get, 1 MB", {
      rows: [{ ...CPU, digits: 2 }, PEAK],
      count: 800,
      width: 8,
      run: ({ client }, index) => client.kv.range({ key: keyAt(index % MEGABYTE_KEYS) }),
    }),
  ]),
  scenario("small-store", (cluster) => fillKeys(cluster, 500), [
    operation("HTTP get", {
      rows: [{ ...CPU, digits: 3 }],
      count: 10_000,
      width: 16,
      run: httpRead(`${KEY_PREFIX}00000000`, { key: keyAt(0) }),
    }),
    operation("HTTP list, 500 keys", {
      rows: [{ ...CPU, digits: 2 }],
      count: 500,
      width: 16,
      run: httpRead(`${KEY_PREFIX}?list=json`, ALL_KEYS),
    }),
    etcdctlGet,
    crashRestart,
  ]),
];
