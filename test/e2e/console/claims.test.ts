// Tests that the console marks its estimates, waits visibly, and shows what has changed in a value.

import { afterAll, beforeAll, expect, test } from "bun:test";
import { WAIT_MS } from "../../support/limits.ts";
import { freePort } from "../../support/reference-etcd.ts";
import { runProgram } from "../../support/run-program.ts";
import { INSECURE_HOST } from "./browser.ts";
import { writeNumbered } from "./made-up-store.ts";
import { type ConsoleMember, startFilled } from "./member.ts";
import { describeInBrowser, inShell, openTab } from "./suite.ts";

describeInBrowser("the console's claims", (browser) => {
  let member: ConsoleMember;
  beforeAll(async () => {
    member = await startFilled("--console=write");
  });
  afterAll(() => member?.[Symbol.asyncDispose]());

  const put = async (key: string, body: string) =>
    (await (await fetch(`${member.url}/kv/${key}`, { method: "PUT", body })).json()).revision;

  test("a size that comes from a sample is marked, and an exact one is not", async () => {
    await writeNumbered(member.url, "sized/many/", 500);
    await put("sized/many/1000", "x".repeat(1e6));
    await put("sized/few/0", "x".repeat(1e6));
    await using tab = await openTab(browser(), member.url);
    const { page } = tab;
    await tab.open("/keys?prefix=sized/");
    await page.getByRole("row", { name: /many\/.*\(estimated\)/ }).waitFor();
    expect(await page.getByRole("row", { name: "few/" }).innerText()).toMatch(/1\.0 MB\s*(?!\()/);
    await tab.checkView("estimate");
    await tab.press("Delete …");
    await page
      .locator("dialog", { hasText: /501 keys, .* \(estimated\).*can be far off/ })
      .waitFor();
    await tab.checkView("estimate-deletion");
  });

  test("a deletion names the commands for more keys than the page restores, and for busy ones", async () => {
    await writeNumbered(member.url, "bulk/", 20_001);
    await using tab = await openTab(browser(), member.url);
    tab.allow(412);
    await tab.open("/keys?prefix=bulk/");
    await tab.press("Delete …");
    await tab.see("This page cannot restore more than 20,000 keys");
    await put("bulk/1000", "busy");
    await tab.press("Delete");
    const shown = await tab.page.getByText("cairn ctl del").innerText();
    await tab.checkView("deletion-commands");
    // The shell names another store, at which nothing listens.
    const environment = {
      ...process.env,
      ETCDCTL_ENDPOINTS: `http://127.0.0.1:${await freePort()}`,
    };
    const { stdout } = await runProgram({ cmd: inShell(shown), environment, limitMs: WAIT_MS });
    expect(stdout).toBe("20001\n");
  });

  test("a command names the page's address if the member advertises a loopback address", async () => {
    const url = member.url.replace("127.0.0.1", INSECURE_HOST);
    await using tab = await openTab(browser(), url);
    await tab.open("/access");
    await tab.see(new RegExp(`ETCDCTL_ENDPOINTS=${url} .*cairn ctl auth enable`));
  });

  test.each([
    ["/keys?find=missing", "**/kv/?list*", "config", /No key has/, "config/shop/banner"],
    ["/leases?find=missing", "**/leases?*", "", /No lease matches/, "Expires"],
  ])(
    "at %s, a pending search hides the previous result",
    async (path, request, text, old, found) => {
      await using tab = await openTab(browser(), member.url);
      const { page } = tab;
      await tab.open(path);
      await tab.see(old);
      const release = Promise.withResolvers();
      await page.route(request, (route) => release.promise.then(() => route.continue()));
      await page.getByRole("searchbox").fill(text);
      await page.locator(".waiting").first().waitFor();
      expect(await page.innerText("main")).not.toMatch(old);
      release.resolve();
      await tab.see(found);
      await page.unrouteAll({ behavior: "ignoreErrors" });
    },
  );

  test("the history, a restore and a conflict mark one field of a large minified value", async () => {
    const value = (port) =>
      JSON.stringify(
        Array.from({ length: 4000 }, (_, id) => ({
          id,
          host: "db",
          port: id === 2000 ? port : 80,
        })),
      );
    const [first, second] = [
      await put("minified", value(5432)),
      await put("minified", value(6543)),
    ];
    await using tab = await openTab(browser(), member.url);
    const { page } = tab;
    tab.allow(412);
    const marks = async (scope) => {
      await page.locator(`${scope} mark`).first().waitFor();
      expect((await page.innerText(`${scope} .difference`)).length).toBeLessThan(1000);
      return page.locator(`${scope} mark`).allInnerTexts();
    };
    for (const form of ["&as=text", ""]) {
      await tab.open(`/keys?key=minified&revision=${second}&since=${first}${form}`);
      expect(await marks("article")).toEqual(["5432", "6543"]);
      await tab.checkView(`comparison${form.slice(4)}`);
    }
    await tab.press(`Restore revision ${first.toLocaleString("en")}`);
    expect(await marks("dialog")).toEqual(["6543", "5432"]);
    await tab.checkView("comparison-restore");
    await tab.open("/keys?key=minified&edit");
    await page.locator("textarea:focus").fill("[]");
    await put("minified", value(7654));
    await tab.press("Save");
    expect(await marks(".conflict")).toEqual(["6543", "7654"]);
    await tab.checkView("comparison-conflict");
  });

  test("many changed lines are all found, and a comparison that gives up says so", async () => {
    const lines = Array.from({ length: 5000 }, (_, at) => `line ${at}`);
    const changed = lines.map((line, at) => (at % 19 === 0 && at < 19 * 251 ? `${line}!` : line));
    const since = await put("lines", lines.join("\n"));
    await put("lines", changed.join("\n"));
    await using tab = await openTab(browser(), member.url);
    await tab.open(`/keys?key=lines&since=${since}`);
    await tab.press(/^Show \d+ more lines$/);
    await tab.see("line 4750!");
    expect(await tab.page.locator(".pair .added").count()).toBe(251);
    await put("lines", lines.toReversed().join("\n"));
    await tab.page.reload();
    await tab.see("There are too many changes to match the lines");
  });

  test("a value whose line endings the editor would change is not offered for editing", async () => {
    await using tab = await openTab(browser(), member.url);
    for (const [text, count] of [
      ["a\rb", 0],
      ["a\r\nb\r\n", 1],
    ]) {
      await put("endings", text);
      await tab.open("/keys?key=endings");
      await tab.see("Delete …");
      expect(await tab.page.getByRole("link", { name: "Edit" }).count()).toBe(count);
    }
  });
});
