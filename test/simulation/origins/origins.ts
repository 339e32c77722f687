/** The ways in which a cluster gets its data. Each begins with a running cluster whose writes are flushed. */
import { expect } from "bun:test";
import { rollBack } from "../../../src/archive/index.ts";
import { memberPaths, REPLACED_MEMBER } from "../../../src/base/member-paths.ts";
import { FaultDisk } from "../../../src/io/testing/fault-disk.ts";
import { isEtcdLog } from "../../../src/migrate/index.ts";
import { readMarkers, setMarker } from "../../../src/storage/layout/markers.ts";
import { exportMember } from "../../../src/storage/offline/export/export-member.ts";
import { inspect } from "../../../src/storage/offline/repair/inspect.ts";
import type { RepairPeers } from "../../../src/storage/offline/repair/peers.ts";
import { replaceDatabase } from "../../../src/storage/offline/repair/replace-database.ts";
import { replaceMember } from "../../../src/storage/offline/repair/replace-member.ts";
import { copyDirectory, withSmallFiles } from "../archive/disks.ts";
import { restore } from "../archive/restores.ts";
import { corruptDatabase, hasIntactDatabase } from "../lifecycle/corruption.ts";
import { restoreLive } from "../lifecycle/live-restore.ts";
import type { Machine } from "../managed/site.ts";
import { DATA_DIRECTORY } from "../members/supervised-member.ts";
import type { Cluster, Setup } from "./cluster.ts";

const PATHS = memberPaths(DATA_DIRECTORY, "");
const DIGEST_BYTES = 32;
const ARCHIVED = { hasArchive: true };
const SINGLE = { hasArchive: true, size: 1 };
const MANAGED = { hasArchive: true, isSelfManaged: true };

export const ORIGINS: [name: string, Setup, (cluster: Cluster) => Promise<void>][] = [
  ["a bootstrap", {}, async () => {}],
  ["a self-managed bootstrap", MANAGED, async () => {}],
  ["an offline restore of a snapshot", {}, restoreSnapshot],
  ["an offline restore of the archive", ARCHIVED, restoreArchive],
  ["a restore at startup", SINGLE, loseAllDisks],
  ["a rollback of the archive", SINGLE, rollBackArchive],
  ["a live restore of a snapshot", {}, (cluster) => restoreRunning(cluster, false)],
  ["a live restore of the archive", ARCHIVED, (cluster) => restoreRunning(cluster, true)],
  ["a conversion of etcd's data directories", {}, convertEtcd],
  ["a restore of etcd's database", {}, restoreEtcd],
  ["a cutover from etcd", {}, (cluster) => cutOver(cluster, false)],
  ["an interrupted cutover from etcd", {}, (cluster) => cutOver(cluster, true)],
  ["a wake", MANAGED, (cluster) => cluster.stop().then(() => loseAllDisks(cluster))],
  ["a wake after a crash", MANAGED, wakeAfterCrash],
  ["--force-new-cluster", {}, forceNewCluster],
  ["a quorum recovery without an archive", {}, (cluster) => recoverQuorum(cluster, false)],
  ["a quorum recovery from the survivor", ARCHIVED, (cluster) => recoverQuorum(cluster, false)],
  ["a quorum recovery from the archive", ARCHIVED, (cluster) => recoverQuorum(cluster, true)],
  ["an automatic repair from a peer", {}, repairAutomatically],
  ["an automatic repair from the archive", SINGLE, repairAutomatically],
  ["an offline repair of the database", {}, (cluster) => repairOffline(cluster, replaceDatabase)],
  ["an offline repair of the member", {}, (cluster) => repairOffline(cluster, replaceMember)],
];

export async function restoreSnapshot(cluster: Cluster): Promise<void> {
  await cluster.restoreSnapshot(await cluster.saveSnapshot());
}

async function restoreArchive(cluster: Cluster): Promise<void> {
  const { disk } = await restore(cluster.site.bucket!.files, { kind: "newest" });
  await cluster.restoreMembers(disk, 1e9);
}

async function loseAllDisks(cluster: Cluster): Promise<void> {
  cluster.wipe();
  await cluster.start();
}

function wakeAfterCrash(cluster: Cluster): Promise<void> {
  cluster.site.mayWakeAfterCrash = true;
  return loseAllDisks(cluster);
}

async function rollBackArchive(cluster: Cluster): Promise<void> {
  const { expected, leader, site } = cluster;
  const moment = { kind: "revision", revision: leader.member!.state.store.revision() } as const;
  await cluster.write();
  await cluster.stop();
  const operator = { id: "operator", host: "operator", isSynced: false };
  const disk = withSmallFiles(new FaultDisk());
  await rollBack(site.bucket!.files, operator, {
    disk,
    path: "db",
    moment,
    timeline: "",
    onProgress() {},
  });
  cluster.expected = expected;
  await cluster.start();
}

/** `restoreLive` makes a write first, which the restore must undo. */
async function restoreRunning(cluster: Cluster, isFromArchive: boolean): Promise<void> {
  const { expected, leader, stage } = cluster;
  const moment = { revision: leader.member!.state.store.revision() };
  const source = isFromArchive ? { kind: "revision", moment } : null;
  const history = { write: () => cluster.write() };
  expect(await restoreLive(leader, history, source, stage.nowMs + 60_000)).toBeNull();
  cluster.expected = expected;
}

