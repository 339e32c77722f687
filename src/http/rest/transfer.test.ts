import { expect, test } from "bun:test";
import { latin1Bytes, utf8 } from "../../base/bytes.ts";
import { secured } from "../../server/testing/auth-world.ts";
import { applyTransfer, exportKeys, httpStore, planTransfer } from "../../transfer/index.ts";
import { setup } from "./testing/rest-setup.ts";

const ROOT = { authorization: `Basic ${btoa("root:secret")}` };
const ANN = { authorization: `Basic ${btoa("ann:word")}` };

test("a search finds text anywhere in a value, and continues on the next page", async () => {
  const { text, world } = setup();
  world.put("a/1", "Needle");
  // The match lies across the boundary of two search windows.
  world.put("a/2", `${"x".repeat(16 * 1024 - 3)}needle`);
  world.put("a/needle", "hay");
  world.put("a/Z", "a needle");
  world.put("b", "needle");
  world.run();
  expect(await text("GET /kv/a/?list&search=needle")).toBe("200 a/2\na/Z\n");
  expect(await text("GET /kv/a/?list&search=needle&contains=Z")).toBe("200 a/Z\n");
  expect(await text("GET /kv/a/?list&contains=z&ignore-case")).toBe("200 a/Z\n");
  expect(await text("GET /kv/a/?list&search=needle&revision=3")).toBe("200 a/2\n");
  const found = [];
  for (let next = "/kv/a/?list=json&keys&search=NEEDLE&ignore-case&limit=2"; next; ) {
    const page = JSON.parse((await text(`GET ${next}`)).slice(4));
    found.push(page.entries.map(({ key, value }) => key + (value ?? "")));
    next = page.next;
  }
  expect(found).toEqual([["a/1", "a/2"], ["a/Z"]]);
});

test("a search only covers the keys that the user may read", async () => {
  const { text } = setup(secured());
  for (const key of ["a/b", "b"]) await text(`PUT /kv/${key}`, ROOT, "secret");
  expect(await text("GET /kv/?list&search=secret", ANN)).toBe("200 a/b\n");
  expect(await text("GET /kv/b?list&search=secret", ANN)).toStartWith("403 ");
  expect(await text("GET /kv/?list=export", ANN)).toStartWith("403 ");
});

test("a tree splits names at each of the given separators", async () => {
  const { text, world } = setup();
  for (const key of ["s:user:1", "s:user:2", "s:x/y:1", "s:z"]) world.put(key, "");
  world.run();
  const namesOf = async (path) => {
    const { entries, next } = JSON.parse((await text(`GET ${path}`)).slice(4));
    const names = entries.map(({ name, count }) => `${name} ${count}`);
    return next === undefined ? names : [...names, ...(await namesOf(next))];
  };
  expect(await namesOf("/kv/?tree&separator=:")).toEqual(["s: 4"]);
  expect(await namesOf("/kv/s:?tree&separator=:&limit=1")).toEqual([
    "s:user: 2",
    "s:x/y: 1",
    "s:z 1",
  ]);
  expect(await namesOf("/kv/s:?tree&separator=:/")).toEqual(["s:user: 2", "s:x/ 1", "s:z 1"]);
});

test("parameters that would be ignored are rejected", async () => {
  const { text } = setup();
  const queries = "search=x tree&search=x list&search= list&ignore-case list&separator=: exact";
  for (const query of [...queries.split(" "), "tree&separator=%FF", "list=export&limit=1"]) {
    expect(await text(`GET /kv/a?${query}`)).toStartWith("400 ");
  }
});

test("the HTTP store moves, exports and imports keys with any bytes", async () => {
  const { send, text, done } = setup(undefined, 2000);
  const store = httpStore(
    async (path, { method = "GET", body } = {}) => {
      const response = await send(`${method} ${path}`, {}, body);
      if (response.ok) return response;
      throw Object.assign(new Error((await response.json()).error), { status: response.status });
    },
    async () => {},
  );
  const run = async (transfer) =>
    (await done(applyTransfer(store, await done(planTransfer(store, transfer))))).counts;
  for (let i = 10; i < 40; i++) await text(`PUT /kv/%FF%26/${i}`, {}, latin1Bytes(`\xfe${i}`));
  await text("PUT /kv/%FF%26/1?ttl=1h", {}, "größer\x7f");
  const from = { key: latin1Bytes("\xff&/"), isPrefix: true };
  expect(await run({ kind: "move", from, to: utf8("b/") })).toMatchObject({ created: 31 });
  for (const [name, isPrefix, count] of [
    ["b/", true, 31],
    ["b/1", false, 1],
    ["none", false, 0],
  ]) {
    const parts = await done(Array.fromAsync(exportKeys(store, { key: utf8(name), isPrefix })));
    const content = parts.map((part) => part.text).join("");
    expect(await text(`GET /kv/${name}?list=export${isPrefix ? "" : "&exact"}`)).toBe(
      `200 ${content}`,
    );
    const file = { open: () => [utf8(content)] };
    const counts = await run({ kind: "import", file, to: utf8(`${count}/`) });
    expect(counts).toMatchObject({ created: count });
  }
  expect(await text("GET /kv/1/")).toBe("200 größer\x7f");
});
