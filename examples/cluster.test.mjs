// A test with a real cluster: what does our code do when a member dies? Runs with `node --test`, and with any framework.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { startCluster } from "cairn-kv/testing";

let cluster;
before(async () => {
  cluster = await startCluster({ members: 3 });
});
after(() => cluster.stop());

/** The code that is tested. */
async function sell(kv) {
  return kv.transaction(async (t) => {
    const stock = (await t.get("stock"))?.json() ?? 0;
    if (stock > 0) t.put("stock", { json: stock - 1 });
    return stock > 0;
  });
}

test("nothing is sold twice, even while a member dies", async () => {
  const kv = cluster.connect();
  await kv.put("stock", { json: 5 });
  const sales = Promise.allSettled(Array.from({ length: 8 }, () => sell(kv)));
  await cluster.kill(0);
  const results = await sales;
  // A sale whose answer was lost may have happened. None may have happened twice.
  const sold = results.filter(({ value }) => value === true).length;
  const left = (await kv.get("stock")).json();
  assert.ok(sold + left <= 5, `${sold} were sold and ${left} are left`);
  await kv.close();
});

test("two of three go on", async () => {
  const kv = cluster.connect();
  await kv.put("greeting", "hello");
  assert.equal(String(await kv.get("greeting")), "hello");
  await kv.close();
});
