import { expect, test } from "bun:test";
import { newBunDigest } from "../../io/bun/index.ts";
import { MemberWorld } from "../../server/testing/member-world.ts";
import { setup } from "./testing/rest-setup.ts";

function start() {
  const rest = setup(new MemberWorld({ newDigest: newBunDigest }).start());
  const ttls = () => [...rest.world.member.state.lessor.leases()].map((each) => each.ttlSeconds);
  return { ...rest, ttls };
}

test("a refresh moves the deadline without a new revision", async () => {
  const { text, world } = start();
  await text("PUT /kv/a?ttl=1m", {}, "v");
  await text("PUT /kv/permanent", {}, "v");
  const wait = (seconds: number) => {
    for (let i = 0; i < seconds; i++) world.run(1000);
  };
  wait(40);
  expect(await text("POST /refresh/a")).toMatch(/^200 .*"ttl":60/);
  wait(40);
  expect([await text("GET /kv/a"), world.member.state.store.revision()]).toEqual(["200 v", 3]);
  wait(25);
  expect(await text("POST /refresh/a")).toStartWith("404 ");
  expect(await text("POST /refresh/permanent")).toStartWith("200 {}");
});

test.each([{}, { "Idempotency-Key": "1" }])(
  "a transaction with the headers %j keeps only the leases of its branch",
  async (headers) => {
    const { text, ttls } = start();
    const body = `{"if":[{"key":"a","exists":false}],
      "then":[{"put":"a","value":"v","ttl":"1h"},{"put":"b","value":"v","ttl":"2h"}],
      "else":[{"put":"c","value":"v","ttl":"3h"}]}`;
    const first = await text("POST /txn", headers, body);
    expect(first).toStartWith('200 {"succeeded":true');
    if ("Idempotency-Key" in headers) expect(await text("POST /txn", headers, body)).toBe(first);
    expect(ttls().sort()).toEqual([3600, 7200]);
    expect(await text("POST /refresh/b")).toContain('"ttl":7200');
  },
);

test.each([
  '{"put":"b","value":"v","lease":"7"}',
  '{"put":"a","value":"v"}',
  '{"put":"b","value":"v","ttl":"1h","lease":"7"}',
  '{"put":"b","value":"v","ttl":"99999999h"}',
])("a transaction that is rejected for %s leaves no lease", async (step) => {
  const { text, ttls } = start();
  const body = `{"then":[{"put":"a","value":"v","ttl":"1h"},${step}]}`;
  expect(await text("POST /txn", {}, body)).toStartWith("4");
  expect(ttls()).toEqual([]);
});

test("a TTL is set, kept and replaced", async () => {
  const { textNow: text, world } = start();
  const minutesLeft = async () => {
    const { expiresAt } = JSON.parse((await text("GET /kv/n?decode")).slice(4));
    return Math.round((Date.parse(expiresAt) - world.clock.wallMs()) / 60_000);
  };
  await text("POST /increment/n?ttl=25h");
  expect(await text("POST /increment/n?ttl=1m")).toStartWith('200 {"value":2');
  expect(await text("PUT /kv/n?keep-ttl", {}, "7")).toStartWith("200 ");
  expect(await minutesLeft()).toBe(1500);
  expect(await text("POST /refresh/n?ttl=5m")).toMatch(/^200 .*"ttl":300/);
  expect([await minutesLeft(), await text("GET /kv/n")]).toEqual([5, "200 7"]);
  expect(await text("POST /refresh/missing?ttl=5m")).toStartWith("404 ");
  expect(await text("PUT /kv/missing?keep-ttl", {}, "v")).toMatch(/^4.*key not found/);
});

test.each([
  ["/kv/n?decode", {}, "200"],
  ["/kv/n", { Accept: "application/json" }, "200"],
  ["/kv/n", {}, "304"],
  ["/kv/lasting?decode", {}, "304"],
])("after a refresh, a conditional read of %s with %j gets %s", async (path, headers, status) => {
  const { textNow: text } = start();
  const body = '{"then":[{"put":"n","value":"v","ttl":"1h"},{"put":"lasting","value":"v"}]}';
  const { revision } = JSON.parse((await text("POST /txn", {}, body)).slice(4));
  await text("POST /refresh/n?ttl=5m");
  const condition = { "If-None-Match": `"${revision}"` };
  expect(await text(`GET ${path}`, Object.assign(condition, headers))).toStartWith(status);
});

test.each(["60", '"soon"'])(
  "the error for the ttl %s in a transaction names the field",
  async (ttl) => {
    const body = `{"then":[{"put":"a","value":"v","ttl":${ttl}}]}`;
    expect(await start().text("POST /txn", {}, body)).toMatch(/^400 .*then.0.ttl: must be/);
  },
);
