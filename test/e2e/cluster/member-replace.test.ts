// A learner that votes by itself once it has caught up, and one command that replaces a member.

import { afterAll, beforeAll, expect, test } from "bun:test";
import { cairnCommand } from "../../support/cairn-command.ts";
import type { ClusterMember } from "../../support/cluster/cluster-member.ts";
import { ClusterProcesses } from "../../support/cluster/cluster-processes.ts";
import { TEST_MS } from "../../support/limits.ts";
import { long } from "../../support/marks.ts";

long.describe("members that are added and replaced", () => {
  let cluster: ClusterProcesses;

  beforeAll(async () => {
    const flags = ["--unsafe-no-fsync", "--auto-promote", "--strict-reconfig-check=false"];
    const command = cairnCommand("server");
    cluster = await ClusterProcesses.start({ command, size: 1, flags });
  }, TEST_MS);

  afterAll(async () => {
    await cluster?.remove();
  });

  /** Runs etcdctl against the newest member that is asked for, and gives what it printed. */
  async function control(member: ClusterMember, ...args: string[]): Promise<string> {
    const run = Bun.spawn([...cairnCommand("ctl"), "--endpoints", member.endpoint, ...args], {
      stdout: "pipe",
      stderr: "pipe",
    });
    const [output, errors] = await Promise.all([
      new Response(run.stdout).text(),
      new Response(run.stderr).text(),
    ]);
    if ((await run.exited) !== 0) throw new Error(`${args.join(" ")}: ${errors}`);
    return output;
  }

  test(
    "a learner with --auto-promote gets its vote, then another one takes the first member's place",
    async () => {
      const [first] = cluster.members;
      const second = await cluster.make();
      const url = (member: ClusterMember) => `--peer-urls=${member.advertisedPeerUrl}`;
      await control(first!, "member", "add", second.name, "--learner", url(second));
      second.spawn(cluster.flagsOf("existing"));
      await cluster.wait("a second voter", async () => {
        const list = await control(first!, "member", "list");
        return list.split("\n").filter((line) => line.endsWith(" false")).length === 2;
      });

      const third = await cluster.make();
      const line = (await control(first!, "member", "list"))
        .split("\n")
        .find((each) => each.includes(`, ${first!.name}, `));
      const id = line!.slice(0, line!.indexOf(","));
      const replaced = control(second, "member", "replace", id, url(third), "--name", third.name);
      await cluster.wait("the learner among the members", async () =>
        (await control(second, "member", "list")).includes(third.advertisedPeerUrl),
      );
      third.spawn(cluster.flagsOf("existing"));
      const said = await replaced;
      expect(said).toContain(`ETCD_NAME="${third.name}"`);
      expect(said.trim().split("\n").at(-1)).toBe(`Member ${id} is replaced`);
      const list = await control(third, "member", "list");
      expect(list).not.toContain(first!.advertisedPeerUrl);
      expect(await control(second, "member", "replace", id, url(third))).toContain("is replaced");
    },
    TEST_MS,
  );

  test(
    "a member is replaced through itself by one with its name and the printed settings",
    async () => {
      const old = cluster.members.at(-1);
      const successor = await cluster.make();
      const id = BigInt((await old.status()).memberId).toString(16);
      const args = ["member", "replace", id, `--peer-urls=${successor.advertisedPeerUrl}`];
      const command = [...cairnCommand("ctl"), "--endpoints", old.endpoint, ...args];
      const first = Bun.spawn([...command, "--wait=0s"], { stderr: "ignore" });
      const settings = await new Response(first.stdout).text();
      expect(settings).toContain(`ETCD_NAME="${old.name}"`);
      const [, members] = /ETCD_INITIAL_CLUSTER="(.*)"/.exec(settings);
      const flags = [`--name=${old.name}`, `--initial-cluster=${members}`];
      successor.spawn([...cluster.flagsOf("existing"), ...flags]);
      await cluster.waitHealthy([successor]);
      expect(await control(old, ...args)).toEndWith(`Member ${id} is replaced\n`);
      expect(await control(successor, "member", "list")).not.toContain(old.advertisedPeerUrl);
    },
    TEST_MS,
  );
});
