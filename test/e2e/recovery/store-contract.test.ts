// What a transfer may expect of every `Store`. The real ones share a simulated member.
import { describe, expect, spyOn, test } from "bun:test";
import { latin1Bytes, latin1Text } from "../../../src/base/bytes.ts";
import { GrpcStore } from "../../../src/cli/ctl/transfer/grpc-store.ts";
import { leasesOperation } from "../../../src/http/rest/leases.ts";
import { memberStore } from "../../../src/http/rest/member-store.ts";
import { setup } from "../../../src/http/rest/testing/rest-setup.ts";
import { exportKeys, httpStore, scan } from "../../../src/transfer/index.ts";
import { MemoryStore } from "../../../src/transfer/testing/memory-store.ts";

/** Returns a store on a member. `storeOf` gets the parts of an HTTP request that stays pending. */
async function onMember(storeOf) {
  const { world, send, done } = setup(undefined, 1 << 20);
  const pending = Promise.withResolvers();
  const run = spyOn(leasesOperation, "run").mockImplementation((call) => {
    pending.resolve(call);
    return new Promise(() => {});
  });
  void send("GET /leases");
  const call = await done(pending.promise);
  run.mockRestore();
  const store = storeOf({ call, send, world });
  store.wallMs = () => world.clock.wallMs();
  return {
    store,
    done,
    grant: (id) => done(call.client.lease.leaseGrant({ ID: BigInt(`0x${id}`), TTL: 3600 })),
    compact: (revision) => done(call.client.kv.compact({ revision })),
  };
}

const STORES = {
  memory() {
    const store = new MemoryStore();
    const compact = (revision) => Object.assign(store, { compacted: revision });
    return { store, done: (promise) => promise, grant: (id) => store.leases.add(id), compact };
  },
  member: () => onMember(({ call }) => memberStore(call)),
  gRPC: () => onMember(({ call: { client } }) => new GrpcStore({ client, bounded: {} })),
  HTTP: () =>
    onMember(({ send }) =>
      httpStore(async (path, { method = "GET", headers, body } = {}) => {
        const response = await send(`${method} ${path}`, headers, body);
        if (response.ok) return response;
        throw Object.assign(new Error((await response.json()).error), { status: response.status });
      }),
    ),
};

const record = (key, fields = {}) => ({
  key: latin1Bytes(key),
  value: latin1Bytes(`\xfe${key}`),
  ...fields,
});
const under = (prefix) => ({ key: latin1Bytes(prefix), isPrefix: true });
const namesOf = (records) => records.map((each) => each && latin1Text(each.key));
const numbered = (prefix, count) => Array.from({ length: count }, (_, i) => `${prefix}${1000 + i}`);

describe.each(Object.keys(STORES))("the %s store", (kind) => {
  async function open() {
    const opened = await STORES[kind]();
    const { store, done } = opened;
    const commit = (parts) => done(store.commit({ guards: [], puts: [], deletes: [], ...parts }));
    const page = (request) => done(store.readPage({ revision: 0, limit: 1, ...request }));
    const failureOf = (promise) =>
      promise.then(
        () => "none",
        (error) => store.failureOf(error),
      );
    return { ...opened, commit, page, failureOf };
  }

  test("pages keys with any bytes in order, at one revision", async () => {
    const { store, done, commit, page } = await open();
    const names = numbered("\xff&+/../", 40);
    const revision = await commit({ puts: ["a", ...names].map((name) => record(name)) });
    await commit({ deletes: [latin1Bytes(names[20])] });
    const selection = under("\xff&+/");
    expect(await page({ ...selection, revision })).toMatchObject({
      revision,
      count: 40,
      hasMore: true,
    });
    const pages = await done(Array.fromAsync(scan(store, selection, { revision })));
    expect(namesOf(pages.flatMap(({ records }) => records))).toEqual(names);
    const last = await page({ ...selection, after: latin1Bytes(names[38]) });
    expect(last).toMatchObject({ records: [{ ...record(names[39]), revision }], hasMore: false });
    expect(await page({ ...selection, isPrefix: false })).toMatchObject({
      records: [],
      revision: revision + 1,
      hasMore: false,
    });
    expect((await page(under(""))).count).toBe(40);
  });

  test("commits only if every guard holds, and reads the latest keys", async () => {
    const { store, done, commit } = await open();
    const [a, b] = ["a", "b"].map(latin1Bytes);
    const revision = await commit({ guards: [{ key: a, revision: 0 }], puts: [record("a")] });
    const move = { puts: [record("b")], deletes: [a] };
    expect(await commit({ ...move, guards: [{ key: a, revision: 0 }] })).toBeNull();
    expect(namesOf(await done(store.readKeys([b, a])))).toEqual([undefined, "a"]);
    expect(await commit({ ...move, guards: [{ key: a, revision }] })).toBe(revision + 1);
    expect(namesOf(await done(store.readKeys([b, a])))).toEqual(["b", undefined]);
  });

  test("knows leases", async () => {
    const { store, done, commit, grant } = await open();
    await grant("2a");
    await commit({ puts: [record("a", { lease: "2a" })] });
    expect(await done(store.readKeys([latin1Bytes("a")]))).toMatchObject([{ lease: "2a" }]);
    expect(await done(store.leaseState("2a"))).toMatchObject({
      kind: "renewed",
      grantedSeconds: 3600,
    });
    expect(await done(store.leaseState("2b"))).toMatchObject({ kind: "ended", grantedSeconds: 0 });
  });

  test.each([16, 17, 100])(
    "finds a deadline on the last of %d keys, and exports it",
    async (count) => {
      const { store, done, commit } = await open();
      const names = numbered("p/", count);
      const plain = await commit({ puts: names.map((name) => record(name)) });
      const expiry = { deadlineMs: Math.ceil(store.wallMs()) + 3_600_000, ttlMs: 3_600_000 };
      const revision = await commit({ puts: [record(names.at(-1), { lease: "2a", expiry })] });
      expect(await done(store.hasDeadlines(under("p/"), plain))).toBe(false);
      expect(await done(store.hasDeadlines(under("p/"), revision))).toBe(true);
      expect(await done(store.hasDeadlines(under("q/"), revision))).toBe(false);
      const parts = await done(Array.fromAsync(exportKeys(store, under("p/"))));
      expect(parts.at(-1).count).toBe(count);
      expect(parts.map(({ text }) => text).join("")).toContain(
        new Date(expiry.deadlineMs).toISOString(),
      );
    },
  );

  test("classifies its errors", async () => {
    const { commit, page, compact, failureOf } = await open();
    const puts = numbered("p/", 129).map((name) => record(name));
    expect(await failureOf(commit({ puts }))).toBe("tooManyOperations");
    const revision = await commit({ puts: puts.slice(1) });
    expect(await failureOf(commit({ puts: [record("a", { lease: "2b" })] }))).toBe("leaseNotFound");
    const value = new Uint8Array(2 << 20);
    expect(await failureOf(commit({ puts: [record("a", { value })] }))).toBe("tooLarge");
    await compact(await commit({ puts: [record("a")] }));
    expect(await failureOf(page({ ...under("p/"), revision }))).toBe("compacted");
  });
});
