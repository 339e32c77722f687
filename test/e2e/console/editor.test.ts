// Tests that the console's editor loses no text and changes nothing but what was edited.

import { afterAll, beforeAll, expect, test } from "bun:test";
import { writeKeys } from "./made-up-store.ts";
import { type ConsoleMember, startFilled } from "./member.ts";
import { describeInBrowser, openTab } from "./suite.ts";
import { addTenant, endTokens, limitAccess } from "./users.ts";

/** Draws no frame, as in a background tab. The returned function draws those that are waiting, and counts them. */
async function holdFrames(page) {
  await page.addInitScript(() => {
    globalThis.heldFrames = [];
    globalThis.requestAnimationFrame = (callback) => globalThis.heldFrames.push(callback);
  });
  return () => page.evaluate(() => globalThis.heldFrames.splice(0).map((draw) => draw()).length);
}

describeInBrowser("the console's editor", (browser) => {
  let member: ConsoleMember;
  beforeAll(async () => {
    member = await startFilled("--console=write");
  });
  afterAll(() => member?.[Symbol.asyncDispose]());

  const read = async (key: string) =>
    (await fetch(`${member.url}/kv/${key}`, { headers: { Accept: "application/json" } })).json();

  /** Writes a key, and types a text into its editor. */
  async function edit(key: string, stored: string, typed: string, query = "") {
    await fetch(`${member.url}/kv/${key}${query}`, { method: "PUT", body: stored });
    const tab = await openTab(browser(), member.url);
    await tab.open(`/keys?key=${key}&edit`);
    const field = tab.page.getByRole("textbox", { name: "Value" });
    await tab.page.locator("textarea:focus").waitFor();
    await field.fill(typed);
    const text = () => tab.page.locator("textarea:focus").inputValue();
    const saved = async () => {
      await tab.page.waitForURL(`**/keys?key=${key}`);
      return read(key);
    };
    return { ...tab, field, text, saved };
  }

  test("a draft survives navigation and a reload until it is discarded", async () => {
    await using tab = await edit("notes/a", "old", "my draft");
    const { page, press, see, follow } = tab;
    await follow("Leases");
    await press("1 unsaved draft");
    await tab.checkView("drafts");
    await follow("notes/a");
    expect(await tab.text()).toBe("my draft");
    await tab.open("/keys?key=notes/a");
    await see("You have an unsaved draft of this key.");
    await follow("Continue editing");
    expect(await tab.text()).toBe("my draft");
    await press("Cancel");
    await press("Discard");
    expect((await tab.saved()).value).toBe("old");
    expect(await page.evaluate(() => sessionStorage.length)).toBe(0);
  });

  test("the draft of a credential is not stored, and the browser asks before a reload", async () => {
    await using tab = await edit("db/password", "old", "hunter2");
    await tab.see("only kept in memory");
    await tab.checkView("editor-credential");
    expect(await tab.page.evaluate(() => JSON.stringify([sessionStorage, localStorage]))).toBe(
      "[{},{}]",
    );
    await tab.follow("Leases");
    await tab.page.goBack();
    expect(await tab.text()).toBe("hunter2");
    const asked = tab.page.waitForEvent("dialog");
    await tab.page.evaluate(() => void setTimeout(() => location.reload()));
    const dialog = await asked;
    expect(dialog.type()).toBe("beforeunload");
    await dialog.dismiss();
    expect(await tab.text()).toBe("hunter2");
  });

  test("a draft opens while the member is unreachable, and a lost response is no conflict", async () => {
    await using tab = await edit("notes/b", "old", "written once");
    const { page, press, see } = tab;
    await page.route(/\/(?:status|kv\/)/, async (route) => {
      if (route.request().method() === "PUT") await route.fetch();
      await route.abort();
    });
    await page.reload();
    await see("This page cannot reach the member");
    expect(await tab.text()).toBe("written once");
    await press("Save");
    await see("may or may not have been applied");
    await page.unrouteAll();
    await press("Save");
    expect(await tab.saved()).toMatchObject({ value: "written once", version: 2 });
  });

  test("JSON is checked, and formatted without changing numbers", async () => {
    await using tab = await edit("notes/json", '{"a":1}', '{"a":1.10,}');
    await tab.press("Save");
    await tab.see("the previous value was JSON");
    await tab.checkView("editor-invalid-json");
    expect((await read("notes/json")).version).toBe(1);
    await tab.field.fill('{"a":1.10,"id":1541815603606036481}');
    await tab.press("Format JSON");
    await tab.press("Save");
    expect((await tab.saved()).value).toBe('{\n  "a": 1.10,\n  "id": 1541815603606036481\n}');
    await tab.follow("Edit");
    await tab.text();
    await tab.field.fill("plain");
    await tab.press("Save");
    await tab.press("Save anyway");
    expect((await tab.saved()).value).toBe("plain");
  });

  test("a save keeps the lease and the line endings", async () => {
    await using tab = await edit("notes/crlf", "a\r\nb\r\n", "a\nb\nc\n", "?ttl=1h");
    const { lease } = await read("notes/crlf");
    await tab.see(`The key keeps lease ${lease}. Line endings stay CRLF.`);
    await tab.press("Save");
    expect(await tab.saved()).toMatchObject({ value: "a\r\nb\r\nc\r\n", lease });
  });

  test("a conflict shows the other change, and either side can win", async () => {
    await using tab = await edit("notes/shared", "host: a\nport: 1", "host: a\nport: 2");
    const { page, press } = tab;
    tab.allow(412);
    const theirChange = (text: string) =>
      page.locator(".conflict .added", { hasText: text }).waitFor();
    await writeKeys(member.url, [["notes/shared", "host: b\nport: 1"]]);
    await press("Save");
    await theirChange("host: b");
    await tab.checkView("editor-conflict");
    await press("Use their value");
    expect(await tab.field.inputValue()).toBe("host: b\nport: 1");
    await press("Restore my text");
    await press("Save");
    await theirChange("host: b");
    // Overwriting replaces only the revision that was shown.
    await fetch(`${member.url}/kv/notes/shared?ttl=1h`, { method: "PUT", body: "host: c" });
    const { lease } = await read("notes/shared");
    await press("Overwrite with mine");
    await theirChange("host: c");
    await press("Overwrite with mine");
    expect(await tab.saved()).toMatchObject({ value: "host: a\nport: 2", lease });
  });

  test("a key that was deleted during the edit can be created again", async () => {
    await using tab = await edit("notes/gone", "old", "mine");
    await fetch(`${member.url}/kv/notes/gone`, { method: "DELETE" });
    tab.allow(404, 412);
    await tab.page.reload();
    await tab.press("Save");
    await tab.see("the key was deleted while you were editing");
    await tab.press("Create the key again");
    expect(await tab.saved()).toMatchObject({ value: "mine", version: 1 });
  });

  test("a new key may have a time to live, and replaces no other key unasked", async () => {
    await using tab = await openTab(browser(), member.url);
    const { page, press } = tab;
    tab.allow(412);
    await tab.open("/keys?prefix=config/shop/&new");
    await page.locator("input[name=name]:focus").fill("config/shop/banner");
    await page.getByLabel("Time to live").fill("1h");
    await page.getByLabel("Value").fill("Closed today");
    await tab.checkView("editor-new-key");
    await press("Save");
    await tab.see("a key with this name already exists");
    await page.locator("input[name=name]").fill("config/shop/notice");
    await press("Save");
    await page.waitForURL("**/keys?key=config/shop/notice");
    expect(await read("config/shop/notice")).toMatchObject({
      value: "Closed today",
      lease: expect.any(String),
    });
  });

  test("a new key keeps its time to live if it overwrites another", async () => {
    // Neither the same value nor an expiry shows that the key was saved.
    await fetch(`${member.url}/kv/notes/taken?ttl=9h`, { method: "PUT", body: "mine" });
    await using tab = await openTab(browser(), member.url);
    const { page, press } = tab;
    tab.allow(412);
    await tab.open("/keys?prefix=notes/&new");
    await page.locator("input[name=name]:focus").fill("notes/taken");
    await page.getByLabel("Time to live").fill("1h");
    await page.getByLabel("Value").fill("mine");
    await press("Save");
    await tab.see("makes it expire after 1h");
    await press("Overwrite with mine");
    await page.waitForURL("**/keys?key=notes/taken");
    expect(await read("notes/taken")).toMatchObject({ version: 2, ttlMs: 3_600_000 });
  });

  test("an editor that is left before the browser draws it causes no error", async () => {
    await using tab = await openTab(browser(), member.url);
    const { page } = tab;
    const drawFrames = await holdFrames(page);
    await tab.open("/keys?key=config/shop/banner&edit");
    await page.locator("textarea").waitFor();
    await tab.follow("Leases");
    await page.locator("textarea").waitFor({ state: "detached" });
    expect(await drawFrames()).toBeGreaterThan(0);
  });

  test("text that is typed before the first frame stays in the editor", async () => {
    await using tab = await openTab(browser(), member.url);
    const drawFrames = await holdFrames(tab.page);
    await tab.open("/keys?key=config/shop/banner&edit");
    const field = tab.page.locator("textarea");
    await field.fill("typed");
    await drawFrames();
    expect(await field.inputValue()).toBe("typed");
  });

  test("a search that is still pending does not close an editor that was opened since", async () => {
    await using tab = await openTab(browser(), member.url);
    const { page } = tab;
    await page.clock.install();
    await tab.open("/keys?key=config/shop/banner");
    await page.getByRole("link", { name: "Edit", exact: true }).evaluate((edit) => {
      const search = document.querySelector("input[type=search]");
      search.value = "shop";
      search.dispatchEvent(new Event("input", { bubbles: true }));
      edit.click();
    });
    await page.clock.runFor(1000);
    expect(page.url()).toContain("edit");
    await page.locator("textarea").waitFor();
  });

  test("a search that is still pending takes an option that was chosen since", async () => {
    await using tab = await openTab(browser(), member.url);
    const { page } = tab;
    await page.clock.install();
    await tab.open("/keys?find=sh");
    await page.getByLabel("Ignore case").evaluate((option) => {
      const search = document.querySelector("input[type=search]");
      search.focus();
      search.value = "shop";
      search.dispatchEvent(new Event("input", { bubbles: true }));
      option.click();
    });
    await page.clock.runFor(1000);
    expect(new URL(page.url()).search).toBe("?find=shop&ignore-case");
  });

  test("a draft is discarded if another user logs in, or after a confirmed logout", async () => {
    await addTenant(member.url);
    await writeKeys(member.url, [["team/banner", "Free shipping until Sunday"]]);
    await limitAccess(member.url);
    await using tab = await openTab(browser(), member.url);
    const { page, press, see } = tab;
    await tab.open("/keys?key=team/banner&edit");
    await tab.logIn("tom", "word");
    await page.locator("textarea:focus").fill("written by tom");
    await endTokens(member.url, "tom", "word");
    await page.reload();
    await see("Your unsaved drafts are kept");
    await page.reload();
    await tab.logIn("tom", "word");
    expect(await page.locator("textarea:focus").inputValue()).toBe("written by tom");
    await endTokens(member.url, "tom", "word");
    await press("Save");
    await tab.logIn("root", "secret");
    await see("Recent activity");
    await tab.open("/keys?key=team/banner&edit");
    expect(await page.locator("textarea:focus").inputValue()).toBe("Free shipping until Sunday");
    expect(await page.evaluate(() => JSON.stringify(sessionStorage))).not.toContain("by tom");
    await page.locator("textarea:focus").fill("written by root");
    await press("Log out");
    await tab.checkView("log-out");
    await press("Discard and log out");
    await page.getByLabel("Password").waitFor();
    expect(await page.evaluate(() => sessionStorage.length)).toBe(0);
  });
});
