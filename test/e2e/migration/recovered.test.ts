// A cluster that one release has restored or forced keeps its data and its revision under the next or the previous one.

import { expect } from "bun:test";
import { join } from "node:path";
import { method } from "../../conformance/differential/grpc-client.ts";
import { cairnCommand } from "../../support/cairn-command.ts";
import { checkSameState } from "../../support/cluster/cluster-checks.ts";
import { ClusterProcesses } from "../../support/cluster/cluster-processes.ts";
import { CTL_TIMEOUTS, TEST_MS } from "../../support/limits.ts";
import { hasLongTests, long } from "../../support/marks.ts";
import { releasedProgram } from "../../support/released-program.ts";
import { PREVIOUS_RELEASE } from "../../support/releases.ts";
import { runProgram } from "../../support/run-program.ts";

const released = hasLongTests ? releasedProgram(PREVIOUS_RELEASE) : null;
const previous = (role) => [released, role];
const current = cairnCommand;

const put = (cluster, key) => cluster.ask(method("KV", "Put"), { key, value: "kept" });
const stop = (cluster) => Promise.all(cluster.members.map((member) => member.terminate()));

async function run(...cmd) {
  const { code, stdout, stderr } = await runProgram({ cmd, limitMs: TEST_MS });
  expect(code, stdout + stderr).toBe(0);
}

async function contentOf(cluster) {
  const { header, kvs } = await cluster.ask(method("KV", "Range"), { key: "\0", range_end: "\0" });
  return { clusterId: header.cluster_id, revision: Number(header.revision), kvs };
}

/** Restores each member offline with its own release, and starts it with that release. */
async function restore(cluster, releases) {
  const path = join(cluster.directory, "backup.db");
  const endpoint = `--endpoints=${cluster.members[0].endpoint}`;
  await run(...current("ctl"), endpoint, ...CTL_TIMEOUTS, "snapshot", "save", path);
  await stop(cluster);
  const list = cluster.members.map(({ name, advertisedPeerUrl }) => `${name}=${advertisedPeerUrl}`);
  for (const [i, member] of cluster.members.entries()) {
    member.wipe();
    await run(
      ...releases[i]("util"),
      ...["snapshot", "restore", path, `--data-dir=${member.dataDirectory}`],
      ...[`--name=${member.name}`, `--initial-advertise-peer-urls=${member.advertisedPeerUrl}`],
      `--initial-cluster=${list}`,
    );
    member.command = releases[i]("server");
  }
  for (const member of cluster.members) cluster.restart(member);
}

async function force(cluster, release) {
  await cluster.settle();
  const [survivor, ...lost] = cluster.members;
  await Promise.all([survivor.kill(), ...lost.map((member) => cluster.forget(member))]);
  survivor.command = release("server");
  survivor.spawn([...cluster.flagsOf("existing"), "--force-new-cluster"]);
}

long.needs(`commit ${PREVIOUS_RELEASE}`).test.concurrent.each([
  [
    "the previous release has restored",
    3,
    (cluster) => restore(cluster, [previous, previous, previous]),
    1e9,
  ],
  [
    "both releases have restored",
    3,
    (cluster) => restore(cluster, [previous, current, current]),
    1e9,
  ],
  [
    "this release has restored",
    3,
    (cluster) => restore(cluster, [current, current, current]),
    1e12,
  ],
  ["this release has restored alone", 1, (cluster) => restore(cluster, [current]), 1e12],
  ["the previous release has forced", 3, (cluster) => force(cluster, previous), 2],
  ["this release has forced", 3, (cluster) => force(cluster, current), 10e9],
])(
  "a cluster that %s is upgraded and rolled back",
  async (_, size, recover, revisionMin) => {
    const flags = ["--unsafe-no-fsync"];
    await using cluster = await ClusterProcesses.start({
      command: previous("server"),
      size,
      flags,
    });
    await put(cluster, "before");
    await recover(cluster);
    await cluster.waitHealthy();
    await put(cluster, "later");
    const content = await contentOf(cluster);
    expect(content.kvs.map(({ key }) => key)).toEqual(["before", "later"]);
    expect(content.revision).toBeGreaterThan(revisionMin);
    for (const release of [current, previous]) {
      for (const member of cluster.members) {
        await member.terminate();
        member.command = release("server");
        cluster.restart(member);
        await cluster.waitHealthy();
      }
      expect(await contentOf(cluster)).toEqual(content);
      expect(await checkSameState(cluster)).toEqual([]);
    }
  },
  TEST_MS,
);
