/** What `npm run bench:compare` measures: scenarios, their measurements, and the rows that these add to the report. */
import {
  encodePutRequest,
  encodeRangeRequest,
  encodeTxnRequest,
  type ProtoWriter,
} from "../../../src/api/index.ts";
import { utf8 } from "../../../src/base/bytes.ts";
import { envelope, type RequestSource } from "../../../src/cli/bench/load/request-source.ts";
import type { Cluster, ClusterOptions } from "./cluster.ts";
import { controlPlane, MINUTES } from "./control-plane.ts";
import { lightPuts, warmUp } from "./everyday.ts";
import { kubernetesNodes, NODES, STEADY_SECONDS } from "./kubernetes-nodes.ts";
import * as large from "./large-values.ts";
import { killLeader } from "./leader-kill.ts";
import {
  type Figures,
  fillKeys,
  KEY_PREFIX,
  keyAt,
  measureLoad,
  ROUND_SECONDS,
  VALUE,
} from "./load.ts";
import { readPods } from "./pods.ts";
import { rollingRestart } from "./rolling-restart.ts";
import { DELAY_SYNCS, readsDuringWrites, SYNC_DELAY_MS } from "./slow-disk.ts";
import { restart } from "./starts.ts";
import * as steady from "./steady.ts";

export interface Row {
  /** The figure of the measurement that the row shows. */
  readonly key: string;
  readonly unit: string;
  readonly digits: number;
  /** Whether a higher figure is better. */
  readonly isRate?: boolean;
  /** Whether the figure counts incidents, of which there are usually none, so that it has no factor. */
  readonly isCount?: boolean;
  /** Whether the row belongs in the first table instead of the second. */
  readonly isHeadline?: boolean;
}

export interface Measurement {
  readonly name: string;
  readonly rows: readonly Row[];
  /** Number of rounds that run first, and do not count. */
  readonly warmUpRounds?: number;
  /** Runs one round. Durations and sizes are multiplied by `scale`, which is 1 except in a quick run. */
  measure(cluster: Cluster, scale: number): Promise<Figures>;
}

/** Measurements that share their clusters, in the order in which they run. */
export interface Scenario extends Pick<ClusterOptions, "Host" | "flags"> {
  /** The name for --only. */
  readonly name: string;
  readonly members: number;
  /** A command that runs each member. */
  readonly wrapper?: readonly string[];
  /** Whether every round gets a cluster that has just started. */
  readonly isCold?: boolean;
  readonly isMutualTls?: boolean;
  /** Maximum number of rounds, if they take too long for the usual number. */
  readonly rounds?: number;
  readonly measurements: readonly Measurement[];
  prepare?(cluster: Cluster, scale: number): Promise<void>;
}

const KEYS = 1000;
const PAGE_KEYS = 500;

const RANGE_END = utf8(`${KEY_PREFIX.slice(0, -1)}0`);

/** Requests with one key after the other, encoded before the run. */
function eachKey(path: string, encode: (writer: ProtoWriter, key: Uint8Array) => void) {
  const requests = Array.from({ length: KEYS }, (_, at) =>
    envelope((writer) => encode(writer, keyAt(at))),
  );
  return { path, next: (index: number) => requests[index % KEYS]! };
}

export const LOADS: Readonly<Record<string, () => RequestSource>> = {
  put: () =>
    eachKey("/etcdserverpb.KV/Put", (to, key) => encodePutRequest(to, { key, value: VALUE })),
  // The update of kube-apiserver: writes if the key exists, else reads it.
  "guarded txn": () =>
    eachKey("/etcdserverpb.KV/Txn", (to, key) =>
      encodeTxnRequest(to, {
        compare: [{ key, result: 1, target: 0, version: 0 }],
        success: [{ request_put: { key, value: VALUE } }],
        failure: [{ request_range: { key } }],
      }),
    ),
  range: () => eachKey("/etcdserverpb.KV/Range", (to, key) => encodeRangeRequest(to, { key })),
  "serializable range": () =>
    eachKey("/etcdserverpb.KV/Range", (to, key) =>
      encodeRangeRequest(to, { key, serializable: true }),
    ),
  "list of 500": () =>
    eachKey("/etcdserverpb.KV/Range", (to) =>
      encodeRangeRequest(to, { key: keyAt(0), range_end: RANGE_END, limit: PAGE_KEYS }),
    ),
};

