import { expect, mock, test } from "bun:test";
import { decodeKeyValue } from "../api/index.ts";
import { utf8 } from "../base/bytes.ts";
import { runPaced } from "../io/testing/with-budget.ts";
import { encodeRecord } from "./record.ts";
import { ALL_KEYS, newTestStore, numbered } from "./testing/test-store.ts";

const A = utf8("a");

test.each([1, 16_316, 16_317, 16_318, 16_390])(
  "changes of a key of %i bytes are the same in events and in history",
  (length) => {
    const [told, stored, name] = [[], [], "k".repeat(length)];
    const { store, put, remove } = newTestStore({
      onChanges: ({ events }) => told.push(...events),
    });
    for (const valueBytes of [1, 16_000]) put(name, valueBytes, -1n);
    expect([remove(name), remove([name, "unknown"])]).toEqual([4, 4]);
    store.readChanges(0, 0, (event) => stored.push(event) > 0);
    expect(told).toEqual(stored);
    expect(
      told.map(({ type, created, key, kv }) => [
        type,
        created,
        key.length,
        decodeKeyValue(kv).value.length,
      ]),
    ).toEqual([
      [0, true, length, 1],
      [0, false, length, 16_000],
      [1, false, length, 0],
    ]);
  },
);

test.each([
  [1000, 0, true],
  [1001, 0, false],
  [4, 2 ** 20 - 17, true],
  [4, 2 ** 20 - 16, false],
])(
  "%i changes with %i bytes each are kept as events (%p), or else as a span",
  (count, valueBytes, areKept) => {
    const onChanges = mock();
    const [lowest, middle, ...rest] = numbered(count);
    newTestStore({ onChanges }).put([rest[0], lowest, middle, ...rest.slice(1)], valueBytes);
    const [[{ events, span }]] = onChanges.mock.calls;
    expect([events.length, span]).toEqual(
      areKept ? [count, undefined] : [0, { lowest: utf8(lowest), highest: utf8(rest.at(-1)) }],
    );
  },
);

test("a delete runs in steps, reports the leased keys, and stays invisible until its end", () => {
  const { store, put } = newTestStore();
  put(numbered(256));
  put("k1200", 1, 7n);
  const [transaction, onLeased] = [store.beginTransaction(), mock()];
  expect(runPaced(transaction.deleteSteps(...ALL_KEYS, onLeased), 40, 20).result).toBe(256);
  expect(onLeased.mock.calls).toEqual([[utf8("k1200")]]);
  const seen = () => [
    store.count(...ALL_KEYS, 0),
    store.recordAt(utf8("k1000"), store.revision()) !== undefined,
  ];
  expect([seen(), transaction.deleteKey(A)]).toEqual([[256, true], false]);
  transaction.end();
  expect(seen()).toEqual([0, false]);
});

test("misuse of a transaction is caught", () => {
  const { database, store } = newTestStore();
  const transaction = store.beginTransaction();
  const expectRefused = (key) => {
    for (const method of ["put", "deleteKey", "deleteRange"])
      expect(() => transaction[method](key, A, 0n)).toThrow("in an open transaction");
  };
  expectRefused(utf8(""));
  transaction.put(A, A, 0n);
  expect(() => store.beginTransaction()).toThrow("one transaction at a time");
  expect(() => store.keyRevisions(A)).toThrow("only whole revisions");
  expect(() => newTestStore({ database, earlier: store })).toThrow("no transaction is open");
  expect(() => store.count(A, A, 2)).toThrow("readable revision");
  transaction.end();
  expectRefused(A);
  expect(() => transaction.end()).toThrow("ends once");
});

test("no events are made if nobody wants them", () => {
  const onChanges = mock();
  newTestStore({ onChanges, wantsEvents: () => false }).put("a");
  expect(onChanges.mock.calls).toEqual([[{ revision: 2, events: [] }]]);
});

test.each([127, 128, 129, 257])(
  "a delete of %i keys counts and reports each once, and spares their neighbors",
  (count) => {
    const { store, put } = newTestStore();
    put(["a", "j", ...numbered(count), "l"], 1, 7n);
    const [transaction, leased] = [store.beginTransaction(), []];
    expect(transaction.deleteKey(A)).toBe(true);
    const { result } = runPaced(
      transaction.deleteSteps(utf8("k"), utf8("l"), (key) => leased.push(key)),
      40,
    );
    expect([result, leased, store.keyCount()]).toEqual([
      count,
      numbered(count).map((name) => utf8(name)),
      2,
    ]);
  },
);

test.each([3, 20_000])("a value of %i bytes is taken from the middle of its request", (length) => {
  const { store } = newTestStore();
  const [transaction, bytes] = [
    store.beginTransaction(),
    new Uint8Array(length + 9).fill(7, 4, -5),
  ];
  transaction.putPart(A, bytes, 4, 4 + length, 0n);
  expect(store.bytesOf(A)).toBe(1 + length);
  expect(transaction.getRecord(A)).toEqual(encodeRecord(A, 2, 2, 1, bytes.slice(4, -5), 0n));
});
