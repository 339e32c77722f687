// Loops pause only if the operations inside them charge the budget, and stay fast only if they avoid needless reads.
import { expect, spyOn, test } from "bun:test";
import { runSteps } from "../base/budget.ts";
import { utf8 } from "../base/bytes.ts";
import { runPaced, stepsOf, unitsOf, withBudget } from "../io/testing/with-budget.ts";
import { RecordList } from "./record-list.ts";
import { ALL_KEYS, newTestStore, numbered } from "./testing/test-store.ts";
import { putVersionDeadline } from "./version-deadlines.ts";

const KEY = utf8("a");
const EXPIRY = { deadlineMs: 9, ttlMs: 1 };

test.each([
  ["finding a long key", 3, (store) => store.view().find(new Uint8Array(2048))],
  ["counting", 1, (store) => runSteps(store.view().count(...ALL_KEYS))],
  ["estimating a count", 1, (store) => store.survey().estimateCount(...ALL_KEYS)],
  ["a put", 2, (store) => store.beginTransaction().put(KEY, KEY, 0n)],
  ["a delete", 2, (store) => store.beginTransaction().deleteKey(KEY)],
  ["recording an expiry", 1, (store) => store.beginTransaction().recordExpiry(KEY, EXPIRY)],
  ["the expiry of the latest version", 1, (store) => expiryIn(store.view(3))],
  ["the expiry of an earlier version", 2.25, (store) => expiryIn(store.view(2))],
])("%s costs %d units", (_, units, work) => {
  const { store, put } = newTestStore();
  for (let i = 0; i < 2; i++) put("a");
  expiryIn(store.view(2));
  expect(unitsOf(() => work(store))).toBeCloseTo(units, 1);
});

function expiryIn(view) {
  return view.find(KEY) && view.recordedExpiry();
}

test("a sweep removes recorded expiries in steps", () => {
  const { database, store, put } = newTestStore();
  for (let sub = 0; sub < 300; sub++) putVersionDeadline(database, 2, 1, sub, EXPIRY);
  store.scheduleCompaction(put("a"));
  database.commitNow();
  expect(
    runPaced(
      stepsOf(() => store.compactionStep()),
      100,
      200,
    ).units,
  ).toBeWithin(300, 500);
});

test("a hash is charged for each row, and is not a transfer that could be ended", () => {
  const { database, store, put } = newTestStore();
  const task = store.beginHash(put(numbered(50)));
  database.commitNow();
  withBudget(0, () => task.step());
  expect([database.openReadTransactions(), database.transfers.size]).toEqual([1, 0]);
  expect(
    runPaced(
      stepsOf(() => task.step()),
      2,
      10,
    ).units,
  ).toBeWithin(49, 52);
});

test("a short range reads only its own records, and one in each step without a budget", () => {
  const { database, store, put } = newTestStore();
  put(numbered(60));
  const [lookups, list] = [spyOn(database, "getRevision"), new RecordList()];
  const steps = store.view().readInto(list, utf8("k1050"), utf8("k1053"), false);
  for (const count of [1, 2, 3]) {
    withBudget(0, () => steps.next());
    expect([list.count, lookups.mock.calls.length]).toEqual([count, count]);
  }
});

test("keys that are read often do not displace each other's records", () => {
  const { database, store, put } = newTestStore();
  put(numbered(20));
  database.commitNow();
  const lookups = spyOn(database, "getRevision");
  const readAll = () => numbered(20).map((name) => store.getRecord(utf8(name)));
  const first = readAll();
  expect(readAll().every((record, at) => record === first[at])).toBe(true);
  // A record that is kept must not be in memory that the next read reuses.
  expect(lookups.mock.calls.map(([, , peeks]) => peeks)).toEqual(new Array(20).fill(false));
});

test("a compaction drops the prepared counts of its history", () => {
  const { store, put, replace } = newTestStore();
  for (let i = 0; i < 2; i++) put(numbered(40));
  replace();
  withBudget(100, store.survey().prepareCounts(...ALL_KEYS, 2));
  const countUnits = () => unitsOf(() => runSteps(store.view(2).count(...ALL_KEYS)));
  expect(countUnits()).toBeCloseTo(1);
  store.scheduleCompaction(3);
  expect(countUnits()).toBeGreaterThan(10);
});