const PER_SECOND: Row = { key: "perSecond", unit: "per second", digits: 0, isRate: true };
const CPU: Row = { key: "cpuSeconds", unit: "CPU seconds", digits: 2 };
const ANONYMOUS: Row = { key: "anonymousMiB", unit: "anonymous memory in MiB", digits: 0 };
const RESIDENT: Row = { key: "residentMiB", unit: "resident memory in MiB", digits: 0 };
const P99: Row = { key: "p99Ms", unit: "p99 in ms", digits: 1 };
const SECONDS: Row = { key: "seconds", unit: "seconds", digits: 2 };

function headline(row: Row): Row {
  return { ...row, isHeadline: true };
}

/** Several clients share eight connections. */
function requests(name: string, load: string, clients: number, row: Row): Measurement {
  const connections = Math.min(clients, 8);
  const shape = { connections, streams: clients / connections };
  return {
    name,
    rows: [row],
    warmUpRounds: 1,
    measure: (cluster, scale) =>
      measureLoad(cluster, LOADS[load]!(), { ...shape, seconds: ROUND_SECONDS * scale }),
  };
}

function putsBeside(name: string, measure: Measurement["measure"]): Measurement {
  return { name: `one member, 500 puts/s during ${name}`, rows: [P99], warmUpRounds: 1, measure };
}

