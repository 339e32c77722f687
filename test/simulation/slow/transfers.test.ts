/** Snapshots and restores on slow links and slow disks. */
import { expect } from "bun:test";
import {
  decodeRangeRequest,
  encoded,
  encodeRangeRequest,
  errNoLeader,
} from "../../../src/api/index.ts";
import { restorePorts } from "../../../src/member/restore/restore-ports.ts";
import { long } from "../../support/marks.ts";
import { CLIENT_CONTEXT, ClientCall } from "../clients/client-call.ts";
import { ALL_KEYS, simulate } from "../space/cluster.ts";

const { test } = long;

const EPOCH_PATH = "/data/member/archive.json";
const flags = { "snapshot-count": 5, "snapshot-catchup-entries": 2, isCatchupAutomatic: false };

async function write(cluster, count, bytes = 10_000) {
  for (let i = 0; i < count; i++) {
    expect(await cluster.put(`k${i}`, bytes)).toBeNull();
    await cluster.stage.sleep(500);
  }
}

/** Starts a stopped member that needs a snapshot over a slow link, and returns it once it listens. */
async function startBehind(cluster, { name }) {
  await write(cluster, 20);
  cluster.network.queue(cluster.leader.name, name).setBandwidth(20);
  cluster.start();
  const instance = cluster.instances.find((each) => each.name === name);
  await cluster.until("the client port", () => instance.servesProbes);
  expect(instance.isListening).toBe(false);
  const { gate } = instance.member.parts;
  const errors = ["Liveness", "Status", "Put", "Watch"].map((each) =>
    gate.refuse(CLIENT_CONTEXT, each),
  );
  expect(errors).toEqual([null, null, errNoLeader, errNoLeader]);
  return instance;
}

/** Returns the number of keys, or the error. */
function count({ process, member }, serializable) {
  const request = decodeRangeRequest(encoded(encodeRangeRequest, { ...ALL_KEYS, serializable }));
  return new Promise((resolve) => {
    const call = new ClientCall((response, error) => resolve(error ?? response.count));
    process.input(0, () => member.api.kv.range(request, call));
  });
}

/** Restores the leader's own database, and returns the error or "done". */
async function restore({ leader: { member, process, disk }, stage }) {
  const { restores } = member.edge;
  restores.openPorts = async () => restorePorts(member, null);
  const request = (action) =>
    new Promise((resolve) => process.input(0, () => resolve(restores.request(action))));
  const chunk = disk.contents(member.state.storage.databasePath).slice();
  const { id } = await request({ action: "begin", source: { sizeBytes: chunk.length } });
  await request({ action: "upload", id, offset: 0, chunk });
  for (; ; await stage.sleep(500)) {
    const { phase, error } = await request({ action: "status", id });
    if (phase === "ready") await request({ action: "commit", id, withUsers: false });
    if (phase === "done" || phase === "failed") return error ?? phase;
  }
}

test("a restarted member takes no clients and serves no reads until it has installed a snapshot", () => {
  simulate({ size: 3, flags }, async (cluster) => {
    await cluster.ready();
    await write(cluster, 2);
    const [stopped] = cluster.followers;
    await cluster.stop([stopped]);
    const instance = await startBehind(cluster, stopped);
    expect(await count(instance, true)).toBe(errNoLeader);
    instance.disk.blockingSyncs = [];
    await cluster.ready();
    await cluster.check();
    expect(instance.disk.blockingSyncs).toEqual([]);
  });
});

test("a member that has never served rejects all reads during its first snapshot", () => {
  simulate({ size: 3, flags }, async (cluster) => {
    const [late] = cluster.instances;
    await cluster.until("the start", () => late.member);
    late.kill();
    await cluster.until("a leader", () => cluster.leader);
    const instance = await startBehind(cluster, late);
    expect(await count(instance, true)).toBe(errNoLeader);
    expect(instance.member.edge.condition().isOutdated).toBe(true);
    await cluster.ready();
    await cluster.check();
  });
});

test("a restore on slow disks blocks no member, and keeps the leader", () => {
  simulate({ size: 3, diskMib: 200 }, async (cluster) => {
    await cluster.ready();
    await write(cluster, 3);
    const term = cluster.leader.member.node.term();
    for (const { disk } of cluster.instances)
      Object.assign(disk, { slowSyncMs: 3000, blockingSyncs: [] });
    expect(await restore(cluster)).toBe("done");
    expect(cluster.instances.flatMap(({ disk }) => disk.blockingSyncs)).toEqual([]);
    expect(cluster.leader.member.node.term()).toBe(term);
  });
});

test.each([1, 5])("a snapshot replaces a restore that waits for its sync number %d", (number) => {
  simulate({ size: 3, diskMib: 200, flags }, async (cluster) => {
    await cluster.ready();
    await write(cluster, 2);
    const [{ disk, member }] = cluster.followers;
    const { restoreApplier } = member.parts;
    let syncs = 0;
    const hold = (done) => (restoreApplier.isWaiting && ++syncs === number ? () => {} : done);
    const [syncFile, syncDirectory] = [disk.startSync, disk.syncDirectoryInBackground];
    disk.startSync = (inode, path, done) =>
      syncFile.call(disk, inode, path, path.endsWith(".image") ? hold(done) : done);
    disk.syncDirectoryInBackground = (path, done) =>
      syncDirectory.call(disk, path, path.endsWith("snap") ? hold(done) : done);
    expect(await restore(cluster)).toBe("done");
    // The member misses entries that the leader then no longer sends.
    const { loop } = member.parts;
    loop.receive = () => {};
    await write(cluster, 3, 10);
    const { node } = cluster.leader.member;
    node.storage.setBaseIndex(node.appliedIndex());
    expect(restoreApplier.isWaiting).toBe(true);
    delete loop.receive;
    await cluster.until("the snapshot", () => member.node.appliedIndex() === node.appliedIndex());
    await write(cluster, 1);
    await cluster.check();
  });
});

test("beginning a timeline in the archive blocks no member", () => {
  simulate({ size: 3, hasArchive: true }, async (cluster) => {
    const disks = cluster.instances.map(({ disk }) => disk);
    await cluster.until("the epochs", () => disks.every((disk) => disk.exists(EPOCH_PATH)));
    expect(disks.flatMap((disk) => disk.blockingSyncs)).not.toContain(`${EPOCH_PATH}.next`);
  });
});
