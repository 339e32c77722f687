// The console's command restores the running cluster, and the console then shows that restore.
import { afterAll, expect, test } from "bun:test";
import { globSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { cairnCommand } from "../../support/cairn-command.ts";
import { ClusterProcesses } from "../../support/cluster/cluster-processes.ts";
import { send } from "../../support/cluster/live-restore.ts";
import { WAIT_MS } from "../../support/limits.ts";
import { runProgram } from "../../support/run-program.ts";
import { until } from "../../support/until.ts";
import { describeInBrowser, inShell, openTab } from "./suite.ts";
import { call } from "./users.ts";

describeInBrowser("the console's restore page", (browser) => {
  let cluster: ClusterProcesses;
  let archive: string;
  afterAll(async () => {
    await cluster?.remove();
    rmSync(archive, { recursive: true });
  });

  test("offers the command of a live restore, and shows its outcome", async () => {
    archive = mkdtempSync(join(tmpdir(), "cairn-archive-"));
    const flags = [`--archive=file://${archive}`, "--archive-sync"];
    cluster = await ClusterProcesses.start({ command: cairnCommand("server"), size: 1, flags });
    const [{ endpoint }] = cluster.members;
    await send(endpoint, "PUT", "/kv/a", "1");
    const writtenMs = Date.now();
    await cluster.settle();
    const page = await browser().newPage();
    await page.goto(`http://${endpoint}/console/archive`);
    const restore = await page.getByText("cairn ctl restore").innerText();
    expect(await page.getByText("This cluster was restored").count()).toBe(0);
    const slider = page.getByRole("slider");
    expect(await slider.inputValue()).toBe(await slider.getAttribute("max"));
    expect(await slider.getAttribute("min")).not.toBe(await slider.getAttribute("max"));
    await until(() => Date.now() > writtenMs + 4000);
    // The guides tell operators to export this variable.
    const cmd = ["env", `ETCDCTL_ENDPOINTS=${endpoint}`, ...inShell(`${restore} --yes`)];
    expect(await runProgram({ cmd, limitMs: WAIT_MS })).toMatchObject({ code: 0 });
    await page.getByText("raised its revision from 2 to").waitFor();
    // Neither before nor after the first write may an earlier time lead to the restored state.
    for (const key of ["b", "c"]) {
      await page.goto(`http://${endpoint}/console/archive`);
      const local = await page.evaluate(
        (ms) => new Date(ms).toLocaleString("sv").replace(" ", "T").replace(/:00$/, ""),
        writtenMs + 2000,
      );
      await page.getByLabel("or at this local time").fill(local);
      await page.getByRole("button", { name: "Show changes" }).click();
      const shown = await page.locator("code", { hasText: "undelete" }).innerText();
      const cmd = inShell(shown);
      expect((await runProgram({ cmd, limitMs: WAIT_MS })).stdout).toContain("at revision 2 exist");
      await send(endpoint, "PUT", `/kv/${key}`, "1");
    }
    await page.goto(`http://${endpoint}/console`);
    await page.getByText("Restored at revision").waitFor();
  });

  test("names the archive for compacted values, offers the latest revision, and replaces a lost image", async () => {
    await using stack = new AsyncDisposableStack();
    const directory = mkdtempSync(join(tmpdir(), "cairn-archive-"));
    stack.defer(() => rmSync(directory, { recursive: true }));
    const flags = [`--archive=file://${directory}`, "--archive-sync"];
    const command = cairnCommand("server");
    const own = stack.use(await ClusterProcesses.start({ command, size: 1, flags }));
    const [member] = own.members;
    const url = `http://${member.endpoint}`;
    const tab = stack.use(await openTab(browser(), url));
    tab.allow(404, 410);
    const shown = (text: string) => tab.page.locator("code", { hasText: text }).innerText();
    const run = async (line: string) =>
      (await runProgram({ cmd: inShell(line), limitMs: WAIT_MS })).stdout;
    await send(member.endpoint, "PUT", "/kv/a", "archived");
    await send(member.endpoint, "DELETE", "/kv/a");
    await send(member.endpoint, "PUT", "/kv/b", "1");
    await call(url, "kv/compaction", { revision: 4 });
    await tab.open("/keys?key=a&revision=2");
    expect(await run(await shown("ctl get"))).toContain("archived");
    expect(await run(await shown("ctl history"))).toContain("archived");

    // The listing of the archive stays as it is now.
    const json = await (await fetch(`${url}/archive`)).json();
    await tab.page.route(`${url}/archive`, (route) => route.fulfill({ json }));
    await send(member.endpoint, "PUT", "/kv/b", "2");
    await tab.open("/archive");
    await shown("ctl restore --at 5");
    await tab.open("/keys?prefix=&revision=2");
    await shown("ctl undelete");
    await tab.open("/archive");
    await run(`${await shown("ctl restore --at 5")} --yes`);

    const bases = () => globSync(`${directory}/*/base/*`).length;
    const before = bases();
    for (const part of globSync(`${directory}/images/*/*/part/*`)) rmSync(part);
    // A member audits the archive when it starts.
    await tab.page.close();
    await member.kill();
    own.restart(member);
    await until(() => bases() > before);
  });
});
