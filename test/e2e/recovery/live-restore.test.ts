// Restores of running processes, through the HTTP routes.
import { expect, test } from "bun:test";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { checkSameState } from "../../support/cluster/cluster-checks.ts";
import { ClusterProcesses } from "../../support/cluster/cluster-processes.ts";
import { LiveRestore, saveSnapshot, send } from "../../support/cluster/live-restore.ts";
import { TEST_MS } from "../../support/limits.ts";
import { long } from "../../support/marks.ts";
import { serverCommand } from "../../support/reference-etcd.ts";

function start(size: number, flags: string[] = []): Promise<ClusterProcesses> {
  const command = serverCommand("cairn");
  return ClusterProcesses.start({ command, size, flags });
}

const endpoints = (cluster: ClusterProcesses) =>
  cluster.members.filter((m) => m.isRunning).map((m) => m.endpoint);
const put = (cluster: ClusterProcesses, key: string, value: string, query = "") =>
  send(endpoints(cluster)[0]!, "PUT", `/kv/${key}${query}`, value);

async function get(
  cluster: ClusterProcesses,
  key: string,
  endpoint = endpoints(cluster)[0],
): Promise<string | null> {
  const response = await fetch(`http://${endpoint}/kv/${key}`);
  return response.status === 404 ? null : response.text();
}

/** Returns a snapshot in which `a` is "old", and then changes the keys. */
async function snapshotAndChange(cluster: ClusterProcesses): Promise<Uint8Array> {
  await put(cluster, "a", "old");
  const snapshot = await saveSnapshot(endpoints(cluster)[0]!, cluster.directory);
  await put(cluster, "a", "new");
  await put(cluster, "b", "new");
  return snapshot;
}

async function restore(cluster: ClusterProcesses, snapshot: Uint8Array, query = "") {
  const run = new LiveRestore(endpoints(cluster));
  await run.upload(snapshot, query);
  await run.until("ready");
  return run.commit();
}

/** Watches a key that never changes. The returned function reads the responses up to the cancellation. */
async function watch(endpoint: string): Promise<() => Promise<string>> {
  const body = JSON.stringify({ create_request: { key: btoa("unchanged") } });
  const response = await fetch(`http://${endpoint}/v3/watch`, { method: "POST", body });
  return async () => {
    let text = "";
    for await (const chunk of response.body!) {
      text += Buffer.from(chunk).toString();
      if (text.includes("canceled")) break;
    }
    return text;
  };
}

async function expectRestored(cluster: ClusterProcesses): Promise<void> {
  for (const endpoint of endpoints(cluster)) {
    expect([await get(cluster, "a", endpoint), await get(cluster, "b", endpoint)]).toEqual([
      "old",
      null,
    ]);
  }
  expect(await checkSameState(cluster)).toEqual([]);
}

test.concurrent(
  "an upload replaces the keys of a running member and cancels its watches",
  async () => {
    await using cluster = await start(1);
    const snapshot = await snapshotAndChange(cluster);
    const canceled = await watch(endpoints(cluster)[0]!);
    const [replaced, run] = [
      new LiveRestore(endpoints(cluster)),
      new LiveRestore(endpoints(cluster)),
    ];
    await replaced.upload(snapshot);
    await run.upload(snapshot);
    expect((await run.until("ready")).preview).toMatchObject({ changed: 1, removed: 1 });
    await expect(replaced.commit()).rejects.toThrow(/replaced/);
    expect(await get(cluster, "a")).toBe("new");
    const { revision } = await run.commit();
    await expectRestored(cluster);
    expect(await canceled()).toContain(`"compact_revision":"${revision}"`);
  },
  TEST_MS,
);

long.test.concurrent("a member that was down or joins later receives a snapshot", async () => {
  await using cluster = await start(3);
  const snapshot = await snapshotAndChange(cluster);
  const [absent] = cluster.othersOf(await cluster.waitForLeader());
  await absent!.terminate();
  await restore(cluster, snapshot);
  cluster.restart(absent!);
  await cluster.waitHealthy();
  const added = await cluster.make();
  await cluster.addMember(added);
  added.spawn([...cluster.flagsOf("existing"), "--in-memory"]);
  await cluster.waitHealthy();
  await expectRestored(cluster);
  for (const member of [absent!, added]) {
    expect(member.log()).toContain("applied snapshot");
    expect(member.log()).not.toContain("found corruption");
  }
});

