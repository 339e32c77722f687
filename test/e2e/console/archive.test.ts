// Tests what the console and the commands say about an archive in MinIO that has lost an object or is down.

import { expect } from "bun:test";
import { cairnCommand } from "../../support/cairn-command.ts";
import { ClusterProcesses, quickCluster } from "../../support/cluster/cluster-processes.ts";
import { WAIT_MS } from "../../support/limits.ts";
import { long } from "../../support/marks.ts";
import { runProgram } from "../../support/run-program.ts";
import { until } from "../../support/until.ts";
import { BUCKET, startS3 } from "../archive/s3-server.ts";
import { describeInBrowser, inShell, openTab } from "./suite.ts";
import { call } from "./users.ts";

const ARCHIVE = `s3://${BUCKET}/console`;

describeInBrowser("the console's archive", (browser) => {
  long
    .needs({ minio: Bun.which("minio") !== null })
    .test("its ranges leave out a gap, and its lag outlives a leader", async () => {
      const s3 = await startS3("minio");
      await using _ = { [Symbol.asyncDispose]: s3.stop };
      const { AWS_ACCESS_KEY_ID: accessKeyId, AWS_SECRET_ACCESS_KEY: secretAccessKey } =
        s3.environment;
      const bucket = new Bun.S3Client({
        accessKeyId,
        secretAccessKey,
        endpoint: s3.endpoint,
        bucket: BUCKET,
      });
      const objects = async (folder: string) =>
        ((await bucket.list({ prefix: "console/" })).contents ?? []).filter(({ key }) =>
          key.includes(`/${folder}/`),
        );
      const env = ["env", ...Object.entries(s3.environment).map((entry) => entry.join("="))];
      const run = (...cmd: string[]) => runProgram({ cmd: [...env, ...cmd], limitMs: WAIT_MS });
      const command = [...env, ...cairnCommand("server")];
      const flags = [`--archive=${ARCHIVE}`, "--console=write"];
      await using cluster = await ClusterProcesses.start({
        ...quickCluster,
        command,
        size: 3,
        flags,
      });
      const url = `http://${cluster.members[0].endpoint}`;
      const ctl = (...words: string[]) =>
        run(
          ...cairnCommand("ctl"),
          `--endpoints=${cluster.members.map(({ endpoint }) => endpoint)}`,
          ...words,
        );
      const put = async (key: string) =>
        (await (await fetch(`${url}/kv/${key}`, { method: "PUT", body: "1" })).json()).revision;
      const archive = async (key: string) => {
        const { length } = await objects("log");
        const revision = await put(key);
        await until(async () => (await objects("log")).length > length);
        return revision;
      };
      const moveLeader = async () => {
        const [next] = cluster.othersOf(await cluster.waitForLeader());
        const id = BigInt((await next.status()).memberId).toString(16);
        expect(await ctl("move-leader", id)).toMatchObject({ code: 0 });
      };
      await until(async () => (await objects("base")).length === 1);
      for (const key of ["a/1", "a/2", "a/3", "a/4"]) await archive(key);
      const lost = await archive("a/5");
      const { key: lostObject } = (await objects("log")).at(-1);
      for (const key of ["a/6", "a/7"]) await archive(key);
      await bucket.delete(lostObject);
      // A new leader audits the archive at once.
      await moveLeader();
      await until(async () => (await objects("base")).length === 2);
      const kept = await archive("a/8");

      const listed = await run(...cairnCommand("archive"), "list", ARCHIVE);
      expect(listed.stdout.match(/\d+ to \d+/g)).toEqual([
        expect.stringMatching(` to ${lost - 1}$`),
        `${kept - 1} to ${kept}`,
      ]);
      const doctor = await ctl("doctor");
      expect([doctor.code, doctor.stdout]).toEqual([
        0,
        expect.stringContaining("has lost objects"),
      ]);

      await using tab = await openTab(browser(), url);
      const { page, see } = tab;
      tab.allow(410, 503);
      /** Runs the command that the page shows. */
      const runShown = async (text: string, ...more: string[]) => {
        const shown = await page.locator("code", { hasText: text }).innerText();
        return run(...inShell([shown, ...more].join(" ")));
      };
      await tab.open("/archive");
      await see(
        new RegExp(`from .* \\(revision ${lost - 1}\\), and from .* \\(revision ${kept}\\)`),
      );
      await tab.checkView("archive-gap");
      const slider = page.getByRole("slider");
      const [first, last] = await slider.evaluate(({ min, max }) => [Number(min), Number(max)]);
      const offers = new Set();
      for (let second = first; second <= last; second++) {
        await slider.fill(`${second}`);
        const isOffered =
          (await page.locator(".chooser code", { hasText: "util restore" }).count()) > 0;
        offers.add(isOffered);
        if (!isOffered) continue;
        const result = await runShown("util restore", `--data-dir=${cluster.directory}/${second}`);
        expect([result.code, result.stderr]).toEqual([0, expect.any(String)]);
      }
      expect(offers).toEqual(new Set([true, false]));

      await fetch(`${url}/kv/a/8`, { method: "DELETE" });
      await call(url, "kv/compaction", { revision: await archive("b") });
      await tab.open(`/keys?prefix=a/&revision=${lost}`);
      await see("The archive does not contain that point either");
      await tab.open("/archive");
      await tab.press("Show changes");
      await see("The archive does not contain that point either");
      await tab.open(`/keys?prefix=a/&revision=${kept}`);
      expect((await runShown("undelete")).stdout).toContain("a/8");

      await s3.stop();
      await put("c");
      const lag = async () => (await (await fetch(`${url}/cluster`)).json()).archive.lagSeconds;
      await until(async () => (await lag()) > 12);
      await moveLeader();
      const newLeader = await cluster.waitForLeader();
      const metrics = await (await fetch(`http://${newLeader.endpoint}/metrics`)).text();
      expect(Number(/^cairn_archive_lag_seconds (.*)/m.exec(metrics)[1])).toBeGreaterThan(11);
      await tab.open("/archive");
      await see("The archive is behind.");
    });
});
