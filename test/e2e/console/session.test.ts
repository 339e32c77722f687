// Tests the end of a session, and what the console offers to a tenant.

import { afterAll, beforeAll, expect, test } from "bun:test";
import { until } from "../../support/until.ts";
import { openBrowser } from "./browser.ts";
import { writeKeys } from "./made-up-store.ts";
import { type ConsoleMember, startFilled } from "./member.ts";
import { describeInBrowser, openTab } from "./suite.ts";
import { addTenant, call, endTokens, limitAccess, tokenOfRoot } from "./users.ts";

describeInBrowser("the console's users", (browser) => {
  let member: ConsoleMember;
  beforeAll(async () => {
    member = await startFilled("--console=write", "--bcrypt-cost=4");
    await writeKeys(member.url, [["team/notes", "private"]]);
    // One lease has keys of two teams.
    await call(member.url, "lease/grant", { ID: 0x77, TTL: 3600 });
    for (const key of ["team/shared", "other/shared"]) {
      await fetch(`${member.url}/kv/${key}?lease=77`, { method: "PUT", body: "old" });
    }
    await fetch(`${member.url}/locks/team/deploy?ttl=1h`, { method: "POST" });
    await addTenant(member.url);
    await limitAccess(member.url);
  });
  afterAll(() => member?.[Symbol.asyncDispose]());

  async function openAs(user: string, path: string, from = browser()) {
    const tab = await openTab(from, member.url);
    await tab.open(path);
    await tab.logIn(user, "word");
    await tab.see("Log out");
    return tab;
  }
  const read = async (key: string) => {
    const headers = { Accept: "application/json", Authorization: await tokenOfRoot(member.url) };
    return (await fetch(`${member.url}/kv/${key}`, { headers })).json();
  };

  test("leases and keys that a user may not read are not presented as missing", async () => {
    await using tab = await openAs("ann", "/leases");
    await tab.see("There are no leases that you may see.");
    await tab.see("No client holds a lock that you may see.");
    await tab.see("A lease is left out if it has a key");
    await tab.open("/keys?find=team/notes");
    await tab.see("No key that you may read has “team/notes” in its name.");
    await tab.see("Only the keys that you may read are searched.");
  });

  test("a prefix that a user may read only in part is not presented as empty", async () => {
    const token = await tokenOfRoot(member.url);
    const perm = { permType: "READ", key: btoa("other/missing") };
    await call(member.url, "auth/role/add", { name: "part" }, token);
    await call(member.url, "auth/role/grant", { name: "part", perm }, token);
    await call(member.url, "auth/user/add", { name: "pat", password: "word" }, token);
    await call(member.url, "auth/user/grant", { user: "pat", role: "part" }, token);
    await using tab = await openAs("pat", "/keys?prefix=other/");
    await tab.see("There are no keys here that you may read.");
  });

  test("after a logout, Back shows nothing of the user, even from the browser's cache", async () => {
    await using caching = await openBrowser(true);
    await using tab = await openAs("tom", "/keys?key=team/notes", caching);
    const { page } = tab;
    await tab.see("private");
    expect(await page.title()).not.toContain("notes");
    await page.getByRole("searchbox").fill("shared");
    await page.waitForURL(/find=shared/);
    await tab.open("/leases");
    await tab.press("Log out");
    await page.locator("input[name=name]:focus").waitFor();
    expect(await page.locator(".top nav a").count()).toBe(0);
    const devTools = await page.context().newCDPSession(page);
    const evaluate = (expression: string) =>
      devTools.send("Runtime.evaluate", { expression }).then(
        ({ result }) => result.value,
        () => undefined,
      );
    const depth = await evaluate("navigation.currentEntry.index");
    for (const back of [1, 2]) {
      await evaluate("history.back()");
      const isThere = `navigation.currentEntry.index === ${depth - back}`;
      await until(() => evaluate(`${isThere} && document.querySelector(".login") !== null`));
      const shown =
        "location.href + document.title + document.body.innerText + JSON.stringify(sessionStorage)";
      expect(await evaluate(shown)).not.toMatch(/notes|shared|private|tom/);
    }
  });

  test("a logout reaches the user's other tabs, even one that is on another site", async () => {
    await using context = await browser().newContext();
    const first = await openAs("tom", "", context);
    const second = await openAs("tom", "/keys?key=team/notes&edit", context);
    const away = await openAs("tom", "/keys?key=team/notes", context);
    const other = await openAs("ann", "", context);
    await second.page.locator("textarea:focus").fill("unsaved");
    await away.page.goto("about:blank");
    await first.press("Log out");
    await first.see("Logging out discards 1 unsaved draft");
    await first.press("Discard and log out");
    await first.logIn("tom", "word");
    await first.see("Your keys");
    await away.page.goBack();
    for (const { page, see } of [second, away]) {
      await see("Authentication is enabled.");
      const left = await page.evaluate(() => location.href + JSON.stringify(sessionStorage));
      expect(left).not.toMatch(/notes|unsaved|tom/);
    }
    await other.page.reload();
    await other.see("Your keys");
  });

  test("a logout asks about the draft of a tab that is on another site, and counts it once", async () => {
    await using context = await browser().newContext();
    const first = await openAs("tom", "", context);
    const { page, see } = await openAs("tom", "/keys?key=team/notes&edit", context);
    page.on("dialog", (dialog) => dialog.accept());
    await page.locator("textarea:focus").fill("unsaved");
    await page.reload();
    await see("Your draft is kept in this tab.");
    await page.goto("about:blank");
    await first.page.waitForFunction(() => JSON.stringify(localStorage).includes(" left"));
    await first.press("Log out");
    await first.see("Logging out discards 1 unsaved draft.");
  });

  test("a link that is opened in the tab of an ended session survives another user's login", async () => {
    await using tab = await openAs("tom", "");
    await endTokens(member.url, "tom", "word");
    await tab.see("Your session has ended.");
    await tab.open("/keys?key=config/shop/banner#fragment");
    await tab.logIn("ann", "word");
    await tab.page.locator(".value").waitFor();
    // A view that the previous user has seen is not passed on.
    await endTokens(member.url, "ann", "word");
    await tab.page.reload();
    await tab.logIn("tom", "word");
    await tab.see("Your keys");
  });

  test("a logout asks about a move in another tab, which then reports how far it got", async () => {
    const token = await tokenOfRoot(member.url);
    await call(member.url, "kv/put", { key: btoa("team/from/a") }, token);
    await using context = await browser().newContext();
    const first = await openAs("tom", "", context);
    const second = await openAs("tom", "/keys?prefix=team/from/", context);
    await second.press("Move …");
    await second.page.getByLabel("Destination").fill("");
    await second.press("Preview");
    await second.see("the destination is empty");
    await second.page.getByLabel("Destination").fill("team/to/");
    await second.press("Preview");
    await second.see("Move 1 key");
    // The transaction never gets a response.
    await second.page.route("**/txn*", () => {});
    await second.press("Move 1 key");
    await second.see("Keep this tab open");
    await first.page.waitForFunction(() => JSON.stringify(localStorage).includes("moved"));
    await first.press("Log out");
    await first.see("stops a running job (0 of 1 key moved)");
    await first.checkView("logout-question");
    await first.press("Discard and log out");
    await second.see("at least 0 of 1 key moved");
    await second.checkView("logout-report");
    const left = await second.page.evaluate(() => JSON.stringify([sessionStorage, localStorage]));
    expect(left).not.toMatch(/team|tom/);
  });

  test("an edit survives a revoked role and then the end of the token", async () => {
    const token = await tokenOfRoot(member.url);
    await using tab = await openAs("tom", "/keys?prefix=team/twice&new");
    const { page, see } = tab;
    tab.allow(403);
    await page.locator("input[name=name]:focus").press("Enter");
    await page.locator("textarea:focus").fill("kept");
    await call(member.url, "auth/user/revoke", { name: "tom", role: "team" }, token);
    await see("You cannot save this now.");
    await endTokens(member.url, "tom", "word");
    await call(member.url, "auth/user/grant", { user: "tom", role: "team" }, token);
    await see("Your session has ended.");
    await page.getByText("You cannot save this now.").waitFor({ state: "detached" });
    await tab.checkView("role-and-token");
    await tab.logIn("tom", "word");
    await page.locator(".login").waitFor({ state: "detached" });
    await tab.press("Save");
    await page.locator(".value").waitFor();
    expect(await read("team/twice")).toMatchObject({ value: "kept", version: 1 });
  });

  test("a login outlasts a member that is catching up, and does not know its token yet", async () => {
    await using tab = await openAs("tom", "/keys?key=team/notes");
    const anonymous = await (await fetch(`${member.url}/status`)).json();
    await tab.page.route("**/status", (route) =>
      route.fulfill({ json: { ...anonymous, isCatchingUp: true } }),
    );
    await tab.see("is starting");
    await tab.page.unrouteAll({ behavior: "wait" });
    await tab.page.getByText("is starting").waitFor({ state: "detached" });
    expect(await tab.page.locator(".login").count()).toBe(0);
  });

  test("a tenant opens a key with a deadline without a search of all leases", async () => {
    const headers = { Authorization: await tokenOfRoot(member.url) };
    await fetch(`${member.url}/kv/team/brief?ttl=1h`, { method: "PUT", body: "1", headers });
    await using tab = await openAs("tom", "");
    const paths: string[] = [];
    tab.page.on("request", (request) => paths.push(new URL(request.url()).pathname));
    await tab.open("/keys?key=team/brief");
    await tab.page.getByText("attached to lease").getByRole("link").waitFor();
    // Other tests count her leases.
    const lease = await tab.page.getByText("attached to lease").getByRole("link").innerText();
    await call(
      member.url,
      "lease/revoke",
      { ID: `${BigInt(`0x${lease}`)}` },
      headers.Authorization,
    );
    expect(paths).not.toContain("/leases");
  });

  test("a draft does not pass to another user when authentication is disabled and enabled", async () => {
    await using tab = await openAs("tom", "/keys?key=team/notes&edit");
    const { page } = tab;
    tab.allow(400, 403);
    await page.locator("textarea:focus").fill("unsaved");
    await call(member.url, "auth/disable", {}, await tokenOfRoot(member.url));
    await page.getByText("Log out").waitFor({ state: "detached" });
    await call(member.url, "auth/enable", {});
    await tab.logIn("ann", "word");
    await tab.see("Your keys");
    const left = await page.evaluate(
      () => document.body.textContent + JSON.stringify(sessionStorage),
    );
    expect(left).not.toContain("unsaved");
  });

  test("the login page shows no draft, and the same user gets it back", async () => {
    await using tab = await openAs("tom", "/keys?key=team/notes&edit");
    const { page } = tab;
    page.on("dialog", (dialog) => dialog.accept());
    await page.locator("textarea:focus").fill("unsaved");
    await endTokens(member.url, "tom", "word");
    await page.reload();
    await page.locator("main .login").waitFor();
    expect(await page.getByRole("button", { name: "1 unsaved draft" }).count()).toBe(0);
    await tab.logIn("tom", "word");
    expect(await page.locator("textarea:focus").inputValue()).toBe("unsaved");
  });

  test.each([
    ["key=team/typed&edit", "team/typed"],
    ["prefix=team/created&new", "team/created"],
  ])("the form at %s outlives a change of the role", async (query, key) => {
    const token = await tokenOfRoot(member.url);
    await call(member.url, "kv/put", { key: btoa("team/typed") }, token);
    await using tab = await openAs("tom", `/keys?${query}`);
    const { page, see } = tab;
    tab.allow(403);
    const grant = (permType: string) => {
      const perm = { permType, key: btoa("team/"), range_end: btoa("team0") };
      return call(member.url, "auth/role/grant", { name: "team", perm }, token);
    };
    await page.locator("textarea").pressSequentially("half a");
    await grant("READ");
    await see("You cannot save this now.");
    await page.keyboard.type(" sentence 1");
    await tab.checkView("editor-denied");
    await call(member.url, "auth/user/revoke", { name: "tom", role: "team" }, token);
    await page.getByRole("link", { name: "Leases" }).waitFor({ state: "detached" });
    await grant("READWRITE");
    await call(member.url, "auth/user/grant", { user: "tom", role: "team" }, token);
    await tab.press("Save");
    await page.locator(".value").waitFor();
    expect((await read(key)).value).toBe("half a sentence 1");
  });

  test("the users of a prefix or a long key are found, and Back keeps the question", async () => {
    await using tab = await openTab(browser(), member.url);
    const { page, see } = tab;
    await tab.open("/access");
    await tab.logIn("root", "secret");
    const field = page.getByLabel("Who can reach this key?");
    const name = `team/${"x".repeat(221)}`;
    await field.focus();
    await page.keyboard.insertText(name);
    await see(`can reach the key ${name}.`);
    await field.fill("config/");
    await see("can reach at least one key under config/.");
    await tab.follow("config/");
    await page.goBack();
    await see("2 of 2 users");
    expect(await field.inputValue()).toBe("config/");
  });

  test("a logout works in a browser that denies the page its storage", async () => {
    await using tab = await openTab(browser(), member.url);
    await tab.page.addInitScript(() => {
      const deny = () => {
        throw new DOMException("Access is denied.", "SecurityError");
      };
      Object.defineProperty(window, "sessionStorage", { get: deny });
    });
    await tab.open("/keys?key=team/notes");
    await tab.logIn("tom", "word");
    await tab.see("private");
    await tab.press("Log out");
    await tab.page.getByLabel("Password").waitFor();
  });

  test("consoles below two paths of one origin do not share a login", async () => {
    const tokens = new Set<string | null>();
    await using proxy = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      fetch({ url, method, headers, body }) {
        const [, cluster, path] = /^http:\/\/[^/]+\/([^/]+)(.*)/.exec(url);
        if (cluster === "b") tokens.add(headers.get("Grpc-Metadata-Token"));
        return fetch(member.url + path, { method, headers, body, decompress: false });
      },
    });
    await using tab = await openTab(browser(), `${proxy.url}a`);
    await tab.open("");
    await tab.logIn("tom", "word");
    await tab.follow("Leases");
    const icon = await tab.page.locator("link[rel=icon]").evaluate(({ href }) => href);
    expect(icon).toBe(`${proxy.url}a/console/icon.svg`);
    await tab.page.goto(`${proxy.url}b/console`);
    await tab.see("Authentication is enabled.");
    expect([...tokens]).toEqual([null]);
    await tab.open("");
    await tab.see("Your keys");
  });

  test("an ended session is explained, and loses neither keystrokes nor a dialog", async () => {
    await using tab = await openAs("tom", "/keys?key=team/notes");
    const { page, press, see } = tab;
    await press("Copy …");
    await page.getByLabel("Destination").fill("team/co");
    await endTokens(member.url, "tom", "word");
    await page.locator("dialog", { hasText: "Your session has ended." }).waitFor();
    await page.keyboard.type("py");
    await tab.checkView("session-ended");
    await press("Log in again");
    await page.locator("dialog .login").waitFor();
    await tab.logIn("tom", "word");
    await page.locator(".login").waitFor({ state: "detached" });
    await press("Preview");
    await press("Copy 1 key");
    await see("1 key copied in 1 transaction.");
    expect((await read("team/copy")).value).toBe("private");
  });

  test("a tenant starts at her prefixes, and is offered only what she may do", async () => {
    await using tab = await openAs("tom", "");
    const { page, press, see, follow } = tab;
    const offers = async (path: string) => {
      await tab.open(path);
      await page.locator("article :is(.pager, .value)").first().waitFor();
      return page.locator(".actions > *, .tabs[aria-label=Show] a").allInnerTexts();
    };
    await see("read and write keys under team/");
    await see("write keys under inbox/");
    expect(await page.getByRole("link", { name: "inbox/" }).count()).toBe(0);
    await tab.checkView("tenant");
    expect(await offers("/keys")).toEqual(["Contents", "New key", "Import …"]);
    expect(await offers("/keys?prefix=team/")).toContain("Watch live");
    await follow("Leases");
    await see("team/deploy/");
    await see("1 of 1 lease");
    await follow("Archive");
    expect(await page.getByLabel("Prefix").inputValue()).toBe("team/");

    await tab.open("/keys?key=team/shared&edit");
    await page.locator("textarea:focus").fill("new");
    await press("Save");
    await page.locator(".value", { hasText: "new" }).waitFor();
    expect(await read("team/shared")).toMatchObject({ value: "new", lease: "77" });
    expect(await page.getByRole("link", { name: "77", exact: true }).count()).toBe(0);
    await tab.open("/keys?prefix=inbox/&new");
    await page.locator("input[name=name]:focus").fill("inbox/C:\\x64");
    await see("The key will be named inbox/C:d,");
    await press("Save");
    await press("Save anyway");
    await page.waitForURL("**/keys?prefix=inbox/");
    expect((await read("inbox/C:d")).version).toBe(1);

    await press("Log out");
    await tab.logIn("ann", "word");
    await see("Your keys");
    await follow("Keys");
    await page.waitForURL("**/keys?prefix=config/");
    expect(await offers("/keys?key=config/shop/banner")).toEqual(["Export …"]);
  });

  test("a tenant is not told to read the archive herself", async () => {
    const token = await tokenOfRoot(member.url);
    await call(member.url, "kv/compaction", { revision: 3 }, token);
    await using tab = await openAs("tom", "/keys?prefix=team/&revision=2");
    tab.allow(410);
    await tab.see(
      /ask a user with the root role.*ETCDCTL_USER=root .*undelete --prefix team\/ --at 2/,
    );
  });

  test("a watch says that its role was revoked, and catches up when it is granted again", async () => {
    await using tab = await openAs("tom", "/keys?prefix=team/&live");
    tab.allow(403);
    await tab.see("Watching");
    const token = await tokenOfRoot(member.url);
    await call(member.url, "auth/user/revoke", { name: "tom", role: "team" }, token);
    await tab.see("The watch has ended. Your roles do not grant permission");
    await call(member.url, "kv/put", { key: btoa("team/meanwhile"), value: btoa("missed") }, token);
    await call(member.url, "auth/user/grant", { user: "tom", role: "team" }, token);
    await tab.see("missed");
    await call(member.url, "auth/disable", {}, token);
    await tab.page.getByText("Log out").waitFor({ state: "detached" });
  });
});
