import { expect, spyOn, test } from "bun:test";
import { utf8 } from "../../base/bytes.ts";
import { newBunDigest } from "../../io/bun/index.ts";
import { secured } from "../../server/testing/auth-world.ts";
import { MemberWorld } from "../../server/testing/member-world.ts";
import { setup } from "./testing/rest-setup.ts";

const REAL_HASHES = { newDigest: newBunDigest };
const start = (options = {}) => new MemberWorld({ ...REAL_HASHES, ...options }).start();
const once = (key: string, others = {}) => ({ "Idempotency-Key": key, ...others });

test("each kind of write is applied once, and a repeat gets the first response", async () => {
  const { ask, text, world } = setup(start());
  const requests = [
    ["PUT /kv/a", once("1", { "If-None-Match": "*" }), "v"],
    ["PUT /kv/a", once("2", { "If-Match": '"9"' }), "v"],
    ["PUT /kv/b?ttl=1h", once("3", { "If-None-Match": "*" }), "v"],
    ["POST /txn", once("4"), '{"then":[{"put":"a","value":"w"},{"get":"a"}]}'],
    ["DELETE /kv/a", once("5")],
  ] as const;
  const responses: string[] = [];
  for (const request of requests) responses.push(await text(...request));
  expect(responses.map((each) => each.slice(0, 3))).toEqual(["200", "412", "200", "200", "200"]);
  await text("PUT /kv/a", {}, "later");
  for (const [at, request] of requests.entries()) {
    expect(await text(...request)).toBe(responses[at]!);
  }
  const { store, lessor } = world.member.state;
  expect([store.revision(), [...lessor.leases()].length]).toEqual([6, 1]);
  expect((await ask(...requests[0])).headers.get("idempotency-key")).toBe("1");
  expect((await ask("GET /kv/a", once("1"))).headers.get("idempotency-key")).toBeNull();
});

test("a reused or malformed key changes nothing", async () => {
  const { text } = setup(start());
  await text("PUT /kv/a", once("1"), "v");
  expect(await text("PUT /kv/a", once("1"), "w")).toMatch(/^400 .*different request/);
  expect(await text("PUT /kv/a", once("k".repeat(256)), "w")).toMatch(/^400 .*1 to 255/);
  expect(await text("PUT /kv/a", once("2", { "If-Match": "1, 2" }), "w")).toMatch(/^400 .*one rev/);
  expect(await text("GET /kv/a")).toBe("200 v");
});

test("a repeat is answered although the quota is now exceeded", async () => {
  const { text, world } = setup(start({ quotaBytes: 200_000 }), 100_000);
  const requests = [
    ["PUT /kv/a", once("1"), "v"],
    ["POST /txn", once("2"), '{"then":[{"put":"a","value":"w"}]}'],
  ] as const;
  const responses = [await text(...requests[0]), await text(...requests[1])];
  while ((await text("PUT /kv/big", {}, "v".repeat(50_000))).startsWith("200")) world.run(200);
  expect(await text("PUT /kv/a", once("3"), "v")).toContain("space exceeded");
  expect([await text(...requests[0]), await text(...requests[1])]).toEqual(responses);
});

test("users do not share keys, and a repeat reads only what its user may still read", async () => {
  const world = secured(REAL_HASHES);
  const { text } = setup(world);
  const as = (login: string) => once("1", { authorization: `Basic ${btoa(login)}` });
  const body = '{"then":[{"put":"a/1","value":"v"},{"get":"a/1"}]}';
  expect(await text("POST /txn", as("ann:word"), body)).toContain('"revision":2,"results"');
  expect(await text("POST /txn", as("root:secret"), body)).toContain('"revision":3,"results"');
  const permission = { role: "writer", key: utf8("a/"), range_end: utf8("a0") };
  const token = world.login("root", "secret");
  world.call((call) => world.auth.roleRevokePermission(permission, call), { token });
  const repeat = await text("POST /txn", as("ann:word"), body);
  expect(repeat).toMatch(/^500 .*permission denied.*"applied":true,"revision":2,"succeeded":true/);
  expect(await text("POST /txn", once("1"), body)).toStartWith("401 ");
});

