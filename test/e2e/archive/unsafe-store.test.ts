// Every kind of member meets every defect of conditional writes, with a new archive and with an existing one.

import { afterAll, expect, test } from "bun:test";
import { cairnCommand } from "../../support/cairn-command.ts";
import { WAIT_MS } from "../../support/limits.ts";
import { long } from "../../support/marks.ts";
import { runProgram } from "../../support/run-program.ts";
import {
  memberFlags,
  newDirectory,
  removeServerDirectories,
  run,
  start,
} from "../../support/server-process.ts";
import { until } from "../../support/until.ts";
import { S3StandIn } from "./s3-stand-in.ts";

const ARCHIVE = "s3://bucket/store";
/** Exit status after a clean stop by SIGTERM. */
const STOPPED = 143;
const MODES = { backup: [], primary: ["--archive-sync"], diskless: ["--in-memory"] };
const CAUSES = {
  ignoring: /ignores conditional writes.*versioning/s,
  racy: /are not atomic.*versioning/s,
  ceph: /are not atomic.*Ceph/s,
};

afterAll(removeServerDirectories);

async function deploymentOf({ environment }, mode) {
  const plain = await memberFlags();
  if (mode !== "diskless") plain.push(`--data-dir=${newDirectory()}`);
  const flags = [...plain, ...MODES[mode], `--archive=${ARCHIVE}`];
  const url = flags[1].split("=")[1];
  const command = (role, ...words) =>
    runProgram({ cmd: [...cairnCommand(role), ...words], environment, limitMs: WAIT_MS });
  return {
    start: () => start(flags, environment),
    startWithoutArchive: () => start(plain),
    put: (key) => until(async () => (await fetch(`${url}/kv/${key}`, { method: "PUT" })).ok),
    has: async (key) => (await fetch(`${url}/kv/${key}`)).ok,
    verify: async () =>
      expect(await command("archive", "verify", ARCHIVE)).toMatchObject({ code: 0 }),
    awaitFinding: (cause) =>
      until(async () => {
        const { stdout } = await command("ctl", `--endpoints=${url}`, "doctor");
        return cause.test(stdout.replace(/\s+/g, " "));
      }),
    async expectRefusal(cause, ...more) {
      const ended = await run("cairn", [...flags, ...more], environment);
      expect(ended).toMatchObject({ code: 1, stderr: expect.stringMatching(cause) });
    },
    async write(key) {
      const member = await this.start();
      await this.put(key);
      expect(await member.stop()).toBe(STOPPED);
    },
  };
}

for (const [defect, cause] of Object.entries(CAUSES)) {
  long.describe(`a store with the defect "${defect}"`, () => {
    test.concurrent.each(Object.keys(MODES))("a new archive of a %s member", async (mode) => {
      await using bucket = Object.assign(new S3StandIn(), { defect });
      const deployment = await deploymentOf(bucket, mode);
      if (mode === "backup" && defect !== "ignoring") {
        const member = await deployment.start();
        await member.waitForLog(cause);
        expect(await member.stop()).toBe(STOPPED);
        return;
      }
      // What the first start leaves in the bucket does not count as an existing archive.
      await deployment.expectRefusal(cause);
      await deployment.expectRefusal(cause);
      if (mode !== "diskless") {
        await (await deployment.startWithoutArchive()).stop();
        await deployment.expectRefusal(cause);
      }
      expect(bucket.names("/timelines/")).toEqual([]);
    });

    test.concurrent.each(Object.keys(MODES))(
      "the existing archive of a %s member",
      async (mode) => {
        await using bucket = new S3StandIn();
        const deployment = await deploymentOf(bucket, mode);
        await deployment.write("a");
        bucket.defect = defect;
        await deployment.verify();
        if (defect === "ignoring" && mode !== "backup")
          return await deployment.expectRefusal(cause);
        const before = bucket.names("/log/");
        const member = await deployment.start();
        expect(await deployment.has("a")).toBe(true);
        await deployment.put("b");
        await member.waitForLog(/"error".*store is not safe/);
        await deployment.awaitFinding(cause);
        if (defect === "ignoring") expect(bucket.names("/log/")).toEqual(before);
        if (defect === "ignoring") bucket.defect = "none";
        expect(await member.stop()).toBe(STOPPED);
        expect(bucket.names("/log/")).not.toEqual(before);
      },
    );
  });
}

long.describe("a store that begins to ignore conditions", () => {
  test.concurrent("gets no further backup from a running member", async () => {
    await using bucket = new S3StandIn();
    const deployment = await deploymentOf(bucket, "backup");
    const member = await deployment.start();
    bucket.defect = "ignoring";
    await deployment.awaitFinding(CAUSES.ignoring);
    await member.waitForLog(/failed to archive/);
    const before = bucket.names("/log/");
    await deployment.put("a");
    member.signal("SIGTERM");
    await member.waitForLog(/the archive may lack writes.*ignores conditional writes/);
    expect(bucket.names("/log/")).toEqual(before);
    await member.kill();
  });

  test.concurrent("is refused for another address, and after a takeover", async () => {
    await using bucket = new S3StandIn();
    const deployment = await deploymentOf(bucket, "backup");
    await deployment.write("a");
    await (await deploymentOf(bucket, "backup")).write("b");
    bucket.defect = "ignoring";
    await deployment.expectRefusal(CAUSES.ignoring, "--archive=s3://bucket/other");
    await deployment.expectRefusal(CAUSES.ignoring);
  });
});
