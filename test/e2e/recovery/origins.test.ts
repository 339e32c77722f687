// However a cluster came by its data, a member that joins it after a restart receives all of that data.

import { afterEach, expect, test } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { method } from "../../conformance/differential/grpc-client.ts";
import { cairnCommand } from "../../support/cairn-command.ts";
import { checkSameState } from "../../support/cluster/cluster-checks.ts";
import type { ClusterMember } from "../../support/cluster/cluster-member.ts";
import { ClusterProcesses, quickCluster } from "../../support/cluster/cluster-processes.ts";
import { TEST_MS } from "../../support/limits.ts";
import { hasLongTests } from "../../support/long-test.ts";
import { referenceDirectory, referenceProgram } from "../../support/reference.ts";
import { hasRelease, releasedProgram } from "../../support/released-program.ts";
import { runProgram } from "../../support/run-program.ts";

/** The last release whose restore leaves no trace in the data directory. */
const RELEASE_0_2_0 = "3a1f89b";
const SERVER = cairnCommand("server");
const CTL = cairnCommand("ctl");
const UTIL = cairnCommand("util");
const hasEtcd = referenceDirectory() !== null;

let cluster: ClusterProcesses;
/** Flags of every start, to which an origin may add. */
let flags: string[];

afterEach(() => cluster?.remove());

const archive = () => `file://${join(cluster.directory, "archive")}`;
const dataDir = (member: ClusterMember) => `--data-dir=${member.dataDirectory}`;
const endpoints = (members = cluster.members) =>
  `--endpoints=${members.map(({ endpoint }) => endpoint)}`;
const put = (key: string, value = "kept") => cluster.ask(method("KV", "Put"), { key, value });
const stop = () => Promise.all(cluster.members.map((member) => member.terminate()));

async function run(...cmd: string[]): Promise<void> {
  const { code, stdout, stderr } = await runProgram({ cmd, limitMs: TEST_MS });
  expect(code, stdout + stderr).toBe(0);
}

function start(state: "new" | "existing" = "new"): Promise<void> {
  for (const member of cluster.members) if (!member.isRunning) member.spawn(cluster.flagsOf(state));
  return cluster.waitHealthy();
}

async function bootstrap(size: number, command = SERVER): Promise<ClusterMember[]> {
  for (let n = 0; n < size; n++) (await cluster.make()).command = command;
  await start();
  await put("original");
  for (const member of cluster.members) member.command = SERVER;
  return [...cluster.members];
}

async function bootstrapWithArchive(size: number): Promise<ClusterMember[]> {
  flags.push(`--archive=${archive()}`);
  const members = await bootstrap(size);
  await cluster.settle();
  return members;
}

async function saveSnapshot(command = SERVER): Promise<string> {
  await bootstrap(1, command);
  const path = join(cluster.directory, "backup.db");
  await run(...CTL, endpoints(), "snapshot", "save", path);
  return path;
}

async function loseAllDisks(): Promise<void> {
  await stop();
  for (const member of cluster.members) member.wipe();
}

async function restoreOffline(...command: string[]): Promise<void> {
  await loseAllDisks();
  const [member] = cluster.members;
  const { name, advertisedPeerUrl: url } = member;
  const identity = [`--name=${name}`, `--initial-advertise-peer-urls=${url}`];
  await run(...command, dataDir(member), ...identity, `--initial-cluster=${name}=${url}`);
}

async function restoreLive(...source: string[]): Promise<void> {
  await put("original", "overwritten");
  await run(...CTL, endpoints(), "restore", "--yes", ...source);
}

async function recoverQuorum(survivor: ClusterMember, expected: string): Promise<void> {
  for (const lost of cluster.othersOf(survivor)) await cluster.forget(lost);
  if (!survivor.isRunning) cluster.restart(survivor);
  // The command fails until the survivor runs and knows that it has no leader.
  await cluster.wait("the recovery", async () => {
    const cmd = [...UTIL, "recover-quorum", dataDir(survivor), "--yes"];
    const { code, stdout, stderr } = await runProgram({ cmd, limitMs: TEST_MS });
    if (code === 0) expect(stdout + stderr).toContain(expected);
    return code === 0;
  });
}

async function corrupt([member]: ClusterMember[]): Promise<ClusterMember> {
  await cluster.settle();
  await member.terminate();
  const path = join(member.dataDirectory, "member/snap/db");
  writeFileSync(path, readFileSync(path).fill(0xff, 0, 8192));
  return member;
}

function repair(member: ClusterMember, part: string): Promise<void> {
  const peers = endpoints(cluster.othersOf(member));
  return run(...UTIL, "repair", dataDir(member), "--from-peers", peers, `--replace=${part}`);
}

