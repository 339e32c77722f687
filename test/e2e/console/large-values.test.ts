// Tests histories, comparisons and lists whose pages the member ends itself.

import { afterAll, beforeAll, expect, test } from "bun:test";
import { writeKeys } from "./made-up-store.ts";
import { type ConsoleMember, startFilled } from "./member.ts";
import { describeInBrowser, openTab } from "./suite.ts";
import { call } from "./users.ts";

describeInBrowser("the console with large values and changing lists", (browser) => {
  let member: ConsoleMember;
  beforeAll(async () => {
    member = await startFilled("--console=write");
  });
  afterAll(() => member?.[Symbol.asyncDispose]());

  const put = async (key: string, body: string) =>
    (await (await fetch(`${member.url}/kv/${key}`, { method: "PUT", body })).json()).revision;

  test.each([
    [105_000, 12],
    [1_100_000, 3],
  ])(
    "a value of %i bytes shows all %i revisions, and a change at its end",
    async (bytes, count) => {
      const filler = Array.from({ length: bytes / 100 }, (_, at) => `${at}`.padEnd(97, "x"));
      const revisions = [];
      for (let at = 0; at < count; at++) {
        revisions.unshift(await put(`large/${bytes}`, JSON.stringify({ filler, last: `v${at}` })));
      }
      await using tab = await openTab(browser(), member.url);
      const { page, see } = tab;
      await tab.open(`/keys?key=large/${bytes}`);
      const listed = [];
      while (listed.length < count) {
        if (listed.length > 0) await tab.press("Next");
        await page
          .locator(".time-line", { hasText: `revision ${revisions[listed.length]}` })
          .waitFor();
        listed.push(
          ...(await page.locator(".time-line a", { hasText: "revision" }).allInnerTexts()),
        );
      }
      expect(listed).toEqual(revisions.map((revision) => `revision ${revision}`));
      await see(`of ${count} revisions`);
      await tab.open(`/keys?key=large/${bytes}`);
      await see("of more than");
      const oldest = count - (await page.locator(".time-line li").count());
      // The value that this change replaced is on the next page.
      await page.getByRole("link", { name: "Show changes" }).last().click();
      await page.locator(".difference .removed", { hasText: `"v${oldest - 1}"` }).waitFor();
      await page.locator(".difference .added", { hasText: `"v${oldest}"` }).waitFor();
      await tab.checkView(`history-${bytes}`);
    },
  );

  test("a key that was created again is compared with its last value, in parts if that is long", async () => {
    await put("again", "old");
    await fetch(`${member.url}/kv/again`, { method: "DELETE" });
    await put("again", `${"new\n".repeat(2000)}end`);
    await using tab = await openTab(browser(), member.url);
    await tab.open("/keys?key=again");
    await tab.follow("Show changes");
    await tab.page.locator(".difference .removed", { hasText: "old" }).waitFor();
    await tab.press("Show 1 more line");
    await tab.page.locator(".difference .added", { hasText: "end" }).waitFor();
  });

  test("the next page of leases skips none after some of the first have ended", async () => {
    for (let ID = 1; ID <= 70; ID++) await call(member.url, "lease/grant", { ID, TTL: 3600 });
    await using tab = await openTab(browser(), member.url);
    await tab.open("/leases");
    await tab.see("1–50 of");
    const last = await tab.page.locator("section:last-child td code").last().innerText();
    // The page must not refresh before the click.
    await tab.page.route("**/leases?limit=50", () => {});
    for (let ID = 1; ID <= 10; ID++) await call(member.url, "lease/revoke", { ID });
    await tab.press("Next");
    const following = (Number.parseInt(last, 16) + 1).toString(16);
    await tab.page.getByRole("link", { name: following, exact: true }).waitFor();
  });

  test("a search ignores the case of any letter, and a paged tree shows only keys that exist", async () => {
    const many = Array.from({ length: 210 }, (_, at) => [`many/${1000 + at}`, ""]);
    await writeKeys(member.url, [["/de/Übersicht", ""], ...many]);
    await using tab = await openTab(browser(), member.url);
    const { page } = tab;
    tab.allow(404);
    await tab.open("/keys?find=übersicht&ignore-case");
    await page.locator(".matches .item", { hasText: "/de/Übersicht" }).waitFor();
    await tab.open("/keys?key=many/1209");
    await page.getByRole("treeitem", { name: "1209" }).waitFor();
    await tab.open("/keys?key=many/9999");
    await page.getByRole("treeitem", { name: "1199" }).waitFor();
    expect(await page.getByRole("treeitem", { name: "9999" }).count()).toBe(0);
    await tab.open("/access?key=many/1209");
    await tab.see("Anyone can reach the key many/1209");
  });
});
