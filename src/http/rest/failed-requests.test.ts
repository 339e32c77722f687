// Tests that a request which fails or is cut off by a shutdown leaves nothing behind.
import { expect, test } from "bun:test";
import { errTimeout } from "../../api/index.ts";
import { utf8 } from "../../base/bytes.ts";
import { secured } from "../../server/testing/auth-world.ts";
import { MemberWorld } from "../../server/testing/member-world.ts";
import { setup } from "./testing/rest-setup.ts";

test.each([false, true])(
  "a waiter whose token is revoked leaves the queue (another key has its lease: %p)",
  async (isShared) => {
    const world = secured();
    const { send, text, done } = setup(world);
    const token = world.login("root", "secret");
    const root = { authorization: token };
    const { id } = JSON.parse((await text("POST /locks/a/j", root)).slice(4));
    const waiting = send("POST /locks/a/j", { authorization: world.login("ann", "word") });
    while (!(await text("GET /locks/a/j", root)).includes('"waiting":1'));
    const { lessor } = world.member.state;
    const lease = [...lessor.leases()].map((each) => each.id.toString(16)).find((it) => it !== id);
    if (isShared) await text(`PUT /kv/other?lease=${lease}`, root, "kept");
    const change = { name: "ann", password: "new", hashedPassword: "" };
    world.call((call) => world.auth.userChangePassword(change, call), { token });
    await text(`DELETE /locks/a/j?id=${id}`, root);
    expect((await done(waiting)).status).toBe(401);
    expect(await text("GET /locks/a/j", root)).toContain('"held":false');
    expect([...lessor.leases()].flatMap((each) => [...lessor.keysOf(each.id)])).toEqual(
      isShared ? [utf8("other")] : [],
    );
    expect(lessor.count()).toBe(isShared ? 1 : 0);
  },
);

test("a shutdown ends a waiting lock request after its cleanup, and ends a watch", async () => {
  const { world, send, ask, text, done, shutdownHooks } = setup();
  await text("POST /locks/j");
  const waiting = send("POST /locks/j");
  while (!(await text("GET /locks/j")).includes('"waiting":1'));
  const events = (await ask("GET /watch/k")).text();
  expect(shutdownHooks.size).toBe(2);
  for (const hook of shutdownHooks) hook();
  expect((await done(waiting)).status).toBe(503);
  expect(world.member.state.lessor.count()).toBe(1);
  expect(await done(events)).toEndWith('event: error\ndata: {"error":"server stopped"}\n\n');
  expect(shutdownHooks.size).toBe(0);
});

test("a write with a ttl does not read the old value, and still reuses its lease", async () => {
  const { text } = setup(new MemberWorld({ responseBytesMax: 500 }).start());
  const first = JSON.parse((await text("PUT /kv/big?ttl=10s", {}, "v".repeat(900))).slice(4));
  expect(await text("PUT /kv/big?ttl=10s", {}, "v")).toContain(`"lease":"${first.lease}"`);
});

test("a renewal keeps a lock even if its member is too far behind to confirm it", async () => {
  const { world, textNow } = setup();
  const { id } = JSON.parse((await textNow("POST /locks/j?ttl=10s")).slice(4));
  const expiryMs = () => world.member.state.lessor.get(BigInt(`0x${id}`)).expiryMs;
  const beforeMs = expiryMs();
  world.clock.advance(1000);
  const lagging = { isReady: () => false, wait: (waiter) => waiter(errTimeout) };
  Object.assign(world.member.parts.reads, lagging);
  await textNow(`PUT /locks/other?id=${id}`);
  expect(expiryMs()).toBe(beforeMs);
  expect(await textNow(`PUT /locks/j?id=${id}`)).toContain("timed out");
  expect(expiryMs()).toBeGreaterThan(beforeMs);
});
