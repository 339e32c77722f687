import { expect, test } from "bun:test";
import { latin1Bytes, latin1Text } from "../base/bytes.ts";
import { scan } from "./reads.ts";
import { MemoryStore } from "./testing/memory-store.ts";
import { undelete } from "./undelete.ts";

async function* deletedKeys(names, leases = {}) {
  for (const name of names) {
    yield { key: latin1Bytes(name), value: latin1Bytes("old"), lease: leases[name], expected: 0 };
  }
}

test("keys that were recreated or whose lease has ended are skipped and reported", async () => {
  const store = new MemoryStore().put({ b: "new" });
  const outcomes = {};
  const result = await undelete(store, deletedKeys(["a", "b", "c", "d"], { c: "7" }), {
    onKey: (key, outcome, count) => (outcomes[latin1Text(key)] = `${outcome} ${count}`),
  });
  expect(store.dump()).toEqual({ a: "old", b: "new", d: "old" });
  expect(outcomes).toEqual({ a: "written 1", b: "conflicts 1", c: "expired 1", d: "written 2" });
  expect(result).toMatchObject({ written: 2, conflicts: 1, expired: 1, transactions: 1 });
  expect(result.revision).toBe(store.revision);
});

test("an aborted undelete stops after the current transaction and reports its progress", async () => {
  const store = new MemoryStore();
  const names = Array.from({ length: 300 }, (_, i) => `key${i}`);
  const stop = new AbortController();
  const written = [];
  const run = undelete(store, deletedKeys(names), {
    signal: stop.signal,
    onProgress(progress) {
      written.push(progress.written);
      stop.abort(new Error("stopped"));
    },
  });
  await expect(run).rejects.toThrow("stopped");
  expect(written).toEqual([128, 128]);
  expect(Object.keys(store.dump())).toHaveLength(128);
});

test("a value that is too large for a transaction is reported after the other keys are written", async () => {
  const store = new MemoryStore();
  store.bytesMax = 100;
  async function* writes() {
    for await (const write of deletedKeys(["a", "large", "z"])) {
      yield latin1Text(write.key) === "large" ? { ...write, value: new Uint8Array(101) } : write;
    }
  }
  await expect(undelete(store, writes(), {})).rejects.toThrow(/^1 key was not written.*"large"/);
  expect(store.dump()).toEqual({ a: "old", z: "old" });
});

test.each([false, true])("a deletion spares a newer write; lost response: %p", async (isLost) => {
  const store = new MemoryStore().put({ a: "created", b: "created" });
  const deletion = { value: new Uint8Array(0), expected: store.revision, isDeletion: true };
  store.put({ b: "newer" });
  store.around = (apply) => {
    const revision = apply();
    if (isLost && revision !== null) throw new Error("lost");
    return revision;
  };
  async function* writes() {
    for (const name of ["a", "b"]) yield { ...deletion, key: latin1Bytes(name) };
  }
  const result = await undelete(store, writes(), {});
  expect(store.dump()).toEqual({ b: "newer" });
  expect(result).toMatchObject({ written: 0, deleted: 1, conflicts: 1, transactions: 1 });
});

test("all keys are restored although the first transaction compacts their revision", async () => {
  const pairs = (value) =>
    Object.fromEntries(Array.from({ length: 400 }, (_, i) => [`k${i}`, value]));
  const store = new MemoryStore().put(pairs("old")).put(pairs("new"));
  store.around = (apply) => (store.compacted = apply());
  async function* writes() {
    const selection = { key: latin1Bytes("k"), isPrefix: true };
    for await (const { records } of scan(store, selection, { revision: 2 })) {
      for (const record of records) yield { ...record, expected: 3 };
    }
  }
  await undelete(store, writes(), {});
  expect(store.dump()).toEqual(pairs("old"));
});

test("a key whose earlier version expires before it is written can be deleted instead", async () => {
  const store = new MemoryStore().put({ a: "bad", b: "bad", c: "bad" });
  const [a, b, c] = await store.readKeys(["a", "b", "c"].map(latin1Bytes));
  store.put({ c: "concurrent" });
  const writes = [
    { ...a, expected: a.revision, lease: "7", expiry: { deadlineMs: 0, ttlMs: 1 } },
    { ...b, expected: b.revision, lease: "8" },
    { ...c, expected: c.revision, lease: "9" },
  ];
  const result = await undelete(store, writes, { deletesExpired: true });
  expect(result).toMatchObject({ written: 0, deleted: 2, conflicts: 1, expired: 0 });
  expect(store.dump()).toEqual({ c: "concurrent" });
});
