// Tests what the console shows when members fail, and to users without the root role.

import { expect, test } from "bun:test";
import { cairnCommand } from "../../support/cairn-command.ts";
import { ClusterProcesses, quickCluster } from "../../support/cluster/cluster-processes.ts";
import { freePort } from "../../support/reference-etcd.ts";
import { memberFlags, start } from "../../support/server-process.ts";
import { until } from "../../support/until.ts";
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

  test("a member that has restarted without a quorum serves the console, and names the cause", async () => {
    const command = cairnCommand("server");
    await using cluster = await ClusterProcesses.start({ ...quickCluster, command, size: 3 });
    const [m1, m2] = cluster.members;
    await using tab = await openTab(browser(), `http://${m1.endpoint}`);
    const { page, see } = tab;
    tab.allow(503, 504);
    await tab.open("");
    await see("Recent activity");
    // A member that has not committed its own publication treats every caller as anonymous after a restart.
    await cluster.settle();
    for (const member of cluster.members) await member.kill();
    await see("This page cannot reach m1");
    cluster.restart(m1);
    await see(/lost quorum.*Start those that are down/);
    for (const path of ["/load", "/keys", ""]) {
      await tab.open(path);
      await see(/lost quorum.*Start those that are down/);
      await see("the member is starting");
    }
    await tab.checkView("restarted-no-quorum");
    await tab.follow("Archive");
    await see("This cluster has no archive.");
    await tab.follow("Overview");
    cluster.restart(m2);
    await see("Recent activity");
    await page.locator(".outage").waitFor({ state: "detached" });
  });

  test("the login form drops the error of an outage that has ended", async () => {
    await using member = await startFilled("--console=read");
    await limitAccess(member.url);
    const status = await (await fetch(`${member.url}/status`)).json();
    await using tab = await openTab(browser(), member.url);
    const { page, see } = tab;
    tab.allow(401, 503);
    await tab.open("");
    await page.getByLabel("Password").waitFor();
    const message = "the member is starting, and waits for a quorum";
    await page.route("**/status", (route) =>
      route.fulfill({ json: { ...status, hasLeader: false } }),
    );
    await page.route("**/authenticate", (route) =>
      route.fulfill({ status: 503, json: { message } }),
    );
    await see("has no leader");
    await tab.logIn("ann", "word");
    await see(message);
    await page.unrouteAll();
    await page.getByText(message).waitFor({ state: "detached" });
    expect(await page.getByLabel("User", { exact: true }).inputValue()).toBe("ann");
  });

  test("a new member with TLS serves the console while it waits for the others", async () => {
    const own = await memberFlags();
    const flagOf = (name: string) =>
      own.find((flag) => flag.startsWith(`--${name}=`)).split("=")[1];
    const url = flagOf("listen-client-urls").replace("http:", "https:");
    const peers = [flagOf("listen-peer-urls")];
    while (peers.length < 3) peers.push(`http://127.0.0.1:${await freePort()}`);
    const flags = [
      ...[
        "--auto-tls",
        `--listen-client-urls=${url}`,
        `--advertise-client-urls=${url}`,
        "--name=m0",
      ],
      ...[`--listen-peer-urls=${peers[0]}`, `--initial-advertise-peer-urls=${peers[0]}`],
      `--initial-cluster=${peers.map((peer, at) => `m${at}=${peer}`)}`,
    ];
    const member = await start(flags, {}, {}, /./);
    await using _ = { [Symbol.asyncDispose]: () => member.kill() };
    await using context = await browser().newContext({ ignoreHTTPSErrors: true });
    await using tab = await openTab(context, url);
    tab.allow(503);
    await until(() =>
      fetch(`${url}/console`, { tls: { rejectUnauthorized: false } }).then(
        ({ ok }) => ok,
        () => false,
      ),
    );
    await tab.open("");
    await tab.see("m0 has not joined its cluster yet");
    await tab.checkView("new-no-quorum");
  });

  test("a risk is stated once, a hidden load is not offered, and a full store permits deletions", async () => {
    await using member = await startFilled("--console=write");
    const read = async (path) => (await fetch(`${member.url}/${path}`)).json();
    const [status, cluster] = [await read("status"), await read("cluster")];
    await using tab = await openTab(browser(), member.url);
    const { page, see } = tab;
    const text = "m is nearly full.";
    const summary = `The cluster is working, but there is a risk: ${text}`;
    const findings = [{ check: "space", severity: "risk", text, remedy: "Delete keys." }];
    await page.route("**/cluster", (route) =>
      route.fulfill({ json: { ...cluster, summary, findings } }),
    );
    await page.route("**/status", (route) =>
      route.fulfill({ json: { ...status, alarms: ["NOSPACE"], isLoadHidden: true } }),
    );
    await tab.open("");
    await see("Delete keys.");
    expect(await page.getByText(text).count()).toBe(1);
    expect(await page.getByRole("link", { name: "Load" }).count()).toBe(0);
    await tab.open("/keys?key=config/shop/banner");
    await see("Writes are rejected");
    await tab.press("Delete …");
    await see("You can restore deleted keys");
    expect(await page.innerText("dialog")).not.toContain("rejected");
  });

  test("the request rates count reads over HTTP, and writes that a full store rejects", async () => {
    const command = cairnCommand("server");
    const flags = ["--quota-backend-bytes=1000000"];
    await using cluster = await ClusterProcesses.start({ command, size: 3, flags });
    const [idle, reader, writer] = cluster.members.map(({ endpoint }) => `http://${endpoint}`);
    const put = async () =>
      (await fetch(`${writer}/kv/a`, { method: "PUT", body: "x".repeat(200_000) })).ok;
    await until(async () => !(await put()));
    const ranges = async () => {
      const metrics = await (await fetch(`${reader}/metrics`)).text();
      return Number(
        /request_duration_seconds_count{(?=.*"Range")(?=.*"true").* (\d+)/.exec(metrics)[1],
      );
    };
    const before = await ranges();
    for (let count = 0; count < 100; count++) await fetch(`${reader}/kv/none`);
    expect((await ranges()) - before).toBe(100);
    await using tab = await openTab(browser(), idle);
    await tab.open("/load");
    const table = tab.page.locator("table").first();
    const rateOf = async (name: string) =>
      Number(
        (await table.locator("tr", { hasText: name }).locator("td").nth(1).innerText()).replace(
          ",",
          "",
        ),
      );
    await until(async () => {
      const both = () => [
        fetch(`${writer}/kv/a`, { method: "PUT", body: "x" }),
        fetch(`${reader}/kv/none`),
      ];
      await Promise.all(Array.from({ length: 50 }, both).flat());
      return Math.min(await rateOf("m2"), await rateOf("m3")) > 10;
    });
    expect(await rateOf("m1")).toBeLessThan(5);
    await tab.checkView("load-full");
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
      ["/leases", "There are no leases that you may see."],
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
