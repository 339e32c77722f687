// The history of keys, on a member in the same process and in simulated time.
import { expect, spyOn, test } from "bun:test";
import { MemberWorld } from "../../server/testing/member-world.ts";
import { EtcdClient, MemberCaller } from "../index.ts";
import { connect, Kv } from "./index.ts";

function memberTest(name, body) {
  test(name, async () => {
    const world = new MemberWorld().start();
    const kv = new Kv(new EtcdClient(new MemberCaller(world.member.api, world.clock)));
    await world.complete(body(kv, world));
    world.stop();
  });
}

const valuesOf = (changes) => Array.fromAsync(changes, ({ entry }) => entry.value[0]);
const codeOf = (promise) => promise.catch((error) => error.code);

memberTest("changes have their times, and a date excludes its own second", async (root, world) => {
  const kv = root.namespace("tenant/");
  const times = [];
  for (const write of [() => kv.put("a", "1"), () => kv.delete("a"), () => kv.put("a", "2")]) {
    world.run(3000);
    await root.put("a", "outside");
    times.unshift(new Date(Math.floor(world.clock.wallMs() / 1000) * 1000));
    await write();
  }
  const changes = await Array.fromAsync(kv.history("a"));
  expect(changes.map(({ type, entry, time }) => [type, entry.key, entry.value, time])).toEqual([
    ["put", "a", "2", times[0]],
    ["delete", "a", "", times[1]],
    ["put", "a", "1", times[2]],
  ]);
  const at = await kv.revisionAt(new Date(Number(times[1]) + 999));
  expect((await kv.get("a", { at })).value).toBe("1");
  const instant = times[1].toTemporalInstant().add({ milliseconds: 999 });
  expect(await kv.revisionAt(instant)).toBe(at);
  expect(await kv.revisionAt(instant.toZonedDateTimeISO("Asia/Tokyo"))).toBe(at);
  expect((await kv.watch("a", { after: at }).next()).value.type).toBe("delete");
  expect(await valuesOf(kv.history("a", { at }))).toEqual(["1"]);
  expect(await valuesOf(kv.history("missing"))).toEqual([]);
  await root.etcd.compact({ revision: changes[0].entry.revision });
  expect(await codeOf(kv.revisionAt(times[1]))).toBe("COMPACTED");
  expect(await codeOf(kv.history("a", { at }).next())).toBe("COMPACTED");
  expect(await codeOf(kv.history("a", { at: 1000 }).next())).toBe("INVALID");
  expect(await valuesOf(kv.history("a"))).toEqual(["2"]);
});

memberTest("a history has several pages, and fails if a compaction cuts it short", async (kv) => {
  for (const letter of "abcde") await kv.put("a", letter.repeat(600_000));
  for (const limit of [undefined, Number.POSITIVE_INFINITY, 3, 0]) {
    expect(await valuesOf(kv.history("a", { limit }))).toEqual([..."edcba"].slice(0, limit));
  }
  await kv.etcd.compact({ revision: 3 });
  expect(await valuesOf(kv.history("a"))).toEqual([..."edcb"]);
  const changes = kv.history("a");
  const { value } = await changes.next();
  await kv.etcd.compact({ revision: value.entry.revision });
  expect(await codeOf(valuesOf(changes))).toBe("COMPACTED");
});

memberTest(
  "later pages are requested only from the store that served the first",
  async (_, world) => {
    const caller = new MemberCaller(world.member.api, world.clock);
    const kv = new Kv(new EtcdClient(Object.assign(caller, { observed: { generation: 7 } })));
    for (const letter of "abcde") await kv.put("a", letter.repeat(600_000));
    const unary = spyOn(caller, "unary");
    await valuesOf(kv.history("a"));
    const [first, ...later] = unary.mock.calls.map(([, , options]) => options.generation);
    expect([first, new Set(later)]).toEqual([undefined, new Set([7])]);
  },
);

memberTest("wrong arguments are rejected", async (kv) => {
  for (const date of [Date.now(), "2026-01-01", new Date(Number.NaN), undefined]) {
    await expect(kv.revisionAt(date)).rejects.toThrow("a valid Date");
  }
  for (const name of ["after", "since", "reverse", "prefix", "limt"]) {
    expect(() => kv.history("a", { [name]: 1 })).toThrow(`no option "${name}"`);
  }
  expect(() => kv.history("")).toThrow("a key cannot be empty");
  expect(() => kv.history("a", { at: new Date() })).toThrow(TypeError);
  await expect(kv.get("a", { at: new Date() })).rejects.toThrow("kv.revisionAt(date)");
  expect(() => kv.watch("a", { after: new Date() })).toThrow("kv.revisionAt(date)");
});

test.each(['{"code":5,"message":"Not Found"}', "404 page not found"])(
  "a gateway that responds with %p lacks the history",
  async (body) => {
    const fetch = async (url) =>
      url.includes("/history/")
        ? new Response(body, { status: 404 })
        : Response.json({ header: {}, leader: "1" });
    await using kv = connect("http://127.0.0.1:1", { fetch });
    await expect(kv.history("a").next()).rejects.toThrow("need cairn");
    await expect(kv.revisionAt(new Date())).rejects.toThrow("need cairn");
  },
);
