// Tests what the console, the metrics and the commands say about an archive that is damaged, or whose lag is unknown.

import { expect, test } from "bun:test";
import {
  globSync,
  mkdtempDisposableSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { cairnCommand } from "../../support/cairn-command.ts";
import { ClusterProcesses, quickCluster } from "../../support/cluster/cluster-processes.ts";
import { send } from "../../support/cluster/live-restore.ts";
import { WAIT_MS } from "../../support/limits.ts";
import { runProgram } from "../../support/run-program.ts";
import { until } from "../../support/until.ts";
import { describeInBrowser, openTab } from "./suite.ts";

const run = async (role, ...words) =>
  (await runProgram({ cmd: [...cairnCommand(role), ...words], limitMs: WAIT_MS })).stdout;

async function startArchived(size: number, ...more: string[]) {
  const resources = new AsyncDisposableStack();
  const directory = join(
    resources.use(mkdtempDisposableSync(join(tmpdir(), "cairn-archive-"))).path,
    "archive",
  );
  const flags = [`--archive=file://${directory}`, ...more];
  const command = cairnCommand("server");
  const cluster = resources.use(
    await ClusterProcesses.start({ ...quickCluster, command, size, flags }),
  );
  const objects = (pattern: string) => globSync(`${directory}/*/${pattern}`).sort();
  await until(() => objects("base/*").length > 0);
  return { cluster, directory, objects, [Symbol.asyncDispose]: () => resources.disposeAsync() };
}

describeInBrowser("the console with a failing archive", (browser) => {
  test("without a quorum, the lag is unknown", async () => {
    await using archived = await startArchived(3);
    const { cluster, directory } = archived;
    const leader = await cluster.waitForLeader();
    const [survivor, other] = cluster.othersOf(leader);
    const url = `http://${survivor.endpoint}`;
    await using tab = await openTab(browser(), url);
    tab.allow(503, 504);
    await tab.open("/archive");
    await tab.see("No write is waiting to be archived.");
    renameSync(directory, `${directory}.away`);
    writeFileSync(directory, "");
    await send(survivor.endpoint, "PUT", "/kv/a", "1");
    await tab.see("The archive is behind.");
    await Promise.all([leader.kill(), other.kill()]);
    await tab.see("It is unknown whether the latest writes are archived");
    await tab.see(/the other members are m\d, m\d.*recover-quorum/);
    await tab.checkView("archive-no-quorum");
    expect((await (await fetch(`${url}/cluster`)).json()).archive.lagSeconds).toBeNull();
    expect(await (await fetch(`${url}/metrics`)).text()).toContain(
      "\ncairn_archive_lag_seconds NaN\n",
    );
    expect(await run("ctl", `--endpoints=${url}`, "doctor")).toContain(
      "unknown whether the latest writes",
    );
    rmSync(directory);
    renameSync(`${directory}.away`, directory);
    await tab.page.reload();
    await tab.see("The running cluster can be restored once it has a leader again.");
    await survivor.kill();
    cluster.restart(survivor);
    await tab.see("cannot show the archive's contents until");
    await tab.see(`cairn util restore --from file://${directory} --data-dir`);
    await tab.checkView("archive-restarted");
  });

  test.each(["empty", "truncated"])(
    "a log object that is %s is left out of the ranges, also after a restart",
    async (kind) => {
      await using archived = await startArchived(1, "--archive-sync");
      const { cluster, directory, objects } = archived;
      const [member] = cluster.members;
      const put = () => send(member.endpoint, "PUT", "/kv/a", "1");
      const lastNumber = (folder) => Number(objects(`${folder}/*`).at(-1)?.slice(-16));
      // The object must follow some history, and the next merge must not be due yet.
      await until(
        async () => (await put()) && [1, 2].includes(lastNumber("log") - lastNumber("merged")),
      );
      const name = objects("log/*").at(-1);
      truncateSync(name, kind === "empty" ? 0 : statSync(name).size - 10);
      // The leader reads the object when it merges the log.
      await until(async () => (await put()) && objects("base/*").length > 1);
      await put();
      await member.kill();
      cluster.restart(member);
      await cluster.settle();
      expect(await run("archive", "list", `file://${directory}`)).toMatch(
        /missing or corrupt.*reads every object/s,
      );
      await until(async () =>
        (await run("ctl", `--endpoints=${member.endpoint}`, "doctor")).includes("has lost objects"),
      );
      await using tab = await openTab(browser(), `http://${member.endpoint}`);
      await tab.open("/archive");
      await tab.see("Other times cannot be restored");
      await tab.see(`cairn archive verify file://${directory}`);
      await tab.checkView(`archive-${kind}`);
    },
  );

  test("an object that verify has found corrupt ends the range", async () => {
    await using archived = await startArchived(1, "--archive-sync");
    const { cluster, directory, objects } = archived;
    const [{ endpoint }] = cluster.members;
    const put = () => send(endpoint, "PUT", "/kv/a", "1");
    const lastNumber = (folder) => Number(objects(`${folder}/*`).at(-1)?.slice(-16));
    // The object must follow some history, and must not be merged before it is verified.
    await until(async () => (await put()) && lastNumber("log") - lastNumber("merged") === 2);
    const name = objects("log/*").at(-1);
    await put();
    await using tab = await openTab(browser(), `http://${endpoint}`);
    await tab.open("/archive");
    await tab.see("can restore any point in time");
    const bytes = readFileSync(name);
    bytes[bytes.length >> 1] ^= 0xff;
    writeFileSync(name, bytes);
    await run("archive", "verify", `file://${directory}`);
    await until(async () => {
      const { timelines } = await (await fetch(`http://${endpoint}/archive`)).json();
      return timelines.at(-1).ranges[0].to !== null;
    });
    await tab.open("/archive");
    await tab.see("Other times cannot be restored");
    expect(await tab.page.innerText("main")).not.toContain("can restore any point in time");
    await tab.checkView("archive-corrupt");
  });

  test("a loss that a follower's page finds makes the leader write a new base", async () => {
    await using archived = await startArchived(3);
    const { cluster, objects } = archived;
    const [follower] = cluster.othersOf(await cluster.waitForLeader());
    await using tab = await openTab(browser(), `http://${follower.endpoint}`);
    await tab.open("");
    await tab.see("Recent activity");
    for (const part of objects("part/*/*")) rmSync(part);
    await tab.follow("Archive");
    await until(() => objects("part/*/*").length > 0);
    // The member keeps its listing for a while, and a page refreshes less often on a slow machine.
    await until(async () => {
      const { timelines } = await (await fetch(`http://${follower.endpoint}/archive`)).json();
      return timelines.at(-1).ranges.length > 0;
    });
    await tab.open("/archive");
    await tab.see("can restore any point in time");
  });
});