export const SCENARIOS: readonly Scenario[] = [
  {
    name: "control-plane",
    members: 3,
    isCold: true,
    isMutualTls: true,
    measurements: [
      {
        name: `a quiet control plane with mutual TLS for ${MINUTES} minutes`,
        rows: [
          CPU,
          { key: "p50Ms", unit: "p50 in ms", digits: 1 },
          P99,
          { key: "p999Ms", unit: "p99.9 in ms", digits: 1 },
          RESIDENT,
          ANONYMOUS,
        ].map(headline),
        measure: controlPlane,
      },
    ],
  },
  {
    name: "everyday",
    members: 3,
    isCold: true,
    measurements: [
      {
        name: "100 puts/s for 20 s from a cold start",
        rows: [CPU, P99, RESIDENT, ANONYMOUS],
        measure: lightPuts,
      },
    ],
  },
  {
    name: "warm",
    members: 3,
    isCold: true,
    prepare: warmUp,
    measurements: [
      {
        name: "100 puts/s for 20 s, after 30,000 puts",
        rows: [CPU, P99, RESIDENT, ANONYMOUS],
        measure: lightPuts,
      },
    ],
  },
  {
    name: "pods",
    members: 1,
    isCold: true,
    measurements: [
      {
        name: "one member with 150,000 values of 10 KB",
        rows: [
          headline({ ...SECONDS, unit: "seconds for three clients to read all (cold)" }),
          headline({ key: "peakMiB", unit: "peak anonymous memory in MiB", digits: 0 }),
          { key: "aloneSeconds", unit: "seconds for one client to read all", digits: 2 },
          { key: "restMiB", unit: "anonymous memory at rest in MiB", digits: 0 },
          { key: "diskMiB", unit: "disk space in MiB", digits: 0 },
        ],
        measure: readPods,
      },
    ],
  },
  {
    name: "requests",
    members: 3,
    // A member that has just started compiles its code while it serves, and three share the cores for that: in its
    // first second at full load a transaction costs them three times as much as in its sixth.
    prepare: async (cluster, scale) => {
      await fillKeys(cluster, KEYS);
      for (const load of ["put", "guarded txn"]) {
        await measureLoad(cluster, LOADS[load]!(), {
          connections: 8,
          streams: 8,
          seconds: 5 * scale,
        });
      }
    },
    measurements: [
      requests("puts by one client", "put", 1, headline(PER_SECOND)),
      requests("puts by 64 clients", "put", 64, headline(PER_SECOND)),
      requests("guarded transactions by 64 clients", "guarded txn", 64, PER_SECOND),
      requests("reads by one client", "range", 1, PER_SECOND),
      requests("reads by 64 clients", "range", 64, headline(PER_SECOND)),
      requests(`lists of ${PAGE_KEYS} keys by 64 clients`, "list of 500", 64, PER_SECOND),
    ],
  },
  {
    name: "large-values",
    members: 3,
    prepare: large.fill,
    measurements: [
      {
        name: "a new member catches up with 2 GB (cold)",
        rows: [headline(SECONDS)],
        measure: large.catchUp,
      },
      { name: "puts of 10 KB by 64 clients", rows: [PER_SECOND], measure: large.overwrite },
    ],
  },
  {
    name: "failover",
    members: 3,
    measurements: [
      {
        name: "failover after `kill -9` of the leader",
        rows: [headline(SECONDS)],
        measure: async (cluster) => ({ seconds: (await killLeader(cluster)) / 1000 }),
      },
      {
        name: "a rolling restart",
        rows: [headline({ key: "pauseMs", unit: "longest pause in ms", digits: 0 })],
        measure: rollingRestart,
      },
    ],
  },
  {
    name: "slow-disk",
    members: 3,
    wrapper: DELAY_SYNCS,
    prepare: (cluster) => fillKeys(cluster, KEYS),
    measurements: [
      {
        name: `a disk that needs ${SYNC_DELAY_MS} ms per sync`,
        rows: [
          { key: "putMs", unit: "median put in ms", digits: 0 },
          { key: "rangeMs", unit: "median read in ms", digits: 2 },
        ],
        measure: readsDuringWrites(LOADS.put!(), LOADS.range!()),
      },
    ],
  },
  {
    name: "restart",
    members: 1,
    prepare: (cluster, scale) => fillKeys(cluster, 1_000_000 * scale),
    measurements: [
      {
        name: "one member with a million keys restarts (cold)",
        rows: [
          { ...SECONDS, unit: "seconds until the first read" },
          RESIDENT,
          { ...PER_SECOND, unit: "puts per second in the first 2 s" },
        ],
        measure: restart(LOADS.put!()),
      },
    ],
  },
  {
    name: "heavy-operations",
    members: 1,
    prepare: (cluster, scale) => fillKeys(cluster, 200_000 * scale),
    measurements: [
      putsBeside(
        `lists of ${steady.LISTED_KEYS.toLocaleString("en-US")} keys`,
        steady.measureSteady(steady.lists),
      ),
      putsBeside("events for 2,000 watchers", steady.measureSteady(steady.watchers)),
      putsBeside("a defragmentation", steady.measureSteady(steady.defrag, true)),
    ],
  },
];

/** This load has a table of its own, so that it can be measured again when Kubernetes changes. */
export const KUBERNETES_SCENARIOS: readonly Scenario[] = [
  {
    name: "kubernetes",
    members: 3,
    isCold: true,
    rounds: 3,
    measurements: [
      {
        name: `${NODES} nodes`,
        rows: [
          { ...CPU, key: "creationCpuSeconds", unit: "CPU seconds to create their objects (cold)" },
          { ...CPU, unit: `CPU seconds for ${STEADY_SECONDS} s of steady load` },
          { ...P99, unit: "p99 of writes in ms" },
          { ...P99, key: "readP99Ms", unit: "p99 of reads in ms, with the wait for the watch" },
          RESIDENT,
          ANONYMOUS,
        ],
        measure: kubernetesNodes,
      },
    ],
  },
];
