// Tests what the console shows when members fail, and to users without the root role.

import { expect, test } from "bun:test";
import { cairnCommand } from "../../support/cairn-command.ts";
import { ClusterProcesses, quickCluster } from "../../support/cluster/cluster-processes.ts";
import { fillStore } from "./made-up-store.ts";
import { startFilled } from "./member.ts";
import { describeInBrowser, openTab } from "./suite.ts";
import { limitAccess, tokenOfRoot } from "./users.ts";

describeInBrowser("the console's status", (browser) => {
  test("every view shows an outage, and keys are marked as possibly out of date", async () => {
    const command = cairnCommand("server");
    await using cluster = await ClusterProcesses.start({ ...quickCluster, command, size: 3 });
    const [m1, m2, m3] = cluster.members;
    const url = `http://${m1.endpoint}`;
    await fillStore(url);
    await using tab = await openTab(browser(), url);
    const { page, open, see, follow, checkView } = tab;
    tab.allow(503, 504);
    await open("");
    await see(`http://${m3.endpoint}`);
    await checkView("overview");

    await m3.kill();
    await see("Connected to 2 of 3 voting members");
    await see("m1 has no connection to it. It may be down");
    await m2.kill();
    await page.locator("h1", { hasText: "lost quorum and rejects writes" }).waitFor();
    expect(await page.innerText(".members")).not.toMatch(/Follower|up to date/);
    await checkView("overview-no-quorum");
    for (const view of ["Load", "Leases", "Access", "Archive", "Keys"]) {
      await follow(view);
      await page.locator(".outage", { hasText: /^\s*Writes are rejected.*lost quorum/ }).waitFor();
    }
    await open("/keys?key=config/shop/limits");
    await see("Show changes");
    await see("These keys come from the local copy of m1");
    await page.getByRole("treeitem", { name: "banner" }).waitFor();
    expect(await page.locator(".problem").count()).toBe(0);
    await checkView("keys-no-quorum");
    await tab.press("Export …");
    await see("1 key at revision");
    await page.locator("dialog .stale-note").waitFor();
    await tab.press("Close");
    await open("/keys?prefix=config/&live");
    await see("The watch is interrupted");
    await checkView("live-no-quorum");

    cluster.restart(m2);
    await page.locator(".outage, .stale-note").first().waitFor({ state: "detached" });
    await follow("Overview");
    await see("Recent activity");
    // A frozen member accepts connections, but never responds.
    m1.pause();
    await see("This page cannot reach m1");
    await see("The current state is unknown");
    const other = page.locator(".outage").getByRole("link", { name: "m2" });
    expect(await other.getAttribute("href")).toBe(`http://${m2.endpoint}/console`);
    await checkView("overview-unreachable");
    m1.resume();
    await page.locator(".outage").waitFor({ state: "detached" });
  });

  test("a user without the root role gets no error, and sees alarms", async () => {
    await using member = await startFilled("--console=read");
    await limitAccess(member.url);
    const status = await (await fetch(`${member.url}/status`)).json();
    expect(status).toMatchObject({ name: "m", user: null, isRoot: false, otherMembers: [] });
    await using tab = await openTab(browser(), member.url);
    const { page, open, see } = tab;
    await open("");
    await see(`Cluster ${status.clusterId}`);
    await page.getByLabel("Password").waitFor();
    await tab.checkView("login");
    await tab.logIn("ann", "word");
    await see("read keys under config/");
    await tab.checkView("overview-user");
    expect(await page.locator(".top nav a").allInnerTexts()).toEqual([
      "Overview",
      "Keys",
      "Leases",
      "Archive",
    ]);
    tab.allow(403);
    for (const [path, text] of [
      ["/load", "requires the root role"],
      ["/access", "requires the root role"],
      ["/archive", "requires the root role"],
      ["/leases", "There are no leases."],
      ["/keys?key=images/logo", "do not grant permission"],
    ]) {
      await open(path);
      await see(text);
      expect([path, await page.locator(".problem").count()]).toEqual([path, 0]);
    }
    await fetch(`${member.url}/v3/maintenance/alarm`, {
      method: "POST",
      headers: { Authorization: await tokenOfRoot(member.url) },
      body: JSON.stringify({
        action: "ACTIVATE",
        alarm: "NOSPACE",
        memberID: `${BigInt(`0x${status.memberId}`)}`,
      }),
    });
    await see("Writes are rejected: the cluster has exceeded its space quota.");
    await tab.checkView("user-denied-alarm");
  });
});
