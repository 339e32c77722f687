// Tests what the console and doctor say about two members with a witness.

import { expect, test } from "bun:test";
import { rename, rm } from "node:fs/promises";
import { cairnCommand } from "../../support/cairn-command.ts";
import { ClusterProcesses, quickCluster } from "../../support/cluster/cluster-processes.ts";
import { witnessDirectory } from "../../support/cluster/witness-store.ts";
import { WAIT_MS } from "../../support/limits.ts";
import { runProgram } from "../../support/run-program.ts";
import { until } from "../../support/until.ts";
import { describeInBrowser, openTab } from "./suite.ts";

const EITHER = "Either member can continue alone";

const startPair = (store, more = {}) =>
  ClusterProcesses.start({
    ...quickCluster,
    command: cairnCommand("server"),
    size: 2,
    flags: [store.flag],
    ...more,
  });

async function doctor({ endpoint }) {
  const cmd = [...cairnCommand("ctl"), `--endpoints=${endpoint}`, "doctor"];
  return (await runProgram({ cmd, limitMs: WAIT_MS })).stdout;
}

async function openOverview(browser, { endpoint }) {
  const tab = await openTab(browser, `http://${endpoint}`);
  tab.allow(503, 504);
  await tab.open("");
  return tab;
}

describeInBrowser("the console of two members with a witness", (browser) => {
  test("the holder, the writes and the failed witness are reported together", async () => {
    await using store = witnessDirectory();
    await using cluster = await startPair(store);
    const [m1, m2] = cluster.members;
    await using tab = await openOverview(browser(), m1);
    const { page, see, checkView } = tab;
    await see(EITHER);
    await page.locator(".verdict.well").waitFor();
    await checkView("pair");
    expect(await doctor(m1)).toContain(EITHER);

    const repair = store.fail();
    await page.locator(".verdict.at-risk h1", { hasText: /would not succeed\.$/ }).waitFor();
    expect(await page.innerText("main")).not.toContain(EITHER);
    await checkView("pair-witness-failed");
    repair();
    await see(EITHER);

    await m2.kill();
    await see("Only m1 can continue alone");
    store.fail();
    const facts = [
      "m1 cannot use the witness",
      "Only m1 can continue alone",
      "the cluster accepts writes",
      "Do not stop or restart m1 until the witness works and m2 has caught up",
    ];
    for (const fact of facts) await see(fact);
    await checkView("pair-holder-witness-failed");
    const report = await doctor(m1);
    for (const fact of facts) expect(report).toContain(fact);
    const put = await fetch(`http://${m1.endpoint}/kv/a`, { method: "PUT", body: "1" });
    expect(put.status).toBe(200);
    await tab.follow("Archive");
    await see("cannot be restored while one of its two voters is missing");
    expect(await page.innerText("main")).not.toContain("ctl restore");
  });

  test("with a cut link, both sides name the holder, also after a restart", async () => {
    await using store = witnessDirectory();
    await using cluster = await startPair(store, { proxied: true });
    await using first = await openOverview(browser(), cluster.members[0]);
    await using second = await openOverview(browser(), cluster.members[1]);
    await first.see(EITHER);
    cluster.links.setBoth("m1", "m2", { cut: "drop" });
    let name;
    await until(async () => {
      const status = await (await fetch(`http://${cluster.members[0].endpoint}/status`)).json();
      name = status.witness.holderName;
      return name !== undefined;
    });
    const [holding, waiting] = name === "m1" ? [first, second] : [second, first];
    const [other] = cluster.othersOf(cluster.member(name));
    await holding.see(new RegExp(`Only ${name} can continue alone.*the cluster accepts writes`));
    await holding.checkView("pair-cut-holder");
    await waiting.see(new RegExp(`waiting for ${name}, which has continued alone`));
    await waiting.checkView("pair-cut-waiting");
    await other.kill();
    cluster.restart(other);
    await until(() => waiting.open("").catch(() => false));
    await waiting.see(`${other.name} is waiting for ${name}.`);
    await waiting.see(/Start it, or fix the network\. If it is permanently lost.*recover-quorum/);
    await waiting.checkView("pair-restarted");
    cluster.links.heal();
    for (const { see } of [first, second]) await see(EITHER);
  });

  test("a holder whose location has vanished is first told to put it back", async () => {
    await using store = witnessDirectory();
    await using cluster = await startPair(store);
    const [m1, m2] = cluster.members;
    await using tab = await openOverview(browser(), m1);
    await tab.see(EITHER);
    await m2.kill();
    await tab.see("Only m1 can continue alone");
    const location = store.flag.replace("--witness=file://", "");
    await rename(location, `${location}.away`);
    await tab.see(/^If the witness's location was unmounted or moved, put it back\. Otherwise/);
    await tab.checkView("pair-unmounted");
    // The member keeps creating the directory again, as it would on a bare mount point.
    const putBack = async () => {
      await rm(location, { recursive: true, force: true });
      await rename(`${location}.away`, location);
      return true;
    };
    await until(() => putBack().catch(() => false));
    await tab.see(/Only m1 can continue alone.*the cluster accepts writes/);
  });
});
