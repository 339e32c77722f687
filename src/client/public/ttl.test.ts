// Keys with a TTL, on a member in the same process and in simulated time.
import { expect, test } from "bun:test";
import { encoded, encodeWatchResponse } from "../../api/index.ts";
import { utf8 } from "../../base/bytes.ts";
import { MemberWorld } from "../../server/testing/member-world.ts";
import { EtcdClient, MemberCaller, watchOnce } from "../index.ts";
import { Kv } from "./index.ts";

/** Defines a test during which the member keeps working. */
function memberTest(name, body) {
  test(name, async () => {
    const world = new MemberWorld().start();
    const kv = new Kv(new EtcdClient(new MemberCaller(world.member.api, world.clock)));
    await world.complete(body(kv, world));
    world.stop();
  });
}

const minutesLeft = (world, { expiresAt }) =>
  Math.round((expiresAt - world.clock.wallMs()) / 60_000);

memberTest("each kind of write with a TTL is one log entry", async (kv, world) => {
  const ttl = "1h";
  const { database, lessor } = world.member.state;
  await kv.put("first", "");
  const before = database.appliedIndex();
  await kv.put("a", "1", { ttl });
  await kv.put("a", "2", { ttl, ifRevision: 0 }).catch(() => {});
  await kv.increment("n", 1, { ttl });
  await kv.if(
    [],
    (t) => [t.put("a", "3", { ttl }), t.put("b", "", { ttl })],
    (t) => t.put("c", "", { ttl }),
  );
  await kv.refresh("a", { ttl });
  expect([database.appliedIndex() - before, lessor.count()]).toEqual([5, 3]);
});

memberTest("a key's lease can still be used after any overwrite", async (kv, world) => {
  await kv.put("a", "1", { ttl: "30m" });
  const { lease } = await kv.get("a");
  for (const options of [{ ttl: "1h" }, {}]) {
    await kv.put("a", "mistake", options);
    await kv.put("a", "1", { lease });
    expect(minutesLeft(world, await kv.get("a"))).toBe(60);
  }
});

memberTest("a window of a fraction of a second ends on time", async (kv, world) => {
  const counts = [];
  for (let call = 0; call < 6; call++) {
    counts.push(await kv.increment("n", 1, { ttl: "100ms" }));
    world.run(60);
  }
  expect([counts, await kv.get("n")]).toEqual([[1, 2, 1, 2, 1, 2], null]);
});

memberTest("the error for a TTL without a unit shows that it is a string", async (kv) => {
  expect(await kv.put("a", "", { ttl: "30" }).catch(String)).toEndWith('not "30"');
});

memberTest("every read reports the deadline", async (kv, world) => {
  await kv.put("a", "", { ttl: "90m" });
  await kv.put("b", "");
  const entry = await kv.get("a");
  expect(minutesLeft(world, entry)).toBe(90);
  expect(entry.toJSON().expiresAt).toBe(entry.expiresAt.toISOString());
  for (const entries of [
    await kv.getMany(["a", "b"]),
    await Array.fromAsync(kv.list("")),
    (await Array.fromAsync(kv.list("", { reverse: true }))).reverse(),
    (await kv.if([], (t) => [t.get("a"), t.get("b")])).result,
    await kv.transaction((t) => Promise.all([t.get("a"), t.get("b")])),
  ]) {
    expect(entries.map(({ expiresAt }) => expiresAt)).toEqual([entry.expiresAt, null]);
  }
  expect((await kv.etcd.range({ key: utf8("a") })).kvs[0]).not.toHaveProperty("expires_ms");
});

memberTest("a put keeps the deadline on request, and then creates no key", async (kv, world) => {
  await kv.put("a", "1", { ttl: "1h" });
  const { expiresAt } = await kv.get("a");
  world.run(1000);
  await kv.put("a", "2", { keepTtl: true });
  await kv.transaction(async (t) => {
    t.put("a", "3", { keepTtl: true });
    expect((await t.get("a")).expiresAt).toEqual(expiresAt);
    t.put("b", "1", { ttl: "5m" });
    t.put("b", "2", { keepTtl: true });
  });
  const [a, b] = await kv.getMany(["a", "b"]);
  expect([a.value, a.expiresAt, b.value, minutesLeft(world, b)]).toEqual(["3", expiresAt, "2", 5]);
  expect(await kv.put("c", "", { keepTtl: true }).catch(({ code }) => code)).toBe("INVALID");
});

memberTest("a refresh replaces the TTL of one key only", async (kv, world) => {
  const { revision } = await kv.put("a", "v", { ttl: "1h" });
  const shorter = await kv.refresh("a", { ttl: "5m" });
  expect([shorter.revision, minutesLeft(world, shorter)]).toEqual([revision, 5]);
  world.run(60_000);
  expect(minutesLeft(world, await kv.refresh("a"))).toBe(5);
  await kv.put("b", "w", { lease: shorter.lease });
  const b = await kv.refresh("b", { ttl: "2h" });
  expect([b.value, minutesLeft(world, b), minutesLeft(world, await kv.get("a"))]).toEqual([
    "w",
    120,
    5,
  ]);
  expect(await kv.refresh("missing", { ttl: "1h" })).toBeNull();
});

memberTest("a transaction can pass a key's lease on to another key", async (kv, world) => {
  await kv.put("a", "", { ttl: "5m" });
  await kv.transaction(async (t) => {
    const { lease } = await t.get("a");
    t.put("a", "", { ttl: "1h" });
    t.put("old", "", { lease });
  });
  await kv.transaction(async (t) => {
    t.put("b", "", { ttl: "2h" });
    t.put("c", "", { lease: (await t.get("b")).lease });
  });
  const [a, old, b, c] = await kv.getMany(["a", "old", "b", "c"]);
  expect([a, old, c].map((each) => minutesLeft(world, each))).toEqual([60, 5, 120]);
  expect(c.lease).toBe(b.lease);
});

memberTest("a put with a TTL never takes over the lease whose ID it suggests", async (kv) => {
  await kv.etcd.leaseGrant({ ID: 7n, TTL: 600 });
  const { lease } = await kv.etcd.put({ key: utf8("a"), lease: 7n, ignore_lease: true, ttl_ms: 5 });
  expect(lease).not.toBe(7n);
  expect((await kv.etcd.leaseTimeToLive({ ID: 7n })).grantedTTL).toBe(600);
});

memberTest("a mass expiry reaches a watcher within gRPC's default limit", async (kv, world) => {
  for (let at = 0; at < 16; at++) await kv.put(`k${at}`, new Uint8Array(300_000), { ttl: "1s" });
  world.run(5000);
  const client = new EtcdClient(new MemberCaller(world.member.api, world.clock));
  const request = { key: utf8("k"), range_end: utf8("l"), start_revision: 18, prev_kv: true };
  let eventCount = 0;
  for await (const response of watchOnce(client, request)) {
    expect(encoded(encodeWatchResponse, response).length).toBeLessThan(4 << 20);
    eventCount += response.events.length;
    if (eventCount === 16) break;
  }
});
