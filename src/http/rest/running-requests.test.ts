/** Tests requests that are running while tokens expire, users change, or a limit of their sender is reached. */
import { describe, expect, test } from "bun:test";
import { PermissionType } from "../../api/index.ts";
import { utf8 } from "../../base/bytes.ts";
import { EtcdClient, MemberCaller } from "../../client/index.ts";
import { SIGNED_TOKENS, secured } from "../../server/testing/auth-world.ts";
import { newTestCall } from "../../server/testing/test-call.ts";
import { setup } from "./testing/rest-setup.ts";

const RANGE = { key: utf8("a/"), range_end: utf8("a0") };
const basic = (login) => ({ authorization: `Basic ${btoa(login)}` });
const ROOT = basic("root:secret");

function start(options = {}) {
  const world = secured(options);
  const rest = setup(world);
  const client = new EtcdClient(new MemberCaller(world.member.api, world.clock));
  const asRoot = (call) => rest.done(call(client, { token: world.login("root", "secret") }));
  return { ...rest, asRoot };
}

const CHANGES = {
  "another user is added": [200, ({ auth }, as) => auth.userAdd({ name: "b", password: "b" }, as)],
  "the password changes": [
    401,
    ({ auth }, as) => auth.userChangePassword({ name: "ann", password: "new" }, as),
  ],
  "the user is deleted": [401, ({ auth }, as) => auth.userDelete({ name: "ann" }, as)],
  "the permission is revoked": [
    403,
    ({ auth }, as) => auth.roleRevokePermission({ role: "writer", ...RANGE }, as),
  ],
};

const WAYS = {
  password: () => basic("ann:word"),
  token: (world) => ({ authorization: `Bearer ${world.login("ann", "word")}` }),
};

for (const [tokens, options] of Object.entries({ simple: {}, signed: SIGNED_TOKENS })) {
  for (const [way, headersOf] of Object.entries(WAYS)) {
    describe(`with ${tokens} tokens, requests that sent a ${way}`, () => {
      for (const [name, [status, change]] of Object.entries(CHANGES)) {
        test(`${status === 200 ? "continue" : "end at once"} when ${name}`, async () => {
          const { world, send, ask, done, text, asRoot } = start(options);
          const holder = await (await ask("POST /locks/a/job?ttl=1h", ROOT)).json();
          const ann = headersOf(world);
          const watch = (await done(send("GET /watch/a/key", ann))).body.getReader();
          await done(watch.read());
          const waiter = send("POST /locks/a/job?ttl=1h", ann);
          await world.settle();
          await asRoot(change);
          await text("PUT /kv/a/key", ROOT, "1");
          const event = Buffer.from((await done(watch.read())).value).toString();
          expect(event).toStartWith(status === 200 ? "event: put" : "event: error");
          expect(await text("GET /locks/a/job", ROOT)).toContain(`"waiting":${+(status === 200)}`);
          await text(`DELETE /locks/a/job?id=${holder.id}`, ROOT);
          expect((await done(waiter)).status).toBe(status);
        });
      }

      test("outlast the token", async () => {
        const { world, send, ask, done, text } = start(options);
        const holder = await (await ask("POST /locks/a/job?ttl=1h", ROOT)).json();
        const waiter = send("POST /locks/a/job?ttl=1h", headersOf(world));
        await world.settle();
        world.run(400_000);
        await text(`DELETE /locks/a/job?id=${holder.id}`, ROOT);
        expect((await done(waiter)).status).toBe(200);
      });

      test("are applied although an unrelated change overtakes their command", async () => {
        const { world, text } = start(options);
        await text("PUT /kv/a/key", basic("ann:word"), "1");
        const ann = headersOf(world);
        const root = { token: world.login("root", "secret") };
        const { kv } = world.member.api;
        const { txn } = kv;
        let attempts = 0;
        kv.txn = (request, call) => {
          if (attempts++ === 0) world.auth.roleAdd({ name: "other" }, newTestCall(root));
          txn(request, call);
        };
        expect(await text("DELETE /kv/a/key", ann)).toStartWith('200 {"deleted":1,');
        expect(attempts).toBe(2);
      });
    });
  }
}

test("a waiting lock request ends at once if its user may no longer write", async () => {
  const { world, send, text, asRoot } = start();
  await text("POST /locks/a/job?ttl=1h", ROOT);
  const waiter = send("POST /locks/a/job?ttl=1h", basic("ann:word"));
  await world.settle();
  const perm = { permType: PermissionType.READ, ...RANGE };
  await asRoot(({ auth }, as) => auth.roleGrantPermission({ name: "writer", perm }, as));
  await world.settle();
  expect(Bun.peek(waiter).status).toBe(403);
});

test("a waiting lock request gets 404 once its lease or its key is gone", async () => {
  const { world, send, ask, done, text, asRoot } = start();
  const holder = await (await ask("POST /locks/a/job?ttl=1h", ROOT)).json();
  const join = async () => {
    const response = send("POST /locks/a/job?ttl=30s", ROOT);
    await world.settle();
    const { entries } = await (await ask("GET /kv/a/job/?list=json", ROOT)).json();
    return { response, ...entries.find(({ lease }) => lease !== holder.id) };
  };
  const revoked = await join();
  await asRoot(({ lease }, as) => lease.leaseRevoke({ ID: BigInt(`0x${revoked.lease}`) }, as));
  expect((await done(revoked.response)).status).toBe(404);
  const deleted = await join();
  await text(`DELETE /kv/${deleted.key}`, ROOT);
  await text(`DELETE /locks/a/job?id=${holder.id}`, ROOT);
  expect((await done(deleted.response)).status).toBe(404);
});

test("every kind of write gets 429 beyond a prefix quota", async () => {
  const { send, done, text, textNow, asRoot } = start();
  const setQuota = (quota) => asRoot(({ settings }, as) => settings.prefixQuotaSet(quota, as));
  await text("PUT /kv/source", ROOT, "1");
  await setQuota({ prefix: utf8("a/"), limit_bytes: 1 });
  for (const [line, body] of [
    ["PUT /kv/a/key", "1"],
    ["PUT /kv/a/key?ttl=1m", "1"],
    ["POST /txn", '{"then":[{"put":"a/key","value":"1"}]}'],
    ["POST /increment/a/key"],
    ["POST /copy/source?to=a/key"],
    ["POST /move/source?to=a/key"],
    ["POST /locks/a/job"],
    ["POST /locks/a/job?wait=0"],
  ]) {
    expect([line, await text(line, ROOT, body)]).toEqual([
      line,
      expect.stringMatching(/^429 .*quota exceeded for prefix a\//),
    ]);
  }
  await setQuota({ prefix: utf8("b/"), puts_per_second: 1 });
  while ((await textNow("PUT /kv/b/key", ROOT, "1")).startsWith("200"));
  const limited = await done(send("POST /locks/b/job", ROOT));
  expect([limited.status, limited.headers.has("retry-after")]).toEqual([429, true]);
});

test("wrong passwords beyond the limit get 429", async () => {
  const { send, done } = start();
  const guesses = Array.from({ length: 30 }, (_, i) => send("GET /kv/a/b", basic(`ann:${i}`)));
  const statuses = (await done(Promise.all(guesses))).map(({ status }) => status);
  expect(new Set(statuses)).toEqual(new Set([401, 429]));
});
