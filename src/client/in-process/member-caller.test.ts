// Tests calls to a member in the same process.
import { expect, test } from "bun:test";
import type { RangeResponse, WatchResponse } from "../../api/index.ts";
import { prefixRangeEnd, utf8, utf8Text } from "../../base/bytes.ts";
import { MemberWorld } from "../../server/testing/member-world.ts";
import { EtcdClient, MemberCaller } from "../index.ts";
import { Kv } from "../public/index.ts";
import { WatchClient } from "../watch/watch.ts";
import { MemberRequests } from "./member-stream.ts";

function setup() {
  const world = new MemberWorld().start();
  return { world, client: new EtcdClient(new MemberCaller(world.member.api, world.clock)) };
}

/** Lets the member work until the call is answered. */
async function answered<Response>(world: MemberWorld, call: Promise<Response>): Promise<Response> {
  call.catch(() => {}); // the test looks at it later
  await world.settle();
  return call;
}

test("a member in the same process answers with whole messages", async () => {
  const { world, client } = setup();
  const key = utf8("a");
  const value = utf8("old");
  const put = client.kv.put({ key, value });
  value.set(utf8("new"));
  expect((await answered(world, put)).prev_kv).toBeUndefined();
  const { kvs, more } = await answered<RangeResponse>(world, client.kv.range({ key }));
  expect([utf8Text(kvs[0]!.value), kvs[0]!.lease, more]).toEqual(["old", 0n, false]);
  await expect(answered(world, client.kv.range({}))).rejects.toMatchObject({
    message: "etcdserver: key is not provided",
  });
  world.stop();
});

test("the API for programs works on a member in the same process, too", async () => {
  const { world, client } = setup();
  const kv = new Kv(client, { namespace: "app/" });
  await answered(world, kv.put("a", { json: [1] }));
  const seen: string[] = [];
  const following = (async () => {
    for await (const { entry } of kv.watch("", { snapshot: true })) {
      if (seen.push(`${entry.key} ${entry}`) === 2) return;
    }
  })();
  await world.settle();
  await answered(world, kv.put("b", "2"));
  await answered(world, following);
  expect([seen, world.get("app/b")]).toEqual([["a [1]", "b 2"], "2"]);
  world.stop();
});

test("a deadline, a signal and the end of the client end calls of both kinds", async () => {
  const { world, client } = setup();
  const name = utf8("line");
  await answered(world, client.lock.lock({ name }));
  const lost = new AbortController();
  const errors: string[] = [];
  const note = (error: Error) => errors.push(error.message);
  client.lock.lock({ name }, { timeoutMs: 10 }).catch(note);
  client.lock.lock({ name }, { signal: lost.signal }).catch(note);
  await world.settle();
  lost.abort();
  await world.settle();
  client.lock.lock({ name }).catch(note);
  const watches = new WatchClient(client);
  const watch = watches.iterate({ key: name })[Symbol.asyncIterator]();
  expect((await answered(world, watch.next())).value).toMatchObject({ created: true });
  watches.close();
  client.close();
  await world.settle();
  client.kv.range({ key: name }).catch(note);
  expect(await answered(world, watch.next())).toMatchObject({ done: true });
  const closed = "grpc: the client connection is closing";
  expect(errors).toEqual(["context deadline exceeded", "context canceled", closed, closed]);
  expect(world.member.services.watch.statistics().watchers).toBe(0);
  world.stop();
});

test("a watcher that does not read makes the member wait, and then gets every event once", async () => {
  const { world, client } = setup();
  const key = utf8("k/");
  const seen: string[] = [];
  const take = ({ events }: WatchResponse) => {
    for (const { kv } of events) seen.push(utf8Text(kv!.key));
  };
  const watch = new WatchClient(client).watch(
    { key, range_end: prefixRangeEnd(key) },
    { onResponse: take, onEnd: () => {} },
  );
  await world.settle();
  watch.pause();
  const expected: string[] = [];
  for (let n = 0; n < 20; n++) {
    world.put(`k/${n}`, "v".repeat(50_000));
    expected.push(`k/${n}`);
    await world.settle();
  }
  const { pendingEvents } = world.member.services.watch.statistics();
  expect([seen, pendingEvents < 5]).toEqual([[], true]);
  watch.resume();
  await world.settle();
  expect(seen).toEqual(expected);
  world.stop();
});

test("requests wait for a service that resumes them before it listens", () => {
  const requests = new MemberRequests();
  const seen: unknown[] = [];
  requests.pause();
  requests.push("create");
  requests.end();
  requests.resume();
  requests.onEnd(() => seen.push("end"));
  requests.onMessage((request) => seen.push(request));
  expect(seen).toEqual(["create", "end"]);
});
