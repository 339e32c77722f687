/** The measurements on degraded infrastructure. docs/internals/benchmark-method.md describes each of them. */
import { randomBytes, randomInt } from "node:crypto";
import { availableParallelism } from "node:os";
import type { Client } from "../../../../src/client/index.ts";
import { hold } from "../../../support/faults/catalog.ts";
import type { NetworkHost } from "../../../support/faults/network-host.ts";
import { type Cluster, retry } from "../cluster.ts";
import { type Figures, keyAt, VALUE } from "../load.ts";
import type { CpuHost, VolumeHost } from "./hosts.ts";
import { CALL, connect, observe } from "./observe.ts";
import { afterSeconds, closedLoop, countedFrom, fixedRate, RETRY_MS } from "./operations.ts";

const COLD_KEYS = 50_000;
const PAGE_KEYS = 500;
const STORED_VALUE_BYTES = 2000;
/** Time after the last write by which both stores have committed their databases. */
const SETTLE_MS = 3000;

function put(client: Client, index: number, value: Uint8Array = VALUE) {
  return client.kv.put({ key: Buffer.from(`/load/${index % 1000}`), value }, CALL);
}

/** Writes keys in a scattered order, which is their order in the file once they have been updated. */
async function fill(cluster: Cluster, count: number, keysPerTxn: number): Promise<void> {
  using client = connect(cluster);
  // A prime stride visits every key once.
  const putAt = (index: number) => ({
    request_put: { key: keyAt((index * 7919) % count), value: randomBytes(STORED_VALUE_BYTES) },
  });
  await closedLoop(
    32,
    (index) => index * keysPerTxn >= count,
    (index) => {
      const success = Array.from({ length: keysPerTxn }, (_, at) => putAt(index * keysPerTxn + at));
      return retry(() => client.kv.txn({ success }, CALL));
    },
  );
}

export async function newMember(cluster: Cluster<NetworkHost>, scale: number): Promise<Figures> {
  const putsPerSecond = 600;
  await fill(cluster, 18_000 * scale, 1);
  const learner = cluster.memberAt(cluster.urls.length);
  await using _fault = await hold(cluster, "narrow-link", [learner], { strength: 20 });
  using client = connect(cluster);
  return await observe(cluster, async () => {
    let isOver = false;
    const load = fixedRate(
      putsPerSecond,
      () => isOver,
      (index) => put(client, index),
    );
    const catchUpMs = await cluster.measureCatchUpMs(putsPerSecond).finally(() => {
      isOver = true;
    });
    return { ...(await load), seconds: catchUpMs / 1000 };
  });
}

export function allSlowDisks(cluster: Cluster, scale: number): Promise<Figures> {
  return observe(cluster, async () => {
    using client = connect(cluster);
    await using _fault = await hold(cluster, "slow-disk", cluster.members, { strength: 1200 });
    return await closedLoop(4, afterSeconds(25 * scale), (index) => put(client, index));
  });
}

function putOnSlowLinks(
  cluster: Cluster<NetworkHost>,
  clients: number,
  valueBytes: number,
  isOver: (index: number) => boolean,
): Promise<Figures> {
  return observe(cluster, async () => {
    using client = connect(cluster);
    await using _fault = await hold(cluster, "narrow-link", cluster.members, { strength: 10 });
    const write = (index: number) => put(client, index, randomBytes(valueBytes));
    const catchUp = async (url: string) => {
      using member = connect(cluster, url);
      await retry(() => member.kv.range({ key: keyAt(0) }, CALL));
    };
    // If one follower gets most of the leader's link, the puts end while the other's data is still unsent.
    return await countedFrom(
      performance.now(),
      () => closedLoop(clients, isOver, write),
      () => Promise.all(cluster.urls.map(catchUp)),
    );
  });
}

export function largePuts(cluster: Cluster<NetworkHost>, scale: number): Promise<Figures> {
  return putOnSlowLinks(cluster, 1, 1_400_000, (index) => index >= 5 * scale);
}

export function fullLinks(cluster: Cluster<NetworkHost>, scale: number): Promise<Figures> {
  return putOnSlowLinks(cluster, 8, 500_000, afterSeconds(15 * scale));
}

/** Restarts a filled cluster as after a reboot, and returns the time at which its processes were started. */
async function startCold(cluster: Cluster<VolumeHost>, keys: number): Promise<number> {
  await fill(cluster, keys, 25);
  await Bun.sleep(SETTLE_MS);
  await cluster.stop("SIGTERM");
  for (const host of cluster.hosts) host.makeCold(200);
  const startMs = performance.now();
  await cluster.startAll();
  return startMs;
}