/** Each origin leaves members that have the key `original` once they are started. */
const ORIGINS: [name: string, create: () => Promise<unknown>, isAvailable?: boolean][] = [
  ["a bootstrap", () => bootstrap(1)],
  [
    "an offline restore of a snapshot",
    async () => restoreOffline(...UTIL, "snapshot", "restore", await saveSnapshot()),
  ],
  [
    "an offline restore by release 0.2.0",
    async () => {
      const program = releasedProgram(RELEASE_0_2_0);
      await restoreOffline(
        program,
        "util",
        "snapshot",
        "restore",
        await saveSnapshot([program, "server"]),
      );
    },
    hasLongTests && hasRelease(RELEASE_0_2_0),
  ],
  [
    "an offline restore of an archive",
    async () => {
      await bootstrapWithArchive(1);
      await restoreOffline(...UTIL, "restore", `--from=${archive()}`);
    },
  ],
  ["a live restore of a snapshot", async () => restoreLive(`--snapshot=${await saveSnapshot()}`)],
  [
    "a live restore of the archive",
    async () => {
      // The daily restore test would not run with so little memory.
      flags.push("--memory-limit=256M");
      const [member] = await bootstrapWithArchive(1);
      await restoreLive(`--at=${(await member.status()).revision}`);
    },
  ],
  [
    "the conversion of etcd's data directories",
    () => bootstrap(2, [referenceProgram("etcd")]).then(stop),
    hasEtcd,
  ],
  [
    "a restore by etcdutl",
    async () => {
      const path = await saveSnapshot([referenceProgram("etcd")]);
      await restoreOffline(referenceProgram("etcdutl"), "snapshot", "restore", path);
    },
    hasEtcd,
  ],
  [
    "a live migration from etcd",
    async () => {
      const [etcd] = await bootstrap(1, [referenceProgram("etcd")]);
      const follower = await cluster.make();
      follower.command = [...cairnCommand("follow"), `--from=http://${etcd.endpoint}`];
      follower.spawn(flags);
      await cluster.wait("the follower", async () => (await follower.status()) !== null);
      await run(...CTL, "migrate", "cutover", dataDir(follower), "--fence");
      await cluster.forget(etcd);
      follower.command = SERVER;
    },
    hasEtcd,
  ],
  ["the wake of a single member", () => bootstrapWithArchive(1).then(loseAllDisks)],
  [
    "the wake of a self-managed cluster",
    async () => {
      flags.push("--self-managed", "--wake-after-crash");
      await bootstrapWithArchive(3);
      await loseAllDisks();
    },
  ],
  [
    "a quorum recovery with the survivor's data",
    async () => recoverQuorum((await bootstrapWithArchive(2))[0], "keeps its data"),
  ],
  [
    "a quorum recovery from the archive",
    async () => {
      const [survivor] = await bootstrapWithArchive(3);
      await put("original", "outdated");
      await survivor.terminate();
      await put("original");
      await cluster.settle();
      await recoverQuorum(survivor, "the archive is ahead of the survivor");
    },
  ],
  [
    "--force-new-cluster",
    async () => {
      const [survivor, lost] = await bootstrap(2);
      await Promise.all([survivor.kill(), cluster.forget(lost)]);
      survivor.spawn([...cluster.flagsOf("new"), "--force-new-cluster"]);
    },
  ],
  ["an automatic repair from a peer", () => bootstrap(2).then(corrupt)],
  ["an automatic repair from the archive", () => bootstrapWithArchive(1).then(corrupt)],
  [
    "a manual repair of the database",
    async () => repair(await corrupt(await bootstrap(3)), "database"),
  ],
  [
    "a manual repair of the member",
    async () => repair(await corrupt(await bootstrap(3)), "member"),
  ],
];

async function joinEmptyMember(): Promise<void> {
  if (flags.includes("--self-managed")) {
    await cluster.members[0].terminate();
    cluster.members[0].wipe();
  } else if (cluster.members.length === 1) {
    // `addMember` reads the list of members afterwards, which needs a quorum.
    const { advertisedPeerUrl } = await cluster.make();
    await cluster.members[0].client.unary(
      method("Cluster", "MemberAdd"),
      { peerURLs: [advertisedPeerUrl] },
      { timeoutMilliseconds: TEST_MS },
    );
  } else await cluster.addMember(await cluster.make());
  await start("existing");
}

for (const [name, create, isAvailable = true] of ORIGINS) {
  test.skipIf(!hasLongTests || !isAvailable)(
    `all members have the same keys after ${name}`,
    async () => {
      flags = ["--strict-reconfig-check=false", "--unsafe-no-fsync"];
      cluster = new ClusterProcesses({ ...quickCluster, command: SERVER, size: 0, flags });
      await create();
      await start();
      // Only a member with peers loads entries that it has already applied.
      if (cluster.members.length === 1) await joinEmptyMember();
      await put("later");
      await Promise.all(cluster.members.map((member) => member.kill()));
      await start();
      await joinEmptyMember();
      expect(await checkSameState(cluster)).toEqual([]);
      for (const { client } of cluster.members) {
        const everything = { key: "\0", range_end: "\0", serializable: true };
        expect(await client.unary(method("KV", "Range"), everything)).toMatchObject({
          ok: { kvs: ["later", "original"].map((key) => ({ key, value: "kept" })) },
        });
      }
    },
    TEST_MS,
  );
}