test("an increment is applied once, also if its first attempt meets a conflict", async () => {
  const { text, world } = setup(start());
  const { kv } = world.member.api;
  const txn = kv.txn.bind(kv);
  spyOn(kv, "txn").mockImplementationOnce((request, call) => {
    world.put("hits", "10");
    txn(request, call);
  });
  const first = await text("POST /increment/hits", once("1"));
  expect(first).toStartWith('200 {"value":11,');
  expect(await text("POST /increment/hits", once("2"))).toStartWith('200 {"value":12,');
  expect(await text("POST /increment/hits", once("1"))).toBe(first);
  expect(await text("POST /increment/hits?by=2", once("1"))).toMatch(/^400 .*different request/);
  expect(await text("GET /kv/hits")).toBe("200 12");
});

test.each(["closed", "9007199254740991", null])(
  "a repeated increment gets its first result although the key is now %p",
  async (value) => {
    const { text } = setup(start());
    const increment = (key) => text("POST /increment/seats?ttl=1h", once(key));
    const responses = [await increment("1"), await increment("2")];
    await (value === null ? text("DELETE /kv/seats") : text("PUT /kv/seats", {}, value));
    expect([await increment("1"), await increment("2")]).toEqual(responses);
    expect(await increment("3")).toStartWith(value === null ? "200 " : "409 ");
    expect(await text("GET /kv/seats")).toBe(`200 ${value ?? 1}`);
  },
);

test("a repeated put with a TTL names the lease that it reused, and moves no deadline", async () => {
  const { textNow: text, world } = setup(start());
  await text("PUT /kv/a?ttl=1h", {}, "v");
  const first = await text("PUT /kv/a?ttl=10s", once("1"), "w");
  world.run(6000);
  expect(await text("PUT /kv/a?ttl=10s", once("1"), "w")).toBe(first);
  world.run(6000);
  expect(await text("GET /kv/a")).toStartWith("404 ");
});

/** Lets the records age as they do while a frozen member catches up. */
function catchUp(world) {
  for (let second = 0; second < 40; second++) {
    world.put("other", "v");
    world.run(1000);
  }
}

test.each([
  ["POST /increment/a", undefined],
  ["PUT /kv/a?ttl=1h", "v"],
  ["POST /txn", '{"then":[{"put":"a","value":"w"}]}'],
])("%s is rejected if it arrived long before its proposal", async (line, body) => {
  const { text, send, done, world } = setup(start());
  await text("PUT /kv/first", once("1"), "v");
  const { kv } = world.member.api;
  const held = Promise.withResolvers();
  const spies = ["range", "put", "txn"].map((name) =>
    spyOn(kv, name).mockImplementation((...call) => held.resolve(() => kv[name](...call))),
  );
  const response = send(line, once("2"), body);
  const resume = await done(held.promise);
  for (const spy of spies) spy.mockRestore();
  catchUp(world);
  resume();
  expect(await (await done(response)).text()).toContain("timed out");
  expect(await text("GET /kv/a")).toStartWith("404 ");
  expect(await text(line, once("2"), body)).toStartWith("200 ");
});

test("a slow upload is not rejected for its age", async () => {
  const { text, send, done, world } = setup(start());
  await text("PUT /kv/first", once("1"), "v");
  const reading = Promise.withResolvers();
  const body = new ReadableStream({ pull: reading.resolve }, { highWaterMark: 0 });
  const response = send("PUT /kv/a", once("2"), body);
  const upload = await done(reading.promise);
  catchUp(world);
  upload.enqueue(utf8("v"));
  upload.close();
  expect((await done(response)).status).toBe(200);
});
