// Restores of running processes, through the HTTP routes.
import { afterEach, expect, test } from "bun:test";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { method } from "../../conformance/differential/grpc-client.ts";
import { checkSameState } from "../../support/cluster/cluster-checks.ts";
import { ClusterProcesses } from "../../support/cluster/cluster-processes.ts";
import { LiveRestore, saveSnapshot, send } from "../../support/cluster/live-restore.ts";
import { TEST_MS } from "../../support/limits.ts";
import { longTest } from "../../support/long-test.ts";
import { serverCommand } from "../../support/reference-etcd.ts";

let cluster: ClusterProcesses;
afterEach(() => cluster?.remove());

async function start(size: number, flags: string[] = []): Promise<void> {
  const command = serverCommand("cairn");
  cluster = await ClusterProcesses.start({ command, size, flags });
}

const endpoints = () => cluster.members.filter((m) => m.isRunning).map((m) => m.endpoint);
const put = (key: string, value: string, query = "") =>
  send(endpoints()[0]!, "PUT", `/kv/${key}${query}`, value);

async function get(key: string, endpoint = endpoints()[0]): Promise<string | null> {
  const response = await fetch(`http://${endpoint}/kv/${key}`);
  return response.status === 404 ? null : response.text();
}

/** Returns a snapshot in which `a` is "old", and then changes the keys. */
async function snapshotAndChange(): Promise<Uint8Array> {
  await put("a", "old");
  const snapshot = await saveSnapshot(endpoints()[0]!, cluster.directory);
  await put("a", "new");
  await put("b", "new");
  return snapshot;
}

async function restore(snapshot: Uint8Array, query = "") {
  const run = new LiveRestore(endpoints());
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

async function expectRestored(): Promise<void> {
  for (const endpoint of endpoints()) {
    expect([await get("a", endpoint), await get("b", endpoint)]).toEqual(["old", null]);
  }
  expect(await checkSameState(cluster)).toEqual([]);
}

test(
  "an upload replaces the keys of a running member and cancels its watches",
  async () => {
    await start(1);
    const snapshot = await snapshotAndChange();
    const canceled = await watch(endpoints()[0]!);
    const [replaced, run] = [new LiveRestore(endpoints()), new LiveRestore(endpoints())];
    await replaced.upload(snapshot);
    await run.upload(snapshot);
    expect((await run.until("ready")).preview).toMatchObject({ changed: 1, removed: 1 });
    await expect(replaced.commit()).rejects.toThrow(/replaced/);
    expect(await get("a")).toBe("new");
    const { revision } = await run.commit();
    await expectRestored();
    expect(await canceled()).toContain(`"compact_revision":"${revision}"`);
  },
  TEST_MS,
);

longTest("a member that was down or joins later receives a snapshot", async () => {
  await start(3);
  const snapshot = await snapshotAndChange();
  const [absent] = cluster.othersOf(await cluster.waitForLeader());
  await absent!.terminate();
  await restore(snapshot);
  cluster.restart(absent!);
  await cluster.waitHealthy();
  const added = await cluster.make();
  await cluster.addMember(added);
  added.spawn([...cluster.flagsOf("existing"), "--in-memory"]);
  await cluster.waitHealthy();
  await expectRestored();
  for (const member of [absent!, added]) {
    expect(member.log()).toContain("applied snapshot");
    expect(member.log()).not.toContain("found corruption");
  }
});

longTest("a member that learns of a restore from a snapshot cancels its watches", async () => {
  const command = serverCommand("cairn");
  cluster = await ClusterProcesses.start({ command, size: 3, proxied: true });
  const snapshot = await snapshotAndChange();
  const leader = await cluster.waitForLeader();
  const [absent] = cluster.othersOf(leader);
  await get("a", absent!.endpoint);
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
  await expectRestored();
  expect(absent!.log()).toContain("applied snapshot");
});

longTest("an abandoned or invalid upload changes nothing and leaves no files", async () => {
  await start(3);
  const snapshot = await snapshotAndChange();
  const run = new LiveRestore(endpoints());
  await run.upload(snapshot);
  await run.until("ready");
  await run.abandon();
  await expect(run.commit()).rejects.toThrow(/abandoned/);
  await expect(restore(new Uint8Array(100_000))).rejects.toThrow("is not a valid database");
  expect(await get("a")).toBe("new");
  for (const { dataDirectory } of cluster.members) {
    const names = readdirSync(join(dataDirectory, "member", "snap"));
    expect(names.filter((name) => name.startsWith("restore-"))).toEqual([]);
  }
});

longTest("a kept lease expires without a change of leader", async () => {
  await start(1, ["--in-memory"]);
  await put("leased", "v", "?ttl=5s");
  await restore(await snapshotAndChange(), "&keep-leases");
  await expectRestored();
  await cluster.wait("the expiry", async () => (await get("leased")) === null);
});

longTest("a lock waiter whose key is dropped does not get the lock", async () => {
  await start(1);
  const snapshot = await snapshotAndChange();
  const lock = async (ID: number) => {
    await cluster.ask(method("Lease", "LeaseGrant"), { ID, TTL: 1000 });
    const body = JSON.stringify({ name: btoa("lock"), lease: ID });
    return send(endpoints()[0]!, "POST", "/v3/lock/lock", body);
  };
  await lock(1);
  const waiter = lock(2).catch((error) => error);
  await cluster.wait("the waiter", async () => (await get("lock/2")) !== null);
  await restore(snapshot);
  expect((await waiter).message).toContain("mutex: session is expired");
});

longTest("--await-restore rejects keys until the restore, and not after a restart", async () => {
  await start(1);
  const snapshot = await snapshotAndChange();
  await cluster.remove();
  await start(3, ["--await-restore"]);
  await expect(put("a", "early")).rejects.toThrow(/--await-restore/);
  await restore(snapshot);
  for (const member of cluster.members) await member.kill();
  for (const member of cluster.members) cluster.restart(member);
  await cluster.waitHealthy();
  await expectRestored();
});

longTest("a restore from the cluster's own archive is undone by another", async () => {
  const archive = mkdtempSync(join(tmpdir(), "cairn-archive-"));
  try {
    await start(3, [`--archive=file://${archive}`, "--archive-interval=100ms"]);
    // Only states after the first base can be restored.
    await cluster.settle();
    const archived = async (key: string, value: string): Promise<number> => {
      const { revision } = await put(key, value);
      await cluster.settle();
      return revision;
    };
    const goTo = async (revision: number): Promise<void> => {
      const run = new LiveRestore(endpoints());
      await run.begin(`revision=${revision}`);
      await run.until("ready");
      expect((await run.commit()).warnings).toEqual([]);
    };
    const before = await archived("a", "old");
    const after = await archived("b", "new");
    await goTo(before);
    await expectRestored();
    const later = await archived("c", "later");
    await goTo(after);
    expect([await get("b"), await get("c")]).toEqual(["new", null]);
    await goTo(later);
    expect([await get("b"), await get("c")]).toEqual([null, "later"]);
  } finally {
    await cluster.remove();
    rmSync(archive, { recursive: true, force: true });
  }
});
