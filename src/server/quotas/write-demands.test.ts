import { expect, test } from "bun:test";
import type { TxnRequest } from "../../api/index.ts";
import { budget, runSteps } from "../../base/budget.ts";
import { latin1Bytes, utf8 } from "../../base/bytes.ts";
import { openTestDatabase } from "../../database/testing/open-test-database.ts";
import { longestStep, runPaced } from "../../io/testing/with-budget.ts";
import { many, nested, put, remove, txnOf } from "../../state/machine/testing/operations.ts";
import { openTestStore, putKey } from "../testing/stand-ins.ts";
import { TakenRoom } from "./taken-room.ts";
import { demandsOfTxn } from "./write-demands.ts";

test("the keys that are counted for a transaction do not grow with its ranges times the quotas", () => {
  const store = openTestStore(openTestDatabase());
  const stem = "p".repeat(50);
  const keyOf = (i: number) => `${stem}${String(i).padStart(4, "0")}`;
  for (let i = 0; i < 2000; i++) putKey(store, keyOf(i));
  store.totals().setPrefixes(Array.from(stem, (_, i) => utf8(stem.slice(0, i + 1))));
  longestStep(() => store.countStep());
  const deletes = Array.from({ length: 10 }, (_, i) => ({
    request_delete_range: { key: utf8(keyOf(i * 200)), range_end: utf8(keyOf(i * 200 + 199)) },
  }));
  const write = { request_put: { key: utf8(`${stem}x`), value: utf8("v") } };
  const request = { success: [write, ...deletes], failure: [write, ...deletes] } as TxnRequest;
  const before = budget.total;
  const demands = runSteps(demandsOfTxn({ store, taken: new TakenRoom(), makers: [] }, request));
  expect(budget.total - before).toBeLessThan(5000);
  expect(demands.get(store.totals().get(utf8(stem))!)!.bytes).toBeLessThan(0);
});

const sized = (key, bytes) => put(key, { value: new Uint8Array(bytes - key.length) });

/** Returns a function that measures transactions against a store in which each key and its value take ten bytes. */
function measurer(prefixes, names) {
  const store = openTestStore(openTestDatabase());
  const transaction = store.beginTransaction();
  for (const name of names)
    transaction.put(latin1Bytes(name), new Uint8Array(10 - name.length), 0n);
  transaction.end();
  store.totals().setPrefixes(prefixes.map(latin1Bytes));
  longestStep(() => store.countStep());
  return (success, failure = [], taken = new TakenRoom()) => {
    const room = { store, taken, makers: [] };
    const slackUnits = success.some((each) => each.request_delete_range) ? Infinity : 1;
    const { result } = runPaced(demandsOfTxn(room, txnOf(success, failure)), slackUnits);
    taken.take(room.makers);
    return store
      .totals()
      .list()
      .map((total) => result.get(total) ?? { bytes: 0, puts: 0 });
  };
}

test("any two deletes make the room of exactly the keys that they cover", () => {
  const [prefixes, names] = [
    ["0", "b", "bb", "\xff"],
    ["a", "b", "ba", "bb", "bb1", "bc", "c", "\xff", "\xff1"],
  ];
  const measure = measurer(prefixes, names);
  const ranges = names.flatMap((key) => ["", "\0", ...names].map((end) => [key, end]));
  const covers = ([key, end], name) =>
    end === "" ? name === key : name >= key && (end === "\0" || name < end);
  for (const [at, first] of ranges.entries()) {
    for (const deleted of [[first], [first, ranges[(at * 7) % ranges.length]]]) {
      const branch = [sized("0", 1), ...deleted.map((each) => remove(...each))];
      const gone = names.filter((name) => deleted.some((each) => covers(each, name)));
      const expected = prefixes.map(
        (prefix) =>
          Number(prefix === "0") - 10 * gone.filter((name) => name.startsWith(prefix)).length,
      );
      expect(measure(branch, branch).map(({ bytes }) => bytes + 0)).toEqual(expected);
    }
  }
});

test.each([
  ["a value that stays", [put("k1", { ignore_value: true })], [], 0, 1],
  ["the maximum of each measure", [sized("k3", 50)], [sized("k4", 5), sized("k5", 5)], 50, 2],
  ["nested puts", [nested([sized("k3", 5)]), nested([], [sized("k4", 7)])], [], 12, 2],
  ["a smaller value", [sized("k1", 4), sized("k3", 20), sized("z", 99)], [], 14, 2],
  ["deletes alone", [remove("k1"), nested([put("z")])], [remove("k1")], 0, 0],
  ["a key that is deleted and put again", [remove("k1", "\0"), sized("k1", 50)], [], 30, 1],
  [
    "the same in a nested transaction",
    [remove("k", "\0"), remove("z", "\0"), nested([sized("k2", 50)])],
    [],
    30,
    1,
  ],
  ["a key before an open delete", [remove("a"), remove("k2", "\0"), sized("k1", 50)], [], 30, 1],
])("the demand of %s", (_, success, failure, bytes, puts) => {
  expect(measurer(["k"], ["k1", "k2"])(success, failure)).toEqual([{ bytes, puts }]);
});

test.each([
  [9, 20],
  [10, 10],
])("after a pending put of %i bytes, replacing its key needs %i", (size, bytes) => {
  const [measure, taken] = [measurer(["k"], ["k1"]), new TakenRoom()];
  measure([sized("k1", size)], [], taken);
  expect(measure([remove("k1"), sized("k2", 20)], [], taken)[0].bytes).toBe(bytes);
});

test("the room that very many keys make is counted only in part", () => {
  const names = many(1200, (i) => `k${1000 + i}`);
  const measure = measurer(["k"], names);
  const roomOf = (branch) => 20_000 - measure([...branch, sized("kz", 20_000)])[0].bytes;
  expect(roomOf([remove("k", "l")])).toBe(12_000);
  expect(roomOf([remove("k0", "l")])).toBe(10_000);
  expect(roomOf([remove("k", "ky")])).toBe(10_000);
  expect(roomOf(names.map((name) => sized(name, 9)))).toBe(1024);
  expect(roomOf(names.map((name) => remove(name)))).toBe(12_000);
  expect(roomOf(names.map((name) => remove(name, `${name}z`)))).toBe(4850);
  expect(roomOf(names.map((name) => put(`z${name}`)))).toBe(0);
});

test("each operation costs a unit when it is searched, and another when it is measured", () => {
  const measure = measurer(["k"], []);
  const before = budget.total;
  measure([...many(499, () => put("z")), put("k")]);
  expect(budget.total - before).toBeCloseTo(1000);
});
