// Tests the console's history and restores on a store that has been compacted.

import { afterAll, beforeAll, expect, test } from "bun:test";
import { type ConsoleMember, startFilled } from "./member.ts";
import { describeInBrowser, openTab } from "./suite.ts";
import { call } from "./users.ts";

describeInBrowser("the console on a compacted store", (browser) => {
  let member: ConsoleMember;
  beforeAll(async () => {
    member = await startFilled("--console=write");
  });
  afterAll(() => member?.[Symbol.asyncDispose]());

  const put = async (key: string, body: string) =>
    (await (await fetch(`${member.url}/kv/${key}`, { method: "PUT", body })).json()).revision;
  const read = async (key: string) => (await fetch(`${member.url}/kv/${key}`)).text();
  const compact = async () =>
    call(member.url, "kv/compaction", { revision: await put("other", "") });

  test("a value that was stable since the compaction can be shown, compared and restored", async () => {
    const gone = await put("limit", "gone");
    const good = await put("limit", "good");
    await compact();
    await put("limit", "good\n");
    await using tab = await openTab(browser(), member.url);
    const { page, press, see, follow } = tab;
    await tab.open(`/keys?key=limit&revision=${gone}`);
    await see(`The value of revision ${gone} is gone`);
    await follow(`revision ${good}`);
    await page.locator(".value", { hasText: "good" }).waitFor();
    await follow("Show changes");
    await page.locator(".difference .added").waitFor();
    await tab.checkView("compacted-comparison");
    await press(`Restore revision ${good}`);
    await see(`gets the value of revision ${good}`);
    await press("Restore");
    await page.waitForURL("**/keys?key=limit");
    expect(await read("limit")).toBe("good");
  });

  test("a deleted key of that age says that it is deleted, and can be restored", async () => {
    const good = await put("old/key", "kept");
    await compact();
    await using tab = await openTab(browser(), member.url);
    const { page, press, see, follow } = tab;
    tab.allow(404);
    await tab.open("/keys?key=old/key");
    await press("Delete …");
    await press("Delete");
    await see("This key was deleted at revision");
    await tab.checkView("deleted-key");
    await tab.open("/keys?prefix=old/");
    await follow("Look for deleted keys");
    expect(await page.getByLabel("Prefix").inputValue()).toBe("old/");
    await tab.open("/keys?key=old/key");
    await follow(`revision ${good}`);
    await press("Restore this value");
    await press("Restore");
    await page.waitForURL("**/keys?key=old/key");
    expect(await read("old/key")).toBe("kept");
  });

  test("a key whose deletion was compacted does not look as if it had never existed", async () => {
    await put("forgotten", "value");
    await fetch(`${member.url}/kv/forgotten`, { method: "DELETE" });
    await compact();
    await using tab = await openTab(browser(), member.url);
    tab.allow(404);
    await tab.open("/keys?key=forgotten");
    await tab.see("were compacted, so any earlier values of this key are gone");
  });

  test("a time before the compaction offers the oldest revision, and only listed keys are restored", async () => {
    for (const key of ["lost/a", "lost/b"]) await put(key, "kept");
    await compact();
    await fetch(`${member.url}/kv/lost/?prefix`, { method: "DELETE" });
    await using tab = await openTab(browser(), member.url);
    const { page, press, see } = tab;
    tab.allow(410);
    await tab.open("/keys?prefix=lost/");
    await tab.follow("Look for deleted keys");
    await press("Show changes");
    await see("The oldest revision that is left");
    await tab.checkView("too-early");
    await page.getByRole("link", { name: "Show changes since revision" }).click();
    await see("Restore 2 keys");
    await page.goto(`${page.url()}&changes=lost/b`);
    await press("Restore 1 key");
    await press("Restore");
    await see("1 key restored in");
    expect(await read("lost/?list")).toBe("lost/b\n");
  });

  test("a list of changes counts what it overwrites, and explains a compaction", async () => {
    const revision = await put("list/a", "1");
    await put("list/a", "2");
    await using tab = await openTab(browser(), member.url);
    tab.allow(410);
    await tab.open("/archive?prefix=list/");
    await tab.page.getByLabel("or at this revision").fill(`${revision}`);
    await tab.press("Show changes");
    await tab.press("Restore 1 key");
    await tab.see("overwrites 1 current value");
    await tab.press("Cancel");
    await compact();
    await tab.press("Restore 1 key");
    await tab.see("The cluster has no archive");
    expect(await tab.page.locator("dialog").count()).toBe(0);
  });
});
