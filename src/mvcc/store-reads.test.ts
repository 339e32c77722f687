import { expect, spyOn, test } from "bun:test";
import { decodeKeyValue } from "../api/index.ts";
import { budget } from "../base/budget.ts";
import { utf8 } from "../base/bytes.ts";
import { ALL_KEYS, newTestStore, numbered } from "./testing/test-store.ts";

const A = utf8("a");

/** The key is put at 2, 3, 6 and 8, and deleted at 5. */
function start() {
  const fixture = newTestStore();
  for (const step of "aab-aba") step === "-" ? fixture.remove("a") : fixture.put(step);
  return fixture;
}

test.each([
  [0, 99, [8, 6, -5, 3, 2]],
  [0, 5, [-5, 3, 2]],
  [3, 7, [6, -5, 3]],
  [4, 7, [6, -5, 3]],
  [5, 8, [8, 6]],
])(
  "after a compaction at %i, the changes from %i back are %j, before and after the sweep",
  (compacted, from, expected) => {
    const { store, compact } = start();
    const history = (key, countMax = 9) => {
      const seen = [];
      store.visitHistory(key, from, (revision, isDeletion, kv) => {
        expect(decodeKeyValue(kv).mod_revision).toBe(revision);
        return seen.push(isDeletion ? -revision : revision) < countMax;
      });
      return seen;
    };
    store.scheduleCompaction(compacted);
    expect([history(A), history(A, 1), history(utf8("none"))]).toEqual([
      expected,
      expected.slice(0, 1),
      [],
    ]);
    compact(compacted);
    store.beginTransaction().put(A, A, 0n);
    expect(history(A)).toEqual(expected);
  },
);

test("a record can be read from the compaction on, or from that of a pin", () => {
  const { store, remove } = start();
  const pin = store.pinHistory();
  store.scheduleCompaction(4);
  const read = (each) =>
    Array.from({ length: 10 }, (_, revision) => store.recordAt(A, revision, each))
      .map((record) => (record ? decodeKeyValue(record).mod_revision : "-"))
      .join("");
  expect([read(), read(pin)]).toEqual(["----3-668-", "--233-668-"]);
  expect([undefined, pin].map((each) => store.readChanges(3, 0, () => true, each))).toEqual([
    "compacted",
    "end",
  ]);
  expect(store.bytesOf(A)).toBe(2);
  remove("a");
  for (const key of [A, utf8("none")])
    expect([store.bytesOf(key), store.keyRevisions(key), store.getRecord(key)]).toEqual([
      0,
      undefined,
      undefined,
    ]);
});

test.each([
  [4084, 1],
  [4085, 2],
])("two reads of a value of %i bytes take %i lookups", (valueBytes, count) => {
  const { database, store, put } = newTestStore();
  put("a", valueBytes);
  database.commitNow();
  const lookups = spyOn(database, "getRevision");
  const [first, second] = [store.getRecord(A), store.recordAt(A, 2)];
  expect([second, lookups.mock.calls.length]).toEqual([first, count]);
  // A cached record does not keep its larger page alive.
  if (count === 1) expect(second.buffer.byteLength).toBe(4096);
});

test("a transaction reads each of its own versions of a key", () => {
  const transaction = newTestStore().store.beginTransaction();
  for (const version of [1, 2]) {
    transaction.put(A, A, 0n);
    expect(decodeKeyValue(transaction.getRecord(A)).version).toBe(version);
  }
});

test("records stay cached until a compaction removes rows, and within a limit that survives a snapshot", () => {
  const { database, store, put, compact, replace } = newTestStore();
  put(numbered(40));
  const lookups = spyOn(database, "getRevision");
  const countLookups = () => {
    lookups.mockClear();
    for (const name of numbered(2)) store.getRecord(utf8(name));
    store.range(...ALL_KEYS, { revision: 0, limit: 0 });
    return lookups.mock.calls.length;
  };
  expect(countLookups()).toBe(42);
  compact();
  expect(countLookups()).toBe(0);
  compact(put("k1005"));
  expect(countLookups()).toBe(42);
  store.limitRecordCache(0);
  replace();
  expect([countLookups(), countLookups()]).toEqual([42, 40]);
  lookups.mockReturnValue(undefined);
  expect(countLookups).toThrow("revision 2.0 is missing");
});

test("writing and reading a record are charged by its size", () => {
  const { store, put } = newTestStore();
  for (const work of [
    () => put("a", 10_240),
    () => store.getRecord(A),
    () => store.readChanges(2, 0, () => true),
  ]) {
    const before = budget.total;
    work();
    expect(budget.total - before).toBeWithin(11, 13);
  }
});
