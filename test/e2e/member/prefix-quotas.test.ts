// One tenant fills its quota, through every member, and nobody else notices. The quota outlives restarts and snapshots.

import { afterAll, beforeAll, expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { cairnCommand } from "../../support/cairn-command.ts";
import { ClusterProcesses } from "../../support/cluster/cluster-processes.ts";
import { TEST_MS, WAIT_MS } from "../../support/limits.ts";
import { long } from "../../support/marks.ts";
import { type Ended, runProgram } from "../../support/run-program.ts";
import { memberFlags, removeServerDirectories, start } from "../../support/server-process.ts";

const EVENTS = "/registry/events/";
const FULL = `quota exceeded for prefix ${EVENTS}`;

long.describe("quotas of prefixes", () => {
  let cluster: ClusterProcesses;

  beforeAll(async () => {
    const command = cairnCommand("server");
    // A member that is added late gets a snapshot, as the log does not reach back.
    const flags = ["--unsafe-no-fsync", "--snapshot-count=5", "--snapshot-catchup-entries=2"];
    cluster = await ClusterProcesses.start({ command, size: 3, flags });
  }, TEST_MS);

  afterAll(async () => {
    removeServerDirectories();
    await cluster?.remove();
  });

  async function ctl(member: number, ...words: string[]): Promise<Ended> {
    const endpoint = `--endpoints=${cluster.members[member]!.endpoint}`;
    return await runProgram({
      cmd: [...cairnCommand("ctl"), endpoint, ...words],
      limitMs: WAIT_MS,
    });
  }

  async function listed(member: number): Promise<unknown> {
    const { stdout, stderr } = await ctl(member, "quota", "list", "--cluster", "-w", "json");
    expect(stderr).toBe("");
    return JSON.parse(stdout);
  }

  /** Makes a cluster of one of a snapshot, and puts an event there. */
  async function refusalAfterRestore(value: string): Promise<string> {
    const file = join(cluster.directory, "snapshot.db");
    expect(await ctl(0, "snapshot", "save", file)).toMatchObject({ code: 0 });
    const flags = await memberFlags();
    const place = [`--data-dir=${join(cluster.directory, "restored")}`];
    const own = flags.filter((flag) => /^--(name|initial)/.test(flag));
    const restore = [...cairnCommand("util"), "snapshot", "restore", file, ...place, ...own];
    expect(await runProgram({ cmd: restore, limitMs: WAIT_MS })).toMatchObject({ code: 0 });
    const member = await start([...flags, ...place]);
    try {
      const endpoint = flags.find((flag) => flag.startsWith("--listen-client"))!.split("=")[1]!;
      const put = [`--endpoints=${endpoint}`, "put", `${EVENTS}more`, value];
      const cmd = [...cairnCommand("ctl"), ...put];
      return (await runProgram({ cmd, limitMs: WAIT_MS })).stderr;
    } finally {
      member.signal("SIGTERM");
      await member.ended;
    }
  }

  test(
    "a full prefix is refused on all members, after restarts, and in a restored cluster",
    async () => {
      expect(await ctl(0, "quota", "set", EVENTS, "10K")).toMatchObject({ code: 0, stderr: "" });
      expect((await ctl(1, "quota", "set", EVENTS, "--rate=500/s")).stdout).toMatch(
        /\/registry\/events\/ \| +10K \| +0 \| +0 % \| 500\/s \| +0 \|/,
      );
      const value = "v".repeat(4000);
      for (const member of [0, 1]) {
        expect(await ctl(member, "put", `${EVENTS}${member}`, value)).toMatchObject({ code: 0 });
      }
      for (const member of [0, 1, 2]) {
        // The quota and what it holds are known where a linearizable read was answered.
        await ctl(member, "get", EVENTS);
        const refused = await ctl(member, "put", `${EVENTS}more`, value);
        expect(refused).toMatchObject({ code: 1, stderr: expect.stringContaining(FULL) });
        expect(await ctl(member, "put", `/registry/pods/${member}`, value)).toMatchObject({
          code: 0,
        });
      }
      const quota = { prefix: EVENTS, limit_bytes: 10240, used_bytes: 8036, puts_per_second: 500 };
      expect(await listed(2)).toEqual([{ ...quota, refused: 3 }]);
      expect((await ctl(0, "doctor")).stdout).not.toContain("of their quota");
      await ctl(0, "quota", "set", EVENTS, "9K");
      expect((await ctl(0, "doctor")).stdout).toContain(`under ${EVENTS} use 87% of their quota`);

      const [, second] = cluster.members;
      await second!.terminate();
      cluster.restart(second!);
      await cluster.waitHealthy();
      expect((await ctl(1, "put", `${EVENTS}more`, value)).stderr).toContain(FULL);

      const added = await cluster.make();
      await cluster.addMember(added);
      added.spawn(cluster.flagsOf("existing"));
      await cluster.waitHealthy();
      expect((await ctl(3, "put", `${EVENTS}more`, value)).stderr).toContain(FULL);
      expect(readFileSync(added.logPath, "utf8")).toContain("applied snapshot");

      expect(await refusalAfterRestore(value)).toContain(FULL);
      expect(await ctl(0, "quota", "remove", EVENTS)).toMatchObject({ code: 0 });
      expect(await ctl(0, "put", `${EVENTS}more`, value)).toMatchObject({ code: 0 });
    },
    TEST_MS,
  );
});
