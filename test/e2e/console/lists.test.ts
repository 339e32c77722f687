// Tests each of the console's lists with a full page, and with one item more.

import { afterAll, beforeAll, expect, test } from "bun:test";
import { writeKeys, writeNumbered } from "./made-up-store.ts";
import { type ConsoleMember, startFilled } from "./member.ts";
import { describeInBrowser, openTab } from "./suite.ts";
import { call } from "./users.ts";

const range = (count: number) => Array.from({ length: count }, (_, i) => i);

describeInBrowser("the console's lists", (browser) => {
  let member: ConsoleMember;
  beforeAll(async () => {
    member = await startFilled("--console=write");
  });
  afterAll(() => member?.[Symbol.asyncDispose]());

  async function openLists(path: string) {
    const tab = await openTab(browser(), member.url);
    await tab.open(path);
    const pager = (text: string) => tab.page.locator(".pager", { hasText: text });
    const next = (text: string) => pager(text).getByRole("button", { name: "Next" }).click();
    return { ...tab, next, at: (text: string) => pager(text).waitFor() };
  }

  test("the keys of a folder, matches, an export and the changes since a revision", async () => {
    await writeNumbered(member.url, "full/", 200);
    await writeNumbered(member.url, "over/", 201);
    await using tab = await openLists("/keys?prefix=full/");
    const { page, open, press, see, at, next } = tab;
    await at("200 of 200 keys");
    await open("/keys?prefix=over/");
    await at("1–200 of 201 keys");
    const { y, height } = await page.locator("article .pager").boundingBox();
    expect(y + height).toBeLessThanOrEqual(page.viewportSize().height + 1);
    await next("1–200 of 201 keys");
    await at("201–201 of 201 keys");
    await page.getByRole("treeitem", { name: "Next" }).click();
    await page.getByRole("treeitem", { name: "1200" }).waitFor();
    await page.getByLabel("Names that begin with").fill("119");
    await at("10 of 10 keys");
    await press("Export …");
    await see("201 keys at revision");
    await open("/keys?find=over/");
    await next("1–100 of more than 100 matches");
    await next("101–200 of more than 200 matches");
    await at("201–201 of 201 matches");
    await open("/keys?find=over/10");
    await at("100 of 100 matches");
    await open("/keys?prefix=over/&revision=1");
    await at("1–50 of 201 keys");
  });

  test.each([16, 17])("an export of %d keys", async (count) => {
    const prefix = `export${count}/`;
    await writeNumbered(member.url, prefix, count);
    await using tab = await openLists(`/keys?prefix=${prefix}`);
    await tab.press("Export …");
    const [file] = await Promise.all([tab.page.waitForEvent("download"), tab.follow("Download")]);
    const expected = await fetch(`${member.url}/kv/${prefix}?list=export`);
    expect(await Bun.file(await file.path()).text()).toBe(await expected.text());
  });

  test("the keys that a deletion names, and that can be compared", async () => {
    await writeNumbered(member.url, "most/", 20_000);
    await using tab = await openLists("/keys?prefix=most/&revision=1");
    await tab.at("1–50 of 20,000 keys");
    await writeNumbered(member.url, "most/more", 1);
    await tab.open("/keys?prefix=most/&revision=1");
    await tab.see(/cannot compare more than 20,000 keys.*undelete --prefix most\/ --at 1/);
    await tab.open("/keys?prefix=most/100");
    await tab.press("Delete …");
    await tab.page.locator("dialog", { hasText: /110 keys.*and more/ }).waitFor();
  });

  test("the revisions of a key that is written meanwhile", async () => {
    const write = (count: number) =>
      writeKeys(
        member.url,
        range(count).map((i) => ["busy", `${i}`]),
      );
    await write(20);
    await using tab = await openLists("/keys?key=busy");
    await tab.at("20 of 20 revisions");
    await write(1);
    await tab.open("/keys?key=busy");
    await tab.next("1–20 of more than 20 revisions");
    await write(3);
    await tab.page.locator(".line-of-facts", { hasText: "version 24" }).waitFor();
    await tab.at("21–21 of 21 revisions");
    expect(await tab.page.locator(".time-line li").innerText()).toStartWith("created");
    tab.allow(500);
    await tab.page.route(/history/, (route) =>
      route.fulfill({ status: 500, json: { error: "the history is unreadable" } }),
    );
    await tab.press("Previous");
    await tab.see("the history is unreadable");
  });

  test("the changes of a watch", async () => {
    await using tab = await openLists("/keys?prefix=flood/&live");
    await tab.see("Watching");
    await writeNumbered(member.url, "flood/a", 5000);
    await tab.at("1–50 of 5,000 changes");
    await tab.page.getByLabel("Search the changes").fill("a1000");
    await tab.at("1 of 1 change");
    await writeNumbered(member.url, "flood/b", 1);
    await tab.see("This page has dropped 1 older change.");
  });

  test("leases, locks and their waiters", async () => {
    // The store has two leases and a lock already.
    for (const i of range(49)) {
      const id = 0xabc000100 + i;
      await call(member.url, "lease/grant", { ID: id, TTL: 9000 + 100 * i });
      const lock = i < 19 ? `lock${i}` : i === 19 ? "queue/inner" : null;
      const key = `${lock ?? (i < 23 ? "queue" : "plain")}/${i < 23 ? id.toString(16) : `key${i}`}`;
      await fetch(`${member.url}/kv/${key}?lease=${id.toString(16)}`, { method: "PUT" });
    }
    await using tab = await openLists("/leases");
    const { page, at, next } = tab;
    await next("1–50 of 51 leases");
    await at("51–51 of 51 leases");
    await next("1–20 of 22 locks");
    const queue = /the key queue\/inner\/abc000113.*3 waiters.*000114.*000115.*000116/;
    await page.locator("tr", { hasText: queue }).waitFor();
    await tab.checkView("leases");
    await page.getByLabel("Lease ID, key or lock name").fill("key40");
    await at("1 of 1 lease");
    await tab.open("/leases?lease=000128");
    await tab.see("plain/key40");
  });

  test("users and roles, and those that reach a key", async () => {
    for (const i of range(51)) {
      await call(member.url, "auth/user/add", {
        name: `user${100 + i}`,
        options: { no_password: true },
      });
      if (i < 50) await call(member.url, "auth/role/add", { name: `role${100 + i}` });
    }
    const perm = { permType: "READ", key: btoa("a"), range_end: btoa("m") };
    await call(member.url, "auth/role/grant", { name: "role149", perm });
    await call(member.url, "auth/user/grant", { user: "user150", role: "role149" });
    await using tab = await openLists("/access");
    const { page, see, at, next } = tab;
    await at("50 of 50 roles");
    await next("1–50 of 51 users");
    await see("user150");
    await page.getByLabel("Who can reach this key?").fill("config/x");
    await at("1 of 1 user");
    await see("read all keys from a up to, but excluding, m");
    await tab.checkView("access");
    await page.getByLabel("Who can reach this key?").fill("m");
    await see("No user has a role that covers this key.");
  });
});
