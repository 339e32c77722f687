// Keys that share a lease in the source of a transfer, on a whole member in simulated time.
import { expect, spyOn, test } from "bun:test";
import { utf8, utf8Text } from "../../base/bytes.ts";
import { MemberWorld } from "../../server/testing/member-world.ts";
import {
  applyTransfer,
  exportKeys,
  httpStore,
  planTransfer,
  readKeyAt,
  scan,
  undelete,
} from "../../transfer/index.ts";
import { setup } from "./testing/rest-setup.ts";

const prefix = (text) => ({ key: utf8(text), isPrefix: true });
const GROUPS = [["1", "2", "7"], ["3", "6"], ["4"], ["5"]];

/** Runs `work` on a member whose keys below a/ share their leases as GROUPS says. A batch has three keys. */
function withGroups(work) {
  const world = new MemberWorld().start();
  const { send } = setup(world, 100_000);
  const fetch = async (path, { method = "GET", headers, body } = {}) => {
    const response = await send(`${method} ${path}`, headers, body);
    if (response.ok) return response;
    throw Object.assign(new Error((await response.json()).error), { status: response.status });
  };
  const store = { ...httpStore(fetch), wallMs: () => world.clock.wallMs(), operationsMax: 3 };
  const call = async (method, path, body) => (await fetch(path, { method, body })).text();
  const read = (key, revision = 0) => readKeyAt(store, utf8(key), revision);
  const records = async (text, revision = 0) =>
    (await Array.fromAsync(scan(store, prefix(text), { revision }))).flatMap((p) => p.records);
  const member = {
    store,
    call,
    read,
    async groups(text) {
      const byLease = Map.groupBy(await records(text), ({ lease }) => lease);
      return [...byLease.values()].map((group) => group.map(({ key }) => utf8Text(key).slice(2)));
    },
    transfer: async (transfer, options) =>
      applyTransfer(store, await planTransfer(store, transfer), options),
    async file() {
      const parts = await Array.fromAsync(exportKeys(store, prefix("a/")));
      return { open: () => parts.map(({ text }) => utf8(text)) };
    },
    /** Writes back the keys that have changed since the revision. */
    async undelete(text, revision) {
      const writes = [];
      for (const record of await records(text, revision)) {
        const expected = (await read(utf8Text(record.key)))?.revision ?? 0;
        if (expected !== record.revision) writes.push({ ...record, expected });
      }
      return undelete(store, writes, { readPast: (key) => readKeyAt(store, key, revision) });
    },
  };
  const run = async () => {
    for (const [first, ...others] of GROUPS) {
      await call("PUT", `/kv/a/${first}?ttl=1h`, "v");
      const { lease } = await read(`a/${first}`);
      for (const name of others) await call("PUT", `/kv/a/${name}?lease=${lease}`, "v");
    }
    await work(member, (await read("a/5")).revision);
  };
  return world.complete(run());
}

const TRANSFERS = {
  copy: async () => ({ kind: "copy", from: prefix("a/"), to: utf8("b/") }),
  import: async (member) => ({ kind: "import", file: await member.file(), to: utf8("b/") }),
};

test.each(Object.keys(TRANSFERS))("keys share a new lease after a %s", (kind) =>
  withGroups(async (member) => {
    const transfer = await TRANSFERS[kind](member);
    await member.transfer(transfer);
    await member.transfer({ ...transfer, to: utf8("c/") });
    expect([await member.groups("b/"), await member.groups("c/")]).toEqual([GROUPS, GROUPS]);
    expect(await member.groups("")).toHaveLength(3 * GROUPS.length);
    expect((await member.read("b/7")).expiry).toEqual((await member.read("a/7")).expiry);
    expect((await member.transfer(transfer)).counts.identical).toBe(7);
    await member.call("PUT", "/kv/b/1", "other");
    await member.transfer({ ...transfer, overwrite: true });
    expect(await member.groups("b/")).toEqual(GROUPS);
  }),
);

test.each(Object.keys(TRANSFERS))("an interrupted %s continues with renewed leases", (kind) =>
  withGroups(async (member) => {
    const transfer = await TRANSFERS[kind](member);
    const { store } = member;
    const { commit } = store;
    store.commit = (transaction) => {
      store.commit = () => Promise.reject(new Error("interrupted"));
      return commit(transaction);
    };
    expect(await member.transfer(transfer).catch(String)).toContain("interrupted");
    expect(await member.groups("b/")).toEqual([["1"], ["3"]]);
    store.commit = commit;
    await member.call("POST", "/refresh/b/1");
    await member.transfer(transfer);
    expect(await member.groups("b/")).toEqual(GROUPS);
  }),
);