long.test.concurrent(
  "a member that learns of a restore from a snapshot cancels its watches",
  async () => {
    const command = serverCommand("cairn");
    await using cluster = await ClusterProcesses.start({ command, size: 3, proxied: true });
    const snapshot = await snapshotAndChange(cluster);
    const leader = await cluster.waitForLeader();
    const [absent] = cluster.othersOf(leader);
    await get(cluster, "a", absent!.endpoint);
    const canceled = await watch(absent!.endpoint);
    const others = cluster.othersOf(absent!);
    for (const { name } of others) cluster.links.setBoth(name, absent!.name, { cut: "reset" });
    let revision = 0;
    // A restore fails while the others still take the member for connected.
    await cluster.wait("the restore", async () => {
      const run = new LiveRestore(others.map(({ endpoint }) => endpoint));
      await run.upload(snapshot);
      await run.until("ready");
      revision = (await run.commit().catch(() => null))?.revision ?? 0;
      return revision > 0;
    });
    cluster.links.heal();
    const responses = (await canceled())
      .trim()
      .split("\n")
      .map((line) => JSON.parse(line).result);
    expect(responses, absent!.logTail()).toMatchObject([
      { created: true },
      { compact_revision: String(revision) },
    ]);
    await expectRestored(cluster);
    expect(absent!.log()).toContain("applied snapshot");
  },
);

long.test.concurrent(
  "an abandoned or invalid upload changes nothing and leaves no files",
  async () => {
    await using cluster = await start(3);
    const snapshot = await snapshotAndChange(cluster);
    const run = new LiveRestore(endpoints(cluster));
    await run.upload(snapshot);
    await run.until("ready");
    await run.abandon();
    await expect(run.commit()).rejects.toThrow(/abandoned/);
    await expect(restore(cluster, new Uint8Array(100_000))).rejects.toThrow(
      "is not a valid database",
    );
    expect(await get(cluster, "a")).toBe("new");
    for (const { dataDirectory } of cluster.members) {
      const names = readdirSync(join(dataDirectory, "member", "snap"));
      expect(names.filter((name) => name.startsWith("restore-"))).toEqual([]);
    }
  },
);

long.test.concurrent("a kept lease expires without a change of leader", async () => {
  await using cluster = await start(1, ["--in-memory"]);
  await put(cluster, "leased", "v", "?ttl=5s");
  await restore(cluster, await snapshotAndChange(cluster), "&keep-leases");
  await expectRestored(cluster);
  await cluster.wait("the expiry", async () => (await get(cluster, "leased")) === null);
});

long.test.concurrent("a lock waiter whose key is dropped does not get the lock", async () => {
  await using cluster = await start(1);
  const snapshot = await snapshotAndChange(cluster);
  const lock = async (ID: number) => {
    await send(
      endpoints(cluster)[0]!,
      "POST",
      "/v3/lease/grant",
      JSON.stringify({ ID, TTL: 1000 }),
    );
    const body = JSON.stringify({ name: btoa("lock"), lease: ID });
    return send(endpoints(cluster)[0]!, "POST", "/v3/lock/lock", body);
  };
  await lock(1);
  const waiter = lock(2).catch((error) => error);
  await cluster.wait("the waiter", async () => (await get(cluster, "lock/2")) !== null);
  await restore(cluster, snapshot);
  expect((await waiter).message).toContain("mutex: session is expired");
});

long.test.concurrent(
  "--await-restore rejects keys until the restore, and not after a restart",
  async () => {
    await using source = await start(1);
    const snapshot = await snapshotAndChange(source);
    await using cluster = await start(3, ["--await-restore"]);
    await expect(put(cluster, "a", "early")).rejects.toThrow(/--await-restore/);
    await restore(cluster, snapshot);
    for (const member of cluster.members) await member.kill();
    for (const member of cluster.members) cluster.restart(member);
    await cluster.waitHealthy();
    await expectRestored(cluster);
  },
);

long.test.concurrent("a restore from the cluster's own archive is undone by another", async () => {
  const archive = mkdtempSync(join(tmpdir(), "cairn-archive-"));
  try {
    await using cluster = await start(3, [
      `--archive=file://${archive}`,
      "--archive-interval=100ms",
    ]);
    // Only states after the first base can be restored.
    await cluster.settle();
    const archived = async (key: string, value: string): Promise<number> => {
      const { revision } = await put(cluster, key, value);
      await cluster.settle();
      return revision;
    };
    const goTo = async (revision: number): Promise<void> => {
      const run = new LiveRestore(endpoints(cluster));
      await run.begin(`revision=${revision}`);
      await run.until("ready");
      expect((await run.commit()).warnings).toEqual([]);
    };
    const before = await archived("a", "old");
    const after = await archived("b", "new");
    await goTo(before);
    await expectRestored(cluster);
    const later = await archived("c", "later");
    await goTo(after);
    expect([await get(cluster, "b"), await get(cluster, "c")]).toEqual(["new", null]);
    await goTo(later);
    expect([await get(cluster, "b"), await get(cluster, "c")]).toEqual([null, "later"]);
  } finally {
    rmSync(archive, { recursive: true, force: true });
  }
});
