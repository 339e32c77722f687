// One of three members is restored from a newer snapshot than the others, so it alone has a write.

import { afterEach, expect, test } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { method } from "../../conformance/differential/grpc-client.ts";
import { type CairnRole, cairnCommand } from "../../support/cairn-command.ts";
import { checkSameState } from "../../support/cluster/cluster-checks.ts";
import type { ClusterMember } from "../../support/cluster/cluster-member.ts";
import { ClusterProcesses, quickCluster } from "../../support/cluster/cluster-processes.ts";
import { TEST_MS } from "../../support/limits.ts";
import { describeLong } from "../../support/long-test.ts";
import { serverCommand } from "../../support/reference-etcd.ts";
import { runProgram } from "../../support/run-program.ts";

const PUT = method("KV", "Put");
const RANGE = method("KV", "Range");
const MOVE_LEADER = method("Maintenance", "MoveLeader");

let cluster: ClusterProcesses;
afterEach(() => cluster?.remove());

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

function waitForCount(member: ClusterMember, count: number): Promise<void> {
  return cluster.wait(`${count} diverged members on ${member.name}`, async () =>
    (await page(member, "/metrics")).includes(`\ncairn_diverged_members ${count}\n`),
  );
}

async function snapshot(name: string): Promise<string> {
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

async function restore(member: ClusterMember, path: string): Promise<void> {
  member.wipe();
  const own = [`--name=${member.name}`, `--data-dir=${member.dataDirectory}`];
  own.push(`--initial-advertise-peer-urls=${member.advertisedPeerUrl}`);
  const flags = cluster.flagsOf("new");
  const shared = ["--initial-cluster", "--initial-cluster-token"].map(
    (name) => `${name}=${flags[flags.indexOf(name) + 1]}`,
  );
  expect(await run("util", "snapshot", "restore", path, ...own, ...shared)).toMatchObject({
    code: 0,
  });
  member.spawn(flags);
}

describeLong("diverged members", () => {
  test(
    "are reported on both sides, and keep their data until one side is replaced",
    async () => {
      const flags = ["--snapshot-catchup-entries=5"];
      cluster = await ClusterProcesses.start({
        command: serverCommand("cairn"),
        size: 3,
        flags,
        ...quickCluster,
      });
      const [one, two, odd] = cluster.members as [ClusterMember, ClusterMember, ClusterMember];
      const [older, newer] = [await snapshot("older"), await snapshot("newer")];
      await Promise.all(cluster.members.map((member) => member.kill()));
      await Promise.all([restore(one, older), restore(two, older)]);
      await cluster.waitHealthy([one, two]);
      await restore(odd, newer);
      await Promise.all([waitForCount(one, 1), waitForCount(two, 1), waitForCount(odd, 2)]);

      const doctor = await run("ctl", `--endpoints=${one.endpoint}`, "doctor");
      expect(doctor.code).not.toBe(0);
      expect(doctor.output).toContain(
        `one history on ${one.name}, ${two.name} and another on ${odd.name}.`,
      );
      await cluster.wait("the rejection of reads", async () => {
        // A member serves keys while it leads, so leadership is moved away if it has won an election.
        const status = await one.status();
        if (status !== null) await odd.client.unary(MOVE_LEADER, { targetID: status.memberId });
        const read = await odd.client.unary(RANGE, { key: "newer" });
        const isRejected =
          "error" in read && read.error.details.includes("diverged from the leader's");
        return isRejected && (await page(odd, "/readyz")).includes("diverged from the leader's");
      });
      const local = await odd.client.unary(RANGE, { key: "newer", serializable: true });
      expect(local).toMatchObject({ ok: { count: "1" } });

      // The member falls so far behind that the leader offers it a snapshot. The leader keeps the entries of a member
      // that was recently active, so the member may catch up from the log, and is then stopped for longer.
      const hasRejected = () => odd.log().includes("rejected a snapshot");
      for (let commitCount = 16; !hasRejected(); commitCount *= 2) {
        expect(commitCount).toBeLessThanOrEqual(256);
        await odd.terminate();
        let key = "";
        // Members drop entries after a commit, and that has happened once the next commit is in the file.
        for (let n = 0; n < commitCount; n++) {
          key = `commit-${n}-of-${commitCount}`;
          await cluster.ask(PUT, { key, value: "v" });
          await cluster.wait(key, async () =>
            [one, two].every((member) => readFileSync(pathOf(member)).includes(key)),
          );
        }
        odd.spawn(cluster.flagsOf("new"));
        await cluster.wait(
          "a rejected snapshot, or the latest write",
          async () => hasRejected() || readFileSync(pathOf(odd)).includes(key),
        );
      }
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
      await Promise.all(cluster.members.map((member) => waitForCount(member, 0)));
      expect(await checkSameState(cluster)).toEqual([]);
    },
    TEST_MS,
  );
});