test("a key of the destination lends its lease only if it is a copy", () =>
  withGroups(async (member) => {
    await member.call("PUT", "/kv/b/1?ttl=1h", "other");
    await member.call("PUT", "/kv/b/6?ttl=2h", "v");
    await member.transfer(await TRANSFERS.copy());
    expect(await member.groups("b/")).toEqual([["1"], ["2", "7"], ["3"], ["4"], ["5"], ["6"]]);
  }));

test("a copy that another client replaces meanwhile does not lend its lease", () =>
  withGroups(async (member) => {
    const { store } = member;
    const { commit } = store;
    store.commit = async (transaction) => {
      store.commit = commit;
      const revision = await commit(transaction);
      await member.call("PUT", "/kv/b/1?ttl=2h", "other");
      return revision;
    };
    await member.transfer(await TRANSFERS.copy());
    expect(await member.groups("b/")).toEqual([["1"], ["2", "7"], ...GROUPS.slice(1)]);
  }));

test("an import joins a key that has kept its lease through an update", () =>
  withGroups(async (member) => {
    const file = await member.file();
    await member.call("DELETE", "/kv/a/3");
    await member.call("PUT", "/kv/a/6?keep-ttl", "other");
    await member.transfer({ kind: "import", file });
    expect(await member.groups("a/")).toEqual(GROUPS);
  }));

test("keys whose lease was renewed during their export get its later deadline", () =>
  withGroups(async (member) => {
    const deadlineMs = member.store.wallMs() + 60_000;
    const lines = [0, 5000].map((laterMs, i) => {
      const expiresAt = new Date(deadlineMs + laterMs).toISOString();
      return utf8(`${JSON.stringify({ key: `b/${i}`, value: "", lease: "7", expiresAt })}\n`);
    });
    await member.transfer({ kind: "import", file: { open: () => lines, allowsBareLines: true } });
    expect(await member.groups("b/")).toEqual([["0", "1"]]);
    expect((await member.read("b/0")).expiry.deadlineMs).toBe(deadlineMs + 5000);
  }));

test.each([
  ["all keys were deleted", "a/", [1, 2, 3, 4, 5, 6, 7].map((name) => `DELETE /kv/a/${name}`)],
  ["a sibling outside the prefix was renewed", "a/3", ["DELETE /kv/a/3", "POST /refresh/a/6"]],
  ["the remaining sibling was updated", "a/", ["DELETE /kv/a/3", "PUT /kv/a/6?keep-ttl"]],
  ["each key has got its own TTL", "a/", ["PUT /kv/a/3?ttl=1m", "PUT /kv/a/6?ttl=2m"]],
])("keys share their lease after an undelete if %s", (_, text, requests) =>
  withGroups(async (member, revision) => {
    for (const request of requests) await member.call(...request.split(" "));
    await member.undelete(text, revision);
    expect(await member.groups("a/")).toEqual(GROUPS);
  }),
);

test("undeleted keys do not take the lease of their moved copies", () =>
  withGroups(async (member, revision) => {
    await member.transfer({ kind: "move", from: prefix("a/"), to: utf8("b/") });
    await member.undelete("a/", revision);
    expect([await member.groups("a/"), await member.groups("b/")]).toEqual([GROUPS, GROUPS]);
    expect(await member.groups("")).toHaveLength(2 * GROUPS.length);
  }));

test("a key that is alone on its lease gets its earlier deadline again", () =>
  withGroups(async (member, revision) => {
    const { expiry } = await member.read("a/4");
    await member.call("PUT", "/kv/a/4?ttl=9h", "other");
    await member.undelete("a/", revision);
    expect((await member.read("a/4")).expiry).toEqual(expiry);
  }));

test("an undelete does not list the keys of a remaining lease for each of its keys", () =>
  withGroups(async (member) => {
    const { lease } = await member.read("a/1");
    for (let i = 0; i < 40; i++) await member.call("PUT", `/kv/c/${i}?lease=${lease}`, "v");
    const { revision } = await member.read("c/39");
    for (let i = 0; i < 40; i++) await member.call("DELETE", `/kv/c/${i}`);
    const keysOfLease = spyOn(member.store, "keysOfLease");
    expect((await member.undelete("c/", revision)).written).toBe(40);
    expect((await member.read("c/9")).lease).toBe(lease);
    expect(keysOfLease.mock.calls.length).toBeLessThan(40);
  }));
