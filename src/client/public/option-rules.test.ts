import { expect, test } from "bun:test";
import { EtcdClient } from "../index.ts";
import { SimulatedStore } from "../testing/simulated-store.ts";
import { Kv } from "./index.ts";

test.each([
  ["put", (kv, ttl) => kv.put("k", "1", { ttl })],
  ["putMany", (kv, ttl) => kv.putMany([["k", "1", { ttl }]])],
  ["refresh", (kv, ttl) => kv.refresh("k", { ttl })],
  ["increment", (kv, ttl) => kv.increment("k", 1, { ttl })],
  ["if", (kv, ttl) => kv.if(kv.revision("k").is(0), (t) => t.put("k", "1", { ttl }))],
  ["transaction", (kv, ttl) => kv.transaction(async (t) => t.put("k", "1", { ttl }))],
])("%s rejects a TTL without a unit, and writes nothing", async (_, write) => {
  const store = new SimulatedStore();
  const kv = new Kv(new EtcdClient(store));
  for (const ttl of [3600, 3600n, "3600"]) {
    const error = await store.run(() => Promise.try(write, kv, ttl).catch(String));
    expect(error).toMatch(/^TypeError.*(unit|duration)/);
  }
  expect(await store.run(() => kv.get("k"))).toBeNull();
});
