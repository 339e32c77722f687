// Tests that no password of the browser's own outlasts a logout, or is in the way of a login.

import { afterAll, beforeAll, expect, test } from "bun:test";
import { WAIT_MS } from "../../support/limits.ts";
import { needs } from "../../support/marks.ts";
import { runProgram } from "../../support/run-program.ts";
import { INSECURE_HOST } from "./browser.ts";
import { writeKeys } from "./made-up-store.ts";
import { type ConsoleMember, startFilled } from "./member.ts";
import { describeInBrowser, openTab } from "./suite.ts";
import { addTenant, limitAccess } from "./users.ts";

/** The browser answers every prompt for a password with these, and remembers them. */
const httpCredentials = { username: "tom", password: "word" };

describeInBrowser("the console and the browser's passwords", (browser) => {
  let member: ConsoleMember;
  beforeAll(async () => {
    member = await startFilled("--console=write", "--bcrypt-cost=4", "--enable-pprof");
    await writeKeys(member.url, [["team/notes", "private"]]);
    await addTenant(member.url);
    await limitAccess(member.url);
  });
  afterAll(() => member?.[Symbol.asyncDispose]());

  const statusOf = (page, path, method = "GET") =>
    page.evaluate(async ([path, method]) => (await fetch(path, { method })).status, [path, method]);

  test.each(["127.0.0.1", INSECURE_HOST])(
    "at %s, a logout also ends the login of /api",
    async (host) => {
      const url = member.url.replace("127.0.0.1", host);
      await using context = await browser().newContext({ httpCredentials });
      await using tab = await openTab(context, url);
      await using api = await openTab(context, url);
      api.allow(401);
      await tab.open("");
      await tab.logIn("tom", "word");
      await tab.see("Your keys");
      for (const path of ["/kv/team/notes", "/debug/pprof/profile", "/watch/team/"]) {
        expect([path, (await api.page.goto(url + path)).status()]).toEqual([path, 401]);
      }
      await api.page.goto(`${url}/api`);
      await api.page.locator("summary", { hasText: "GET /leases" }).click();
      await api.press("Send");
      await api.see("a browser must send a token");
      await api.page.getByLabel("User", { exact: true }).fill("tom");
      await api.page.getByLabel("Password").fill("word");
      await api.press("Send");
      await api.see(/GET \/leases\s200/);
      await api.checkView("api");

      const reloaded = api.page.waitForEvent("load");
      await tab.press("Log out");
      await tab.see("Authentication is enabled.");
      await reloaded;
      expect(await api.page.getByLabel("Password").inputValue()).toBe("");
      expect(await statusOf(tab.page, "/kv/team/notes")).toBe(401);
    },
  );

  test("a password that a proxy or an earlier release has asked for logs nobody in", async () => {
    const expected = `Basic ${btoa("tom:word")}`;
    const challenge = { status: 401, headers: { "WWW-Authenticate": 'Basic realm="cairn"' } };
    await using proxy = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      fetch({ url, method, headers, body }) {
        if (headers.get("Authorization") !== expected) return new Response(null, challenge);
        const target = url.replace(proxy.url.origin, member.url);
        return fetch(target, { method, headers, body, decompress: false });
      },
    });
    await using context = await browser().newContext({ httpCredentials });
    await using tab = await openTab(context, proxy.url.origin);
    await tab.open("/keys?key=team/notes");
    await tab.see("Authentication is enabled.");
    await tab.logIn("tom", "word");
    await tab.see("private");
    await tab.press("Log out");
    await tab.see("Authentication is enabled.");
    expect(await statusOf(tab.page, "/kv/team/notes", "DELETE")).toBe(401);
    expect((await tab.page.goto(`${proxy.url}kv/team/notes`)).status()).toBe(401);
  });

  needs("curl").test("curl logs in with a password, with and without a challenge", async () => {
    for (const scheme of ["--basic", "--anyauth"]) {
      const cmd = ["curl", "-s", scheme, "-u", "tom:word", `${member.url}/kv/team/notes`];
      expect((await runProgram({ cmd, limitMs: WAIT_MS })).stdout).toBe("private");
    }
  });
});
