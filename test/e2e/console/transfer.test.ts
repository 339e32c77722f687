// Tests the console's operations on many keys: copy, move, export, import, put back and search.

import { afterAll, beforeAll, expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import type { Page, Route } from "playwright-core";
import { writeKeys, writeNumbered } from "./made-up-store.ts";
import { type ConsoleMember, startFilled } from "./member.ts";
import { describeInBrowser, openTab } from "./suite.ts";

/** Passes each transaction that writes to `handle`, with its number from 1 on. */
function interceptWrites(page: Page, handle: (route: Route, number: number) => unknown) {
  let count = 0;
  return page.route("**/txn", (route) =>
    route.request().postDataJSON().if === undefined ? route.continue() : handle(route, ++count),
  );
}

describeInBrowser("the console's operations on many keys", (browser) => {
  let member: ConsoleMember;
  beforeAll(async () => {
    member = await startFilled("--console=write");
  });
  afterAll(() => member?.[Symbol.asyncDispose]());

  /** Returns the values below a prefix by the rest of their names. */
  async function valuesOf(prefix: string) {
    const { entries } = await (await fetch(`${member.url}/kv/${prefix}?list=json`)).json();
    return Object.fromEntries(entries.map(({ key, value }) => [key.slice(prefix.length), value]));
  }
  const countOf = async (prefix: string) => Object.keys(await valuesOf(prefix)).length;

  const fill = (prefix: string, count: number) => writeNumbered(member.url, prefix, count);

  async function preview(query: string, action: string, destination: string) {
    const tab = await openTab(browser(), member.url);
    await tab.open(`/keys?${query}`);
    await tab.press(`${action} …`);
    await tab.page.getByLabel("Destination").fill(destination);
    await tab.press("Preview");
    return tab;
  }

  test("a copy is previewed, and overwrites only what the preview has shown", async () => {
    await writeKeys(member.url, [
      ["staging/banner", "old"],
      ["staging/limits", "old"],
    ]);
    await using tab = await preview("prefix=config/shop/", "Copy", "config/shop/old/");
    const { page, press, see } = tab;
    await see("is inside the source");
    await page.getByLabel("Destination").fill("staging/");
    await press("Preview");
    await see("2 keys skipped because the destination has a different value");
    await page.getByLabel("Overwrite existing keys").check();
    // The preview is only valid for its options.
    await page.getByRole("button", { name: "Copy 1 key" }).waitFor({ state: "detached" });
    await press("Preview");
    await see("2 keys to overwrite");
    await tab.checkView("copy-preview");
    expect(await valuesOf("staging/")).toEqual({ banner: "old", limits: "old" });
    await writeKeys(member.url, [["staging/limits", "newer"]]);
    await press("Copy 3 keys");
    await see("2 of 3 keys copied in 1 transaction.");
    await see("1 key skipped because of a concurrent write");
    await tab.checkView("copy-report");
    expect(await valuesOf("staging/")).toEqual({
      ...(await valuesOf("config/shop/")),
      limits: "newer",
    });
    await press("Close");
    await page.waitForURL("**/keys?prefix=staging/");
    await tab.checkView("prefix");
  });

  test("a moved key keeps its lease, and keys with longer names stay", async () => {
    await writeKeys(member.url, [["sessions/47110", "other"]]);
    await using tab = await preview("key=sessions/4711", "Move", "sessions/renamed");
    await tab.see("1 key will expire with a lease");
    await tab.press("Move 1 key");
    await tab.press("Close");
    await tab.page.waitForURL("**/keys?key=sessions/renamed");
    await tab.see("attached to lease");
    await tab.checkView("key");
    expect(await valuesOf("sessions/")).toEqual({ 47110: "other", renamed: "cart-17" });
  });

  test("a move that is stopped or fails reports its progress, and can be finished", async () => {
    await fill("from/", 200);
    await using tab = await preview("prefix=from/", "Move", "to/");
    const { page, press, see } = tab;
    tab.allow(500);
    const held = Promise.withResolvers<Route>();
    await interceptWrites(page, (route, number) => {
      if (number === 2) return held.resolve(route);
      return number === 4
        ? route.fulfill({ status: 500, json: { error: "disk failure" } })
        : route.continue();
    });
    await press("Move 200 keys");
    const second = await held.promise;
    await tab.checkView("move-progress");
    await page.keyboard.press("Escape");
    await second.continue();
    await see("Stopped: 128 of 200 keys moved.");
    expect([await countOf("from/"), await countOf("to/")]).toEqual([72, 128]);
    await press("Close");
    await press("Preview");
    await press("Move 72 keys");
    await see("Interrupted: at least 64 of 72 keys moved.");
    await see("disk failure");
    await tab.checkView("move-interrupted");
    await press("Close");
    await press("Preview");
    await press("Move 8 keys");
    await see("8 keys moved in 1 transaction.");
    expect([await countOf("from/"), await countOf("to/")]).toEqual([0, 200]);
  });

  test("keys are put back in batches, and a reload is reported", async () => {
    await fill("many/", 300);
    const before = await valuesOf("many/");
    const deletion = await fetch(`${member.url}/kv/many/?prefix`, { method: "DELETE" });
    await using tab = await openTab(browser(), member.url);
    const { page, press, see } = tab;
    await tab.open(`/keys?prefix=many/&revision=${(await deletion.json()).revision - 1}`);
    const held = Promise.withResolvers<void>();
    await interceptWrites(page, (route, number) =>
      number === 2 ? held.resolve() : route.continue(),
    );
    await press("Restore 300 keys");
    await press("Restore");
    await held.promise;
    const asked = page.waitForEvent("dialog").then((dialog) => dialog.accept());
    await page.reload();
    await asked;
    await see("Interrupted: at least 128 of 300 keys restored.");
    expect(await countOf("many/")).toBe(128);
    await press("Close");
    await see("300 keys changed since");
    await writeKeys(member.url, [["many/1299", "newer"]]);
    await press("Restore 300 keys");
    await press("Restore");
    await see("299 of 300 keys restored in 3 transactions.");
    expect(await valuesOf("many/")).toEqual({ ...before, 1299: "newer" });
  });

  test("an export can be imported elsewhere, but not if it is truncated", async () => {
    await writeKeys(member.url, [["images/caption", "Größe\r\n"]]);
    await using tab = await openTab(browser(), member.url);
    const { page, press, see } = tab;
    await tab.open("/keys?prefix=images/");
    await press("Export …");
    await see(/2 keys at revision \d+/);
    await tab.checkView("export");
    const [download] = await Promise.all([page.waitForEvent("download"), tab.follow("Download")]);
    const name = download.suggestedFilename();
    expect(name).toMatch(/^images-\d+\.ndjson$/);
    const file = readFileSync(await download.path());
    expect(`${file}`).toBe(await (await fetch(`${member.url}/kv/images/?list=export`)).text());
    await press("Close");

    await press("Import …");
    const choose = async (buffer: Buffer) => {
      await page.getByLabel("Export file").setInputFiles({ name, mimeType: "text/plain", buffer });
      await press("Preview");
    };
    await page.getByLabel("Destination").fill("pictures/");
    await choose(file.subarray(0, file.lastIndexOf("{")));
    await see("the file is truncated");
    await choose(file);
    await see("2 keys to create");
    await tab.checkView("import-preview");
    await interceptWrites(page, (route, number) =>
      number === 1
        ? route.fulfill({ status: 503, json: { error: "database space exceeded" } })
        : route.continue(),
    );
    tab.allow(503);
    await press("Import 2 keys");
    await see("database space exceeded");
    await see("Failed: 0 of 2 keys imported.");
    expect(await page.getByText("may have been applied").count()).toBe(0);
    await press("Close");
    expect(await page.getByLabel("Export file").inputValue()).toEndWith(name);
    await press("Preview");
    await press("Import 2 keys");
    await see("2 keys imported in 1 transaction.");
    expect(await valuesOf("pictures/")).toEqual(await valuesOf("images/"));
  });

  test("values can be searched, with or without regard to case", async () => {
    await using tab = await openTab(browser(), member.url);
    const { page, see } = tab;
    await tab.open("/keys");
    await page.getByRole("searchbox").fill("dear CUSTOMER");
    await see("in its name");
    await tab.follow("Values");
    await see("in its value");
    await page.getByLabel("Ignore case").check();
    await page.getByRole("link", { name: "config/mail/template" }).waitFor();
    await page.getByRole("searchbox").fill("CART:1");
    await page.locator(".matches .item", { hasText: "cart-" }).first().waitFor();
    expect(await page.locator(".matches .item").count()).toBe(6);
    await tab.checkView("search-values");
  });

  test("colons separate prefixes unless the user chooses otherwise", async () => {
    await fill("visit:user:", 3);
    await using tab = await openTab(browser(), member.url);
    const { page } = tab;
    await tab.open("/keys?key=visit:user:1001");
    await page.getByRole("treeitem", { name: /^1002/ }).waitFor();
    await page.locator("h1").getByRole("link", { name: "user:" }).click();
    await page.waitForURL("**/keys?prefix=visit:user:");
    await tab.checkView("colons");
    await page.getByLabel("Separator").selectOption("/");
    await page.getByRole("treeitem", { name: "visit:user:1002" }).waitFor();
    await page.reload();
    await page.getByRole("treeitem", { name: "visit:user:1002" }).waitFor();
    expect(await page.getByLabel("Separator").inputValue()).toBe("/");
  });
});