export async function coldList(cluster: Cluster<VolumeHost>, scale: number): Promise<Figures> {
  const keys = COLD_KEYS * scale;
  const startMs = await startCold(cluster, keys);
  return observe(cluster, async () => {
    using client = connect(cluster);
    let listed = 0;
    const { p99Ms } = await closedLoop(
      1,
      (page) => page * PAGE_KEYS >= keys,
      async (page) => {
        const range = { key: keyAt(page * PAGE_KEYS), range_end: keyAt((page + 1) * PAGE_KEYS) };
        listed += (await retry(() => client.kv.range(range, CALL))).kvs.length;
      },
    );
    if (listed !== keys) throw new Error(`only ${listed} of ${keys} keys were listed`);
    const seconds = (performance.now() - startMs) / 1000;
    return { seconds, perSecond: keys / PAGE_KEYS / seconds, p99Ms };
  });
}

export async function canceledGets(cluster: Cluster<VolumeHost>, scale: number): Promise<Figures> {
  const keys = COLD_KEYS * scale;
  const startMs = await startCold(cluster, keys);
  return observe(cluster, async () => {
    using client = connect(cluster);
    const get = () =>
      client.kv.range({ key: keyAt(randomInt(keys)) }, { ...CALL, timeoutMs: 1000 });
    await fixedRate(3000, afterSeconds(2 * scale), get);
    // etcd reads its file before it serves and cairn afterwards, so the period must include both.
    const isOver = (index: number) => index > 0 && performance.now() - startMs >= 30_000 * scale;
    return await countedFrom(startMs, () => closedLoop(10, isOver, get));
  });
}

export function frozenVolume(cluster: Cluster<VolumeHost>, scale: number): Promise<Figures> {
  return observe(cluster, async () => {
    using client = connect(cluster);
    const timeoutMs = 2000;
    const get = () => client.kv.range({ key: keyAt(0) }, { ...CALL, timeoutMs });
    const probe = async () => {
      const response = await fetch(`${cluster.url}/livez`, {
        signal: AbortSignal.timeout(timeoutMs),
      });
      const text = await response.text();
      if (!response.ok) throw new Error(text);
    };
    await client.kv.put({ key: keyAt(0), value: VALUE });
    await Bun.sleep(SETTLE_MS);
    await using _fault = await hold(cluster, "frozen-volume", [cluster.memberAt(cluster.leader)]);
    return await closedLoop(1, afterSeconds(8 * scale), (index) =>
      index % 10 === 0 ? probe() : get(),
    );
  });
}

export function tlsStorm(cluster: Cluster<CpuHost>, scale: number): Promise<Figures> {
  return observe(cluster, async () => {
    const clients = 1000 * scale;
    const isOver = afterSeconds(20 * scale);
    const connectAndRead = async () => {
      do {
        try {
          using client = connect(cluster);
          return await client.kv.range({ key: keyAt(0) }, { ...CALL, timeoutMs: 3000 });
        } catch {
          await Bun.sleep(RETRY_MS);
        }
      } while (!isOver());
      throw new Error("the client was not served");
    };
    for (const host of cluster.hosts) host.limitCpu(0.25);
    const figures = await closedLoop(clients, (index) => index >= clients, connectAndRead);
    for (const host of cluster.hosts) host.limitCpu(availableParallelism());
    return figures;
  });
}

/** Measures puts at the other two members, before and while one member has a slow disk or link. */
export function oneSlowMember(role: "leader" | "follower", resource: "disk" | "link") {
  return (cluster: Cluster<NetworkHost>, scale: number): Promise<Figures> => {
    const slow = (cluster.leader + (role === "leader" ? 0 : 1)) % cluster.urls.length;
    const others = cluster.urls.toSpliced(slow, 1);
    const work = async () => {
      await using stack = new AsyncDisposableStack();
      const clients = others.map((url) => stack.use(connect(cluster, url)));
      const write = (index: number) => put(clients[index % 2]!, index);
      const load = (seconds: number) => closedLoop(16, afterSeconds(seconds * scale), write);
      await closedLoop(128, (index) => index >= 30_000 * scale, write);
      const healthy = await load(3);
      const [fault, strength] = resource === "disk" ? ["slow-disk", 1200] : ["narrow-link", 1];
      stack.use(await hold(cluster, fault, [cluster.memberAt(slow)], { strength }));
      const figures = await load(10);
      return { ...figures, keptPercent: (100 * figures.perSecond!) / healthy.perSecond! };
    };
    return observe(cluster, work, others);
  };
}