/** Gives a stopped machine a disk for offline commands, whose syncs need no running process. */
function offlineDisk(machine: Machine): FaultDisk {
  const disk = withSmallFiles(new FaultDisk());
  if (machine.disk !== null) copyDirectory(machine.disk, disk, DATA_DIRECTORY);
  machine.disk = disk;
  return disk;
}

/** Stops the members, and replaces their files by ones in etcd's formats. */
async function exportToEtcd(cluster: Cluster): Promise<void> {
  await cluster.stop();
  for (const disk of cluster.machines.map(offlineDisk)) {
    disk.rename(DATA_DIRECTORY, "/source");
    const source = memberPaths("/source", "");
    exportMember({ disk, clock: cluster.clock, log() {}, source, target: PATHS });
    expect(isEtcdLog(disk, PATHS.walDirectory)).toBe(true);
  }
}

async function convertEtcd(cluster: Cluster): Promise<void> {
  await exportToEtcd(cluster);
  await cluster.start();
}

async function restoreEtcd(cluster: Cluster): Promise<void> {
  await exportToEtcd(cluster);
  await cluster.restoreSnapshot(cluster.machines[0]!.disk!.contents(PATHS.databasePath), true);
}

/** The first cluster stands for etcd, so etcd's peer protocol is not involved. */
async function cutOver(cluster: Cluster, isInterrupted: boolean): Promise<void> {
  const machine = await cluster.add(true);
  machine.followsEtcd = true;
  setMarker(DATA_DIRECTORY, "followsEtcd", offlineDisk(machine));
  await cluster.start();
  await cluster.write();
  await cluster.flush();
  cluster.keepOnly(machine);
  machine.followsEtcd = false;
  setMarker(DATA_DIRECTORY, "isCutOver", machine.disk!);
  if (isInterrupted) machine.instance!.kill();
  else await machine.instance!.cutOver!();
  await cluster.start();
  expect(readMarkers(DATA_DIRECTORY, machine.disk!).followsEtcd).toBe(false);
}

async function forceNewCluster(cluster: Cluster): Promise<void> {
  const survivor = cluster.follower;
  cluster.keepOnly(survivor);
  await cluster.stop();
  survivor.flags = { "force-new-cluster": true };
  await cluster.start();
  survivor.flags = {};
}

async function recoverQuorum(cluster: Cluster, isBehind: boolean): Promise<void> {
  const survivor = cluster.follower;
  if (isBehind) {
    await cluster.stop([survivor]);
    await cluster.write();
    await cluster.flush();
  }
  const revision = cluster.leader.member!.state.store.revision();
  cluster.keepOnly(survivor);
  cluster.site.deploy(survivor);
  await cluster.until(
    "the loss of the leader",
    () => survivor.instance?.member?.node.leader() === 0n,
  );
  survivor.instance!.recoverQuorum();
  await cluster.start();
  expect(survivor.disk!.exists(`${DATA_DIRECTORY}/${REPLACED_MEMBER}`)).toBe(isBehind);
  expect(cluster.leader.member!.state.store.revision()).toBeGreaterThan(revision);
}

/** Stops a member and corrupts its database. Any other members continue to write. */
async function corruptMember(cluster: Cluster): Promise<Machine> {
  const machine = cluster.follower ?? cluster.leader.machine;
  await cluster.stop([machine]);
  while (hasIntactDatabase(machine))
    corruptDatabase(machine, cluster.stage.world.random("corruption"));
  if (cluster.machines.length > 1) await cluster.write();
  return machine;
}

async function repairAutomatically(cluster: Cluster): Promise<void> {
  const machine = await corruptMember(cluster);
  cluster.site.deploy(machine);
  await cluster.until("the repair", () => cluster.stage.counts.has("restarted: repair"));
  await cluster.start();
  await cluster.elect(machine);
}

async function repairOffline(cluster: Cluster, repair: typeof replaceMember): Promise<void> {
  const machine = await corruptMember(cluster);
  const disk = offlineDisk(machine);
  const parts = { disk, clock: cluster.clock, paths: PATHS, peers: peersOf(cluster), say() {} };
  await repair(parts, inspect(disk, PATHS), machine.name);
  await cluster.start();
  expect(cluster.stage.counts.has("restarted: repair")).toBe(false);
  await cluster.elect(machine);
}

/** Connects `cairn util repair` with the running members, whose names serve as their endpoints. */
function peersOf(cluster: Cluster): RepairPeers {
  const instances = cluster.site.serving();
  return {
    statuses: async () =>
      instances.map(({ name, member: { memberId, clusterId, node } }) => ({
        endpoint: name,
        memberId,
        clusterId,
        appliedIndex: node.appliedIndex(),
        isLearner: false,
        hasLeader: node.leader() !== 0n,
        corrupt: [],
      })),
    members: async () => cluster.leader.member!.state.membership.members(),
    remove: (ID) => cluster.call((api, call) => api.cluster.memberRemove({ ID }, call)),
    add: async (peerURLs, isLearner) => {
      const request = { peerURLs, isLearner };
      return (await cluster.call((api, call) => api.cluster.memberAdd(request, call))).member.ID;
    },
    fetchDatabase: async (endpoint, create) => {
      const bytes = await cluster.saveSnapshot(instances.find(({ name }) => name === endpoint));
      await create(bytes.length - DIGEST_BYTES).write(bytes.subarray(0, -DIGEST_BYTES));
    },
  };
}
