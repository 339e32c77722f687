// One of three members has writes that the other two lack, because those were put back to an older state.

import { expect, test } from "bun:test";
import { cpSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { method } from "../../conformance/differential/grpc-client.ts";
import { type CairnRole, cairnCommand } from "../../support/cairn-command.ts";
import { checkSameState } from "../../support/cluster/cluster-checks.ts";
import type { ClusterMember } from "../../support/cluster/cluster-member.ts";
import { ClusterProcesses } from "../../support/cluster/cluster-processes.ts";
import { TEST_MS } from "../../support/limits.ts";
import { long } from "../../support/marks.ts";
import { serverCommand } from "../../support/reference-etcd.ts";
import { runProgram } from "../../support/run-program.ts";

const PUT = method("KV", "Put");
const RANGE = method("KV", "Range");

const pathOf = (member: ClusterMember): string =>
  join(member.dataDirectory, "member", "snap", "db");

async function run(role: CairnRole, ...words: string[]): Promise<{ code: number; output: string }> {
  const { code, stdout, stderr } = await runProgram({
    cmd: [...cairnCommand(role), ...words],
    limitMs: TEST_MS,
  });
  return { code, output: stdout + stderr };
}

async function page(member: ClusterMember, path: string): Promise<string> {
  const response = await fetch(`http://${member.endpoint}${path}`).catch(() => null);
  return response === null ? "" : `${response.status} ${await response.text().catch(() => "")}`;
}

function waitForCount(
  cluster: ClusterProcesses,
  member: ClusterMember,
  count: number,
): Promise<void> {
  return cluster.wait(`${count} diverged members on ${member.name}`, async () =>
    (await page(member, "/metrics")).includes(`\ncairn_diverged_members ${count}\n`),
  );
}

async function snapshot(cluster: ClusterProcesses, name: string): Promise<string> {
  const path = join(cluster.directory, name);
  await cluster.ask(PUT, { key: name, value: "v" });
  const [member] = cluster.members;
  // The linearizable read ensures that this member has applied the write.
  await cluster.wait(
    "a read",
    async () => "ok" in (await member!.client.unary(RANGE, { key: name })),
  );
  expect(
    await run("ctl", `--endpoints=${member!.endpoint}`, "snapshot", "save", path),
  ).toMatchObject({ code: 0 });
  return path;
}

async function restore(
  cluster: ClusterProcesses,
  member: ClusterMember,
  path: string,
): Promise<void> {
  member.wipe();
  const own = [`--name=${member.name}`, `--data-dir=${member.dataDirectory}`];
  own.push(`--initial-advertise-peer-urls=${member.advertisedPeerUrl}`, "--bump-revision=0");
  const flags = cluster.flagsOf("new");
  const shared = ["--initial-cluster", "--initial-cluster-token"].map(
    (name) => `${name}=${flags[flags.indexOf(name) + 1]}`,
  );
  expect(await run("util", "snapshot", "restore", path, ...own, ...shared)).toMatchObject({
    code: 0,
  });
  member.spawn(flags);
}

function startCluster(): Promise<ClusterProcesses> {
  const flags = ["--snapshot-catchup-entries=5"];
  const command = serverCommand("cairn");
  return ClusterProcesses.start({ command, size: 3, flags });
}

const numbered = (prefix, length) => Array.from({ length }, (_, n) => `${prefix}-${n}`);

/** Writes keys, and waits until they are in the database files of these members. */
async function commit(
  cluster: ClusterProcesses,
  keys: string | string[],
  members: ClusterMember[],
): Promise<void> {
  for (const key of [keys].flat()) await cluster.ask(PUT, { key, value: "v" });
  await cluster.settle(members);
}

const stop = (members: ClusterMember[]) => Promise.all(members.map((each) => each.kill()));

function start(cluster: ClusterProcesses, members: ClusterMember[]): Promise<void> {
  for (const member of members) member.spawn(cluster.flagsOf("new"));
  return cluster.waitHealthy(members);
}

/** Runs `original` on the whole cluster, stops it, and starts the first two members from copies made before. */
async function fork(cluster: ClusterProcesses, original: () => Promise<unknown>): Promise<void> {
  const copied = cluster.members.slice(0, 2);
  await stop(cluster.members);
  for (const { dataDirectory } of copied) {
    cpSync(dataDirectory, `${dataDirectory}.copy`, { recursive: true });
  }
  // Both histories continue from the same term, so they usually have the same next one.
  await start(cluster, cluster.members);
  await original();
  await stop(cluster.members);
  for (const member of copied) {
    member.wipe();
    renameSync(`${member.dataDirectory}.copy`, member.dataDirectory);
  }
  await start(cluster, copied);
}

long.describe("diverged members", () => {
  test.concurrent(
    "a corrupt member is not repaired from a history that it has never met",
    async () => {
      await using cluster = await startCluster();
      const [one, two, odd] = cluster.members;
      await fork(cluster, async () => {
        await commit(cluster, numbered("original", 3), [odd]);
      });
      await commit(cluster, numbered("fork", 12), [one, two]);
      writeFileSync(pathOf(odd), readFileSync(pathOf(odd)).fill(0xff, 0, 8192));
      odd.spawn(cluster.flagsOf("new"));
      await cluster.wait("a repair", async () =>
        /has diverged|fetched the database/.test(odd.log()),
      );
      expect(odd.log()).not.toContain("fetched the database");
    },
    TEST_MS,
  );

  test.concurrent(
    "a member does not obey a removal in the other history",
    async () => {
      await using cluster = await startCluster();
      const [one, two, odd] = cluster.members;
      const id = BigInt((await two.status())!.memberId).toString(16);
      await fork(cluster, async () => {
        const remove = ["member", "remove", id, `--endpoints=${odd.endpoint}`];
        await cluster.wait("the removal", async () => {
          const { code, output } = await run("ctl", ...remove);
          return code === 0 || output.includes("member not found");
        });
        await commit(cluster, "original", [odd]);
      });
      await commit(cluster, "fork", [one, two]);
      odd.spawn(cluster.flagsOf("new"));
      await cluster.wait("a rejected connection", async () =>
        two.log().includes("permanently removed"),
      );
      await waitForCount(cluster, one, 1);
      await commit(cluster, "fork-later", [one, two]);
    },
    TEST_MS,
  );

  test.concurrent.each([
    ["fewer writes", 1],
    ["more writes", 6],
    ["so many writes that it would need a snapshot", 24],
  ])(
    "a member keeps its history when it meets old copies of the others that have made %s",
    async (_name, writeCount) => {
      await using cluster = await startCluster();
      const [one, two, odd] = cluster.members;
      await fork(cluster, async () => {
        await commit(cluster, numbered("original", 3), [odd]);
      });
      await commit(cluster, numbered("fork", writeCount), [one, two]);

      odd.spawn(cluster.flagsOf("new"));
      await Promise.all([
        waitForCount(cluster, one, 1),
        waitForCount(cluster, two, 1),
        waitForCount(cluster, odd, 2),
      ]);
      await commit(cluster, "fork-later", [one, two]);
      const keysOn = async ({ endpoint }: ClusterMember, prefix: string) => {
        const get = ["get", "--consistency=s", "--prefix", "--keys-only", prefix];
        return (await run("ctl", `--endpoints=${endpoint}`, ...get)).output.match(/\S+/g) ?? [];
      };
      expect(await keysOn(odd, "original")).toEqual(["original-0", "original-1", "original-2"]);
      expect(await keysOn(odd, "fork")).toEqual([]);
      expect(await keysOn(one, "original")).toEqual([]);
    },
    TEST_MS,
  );

  test.concurrent(
    "are reported on both sides, and keep their data until one side is replaced",
    async () => {
      await using cluster = await startCluster();
      const [one, two, odd] = cluster.members;
      const [older, newer] = [await snapshot(cluster, "older"), await snapshot(cluster, "newer")];
      await Promise.all(cluster.members.map((member) => member.kill()));
      await Promise.all([restore(cluster, one, older), restore(cluster, two, older)]);
      await cluster.waitHealthy([one, two]);
      await restore(cluster, odd, newer);
      await Promise.all([
        waitForCount(cluster, one, 1),
        waitForCount(cluster, two, 1),
        waitForCount(cluster, odd, 2),
      ]);

      // The third member has never published its URL, and knows none of the others.
      const endpoints = [odd, one, two].map(({ endpoint }) => endpoint).join();
      expect((await run("ctl", `--endpoints=${endpoints}`, "doctor")).output).toContain(
        "have diverged",
      );
      const doctor = await run("ctl", `--endpoints=${one.endpoint}`, "doctor");
      expect(doctor.code).not.toBe(0);
      expect(doctor.output).toContain(
        `one history on ${one.name}, ${two.name} and another on ${odd.name}.`,
      );
      const read = await odd.client.unary(RANGE, { key: "newer" });
      expect(read).toMatchObject({ error: { details: expect.stringContaining("has diverged") } });
      expect(await page(odd, "/readyz")).toContain("has diverged");
      const local = await odd.client.unary(RANGE, { key: "newer", serializable: true });
      expect(local).toMatchObject({ ok: { count: "1" } });

      await odd.terminate();
      expect((await run("util", "get", odd.dataDirectory, "newer")).output).toContain("newer\nv");

      writeFileSync(pathOf(odd), readFileSync(pathOf(odd)).fill(0xff, 0, 8192));
      odd.spawn(cluster.flagsOf("new"));
      await cluster.wait("a blocked repair", async () =>
        odd.log().includes("its history has diverged"),
      );
      await odd.kill();
      const repair = ["repair", `--data-dir=${odd.dataDirectory}`, "--from-peers"];
      repair.push(`--endpoints=${one.endpoint},${two.endpoint}`);
      expect((await run("util", ...repair)).output).toContain(
        "to discard it, add --replace=member",
      );

      await cluster.waitHealthy([one, two]);
      expect(await run("util", ...repair, "--replace=member")).toMatchObject({ code: 0 });
      odd.spawn(cluster.flagsOf("new"));
      await cluster.waitHealthy();
      await Promise.all(cluster.members.map((member) => waitForCount(cluster, member, 0)));
      expect(await checkSameState(cluster)).toEqual([]);
    },
    TEST_MS,
  );
});
