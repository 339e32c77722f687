import { expect, test } from "bun:test";
import { runSteps, STEP_UNITS } from "../base/budget.ts";
import { utf8, utf8Text } from "../base/bytes.ts";
import { openTestDatabase } from "../database/testing/open-test-database.ts";
import { longestStep, runPaced, stepsOf, withBudget } from "../io/testing/with-budget.ts";
import { Store } from "./store.ts";
import { newTestStore, numbered } from "./testing/test-store.ts";

test("a search ends if the store was replaced by a smaller one", () => {
  const store = Store.open({ database: openTestDatabase(), onChanges: () => {} });
  const transaction = store.beginTransaction();
  transaction.put(utf8("a"), utf8("b"), 0n);
  transaction.end();
  const search = (firstId: number) =>
    store.survey().find(utf8("a"), store.revision(), null, firstId);
  expect(search(1)).toEqual({ keys: [utf8("a")], nextId: 0 });
  expect(search(10_000)).toEqual({ keys: [], nextId: 0 });
});

test("a search pauses after few keys if they are long", () => {
  const store = Store.open({ database: openTestDatabase(), onChanges: () => {} });
  const transaction = store.beginTransaction();
  for (let i = 0; i < 40; i++) transaction.put(utf8(`${i}`.padEnd(30_000)), utf8(""), 0n);
  transaction.end();
  let id = 1;
  const found: number[] = [];
  const longest = longestStep(() => {
    const { keys, nextId } = store.survey().find(utf8(" "), store.revision(), null, id);
    found.push(keys.length);
    id = nextId;
    return id === 0;
  });
  expect(longest).toBeLessThan(2 * STEP_UNITS);
  expect([Math.max(...found), found.reduce((a, b) => a + b)]).toEqual([4, 40]);
});

const RANGE = [utf8("k"), utf8("l")];

test.each([
  [4, null, "xa xc xd"],
  [5, null, "xa xd xe"],
  [5, "xd", "xa"],
])("a search at revision %i before %p finds %s, with any budget", (revision, before, expected) => {
  const { store, put, remove, change, compact } = newTestStore();
  put(["xa", "xb", "xc", "xd", "y", "xe"]);
  remove("xb");
  remove("xe");
  change("xc", (transaction, key) => {
    transaction.deleteKey(key);
    transaction.put(utf8("xe"), key, 0n);
  });
  compact(3);
  for (const [units, stepCount] of [
    [0, 6],
    [5, 1],
  ]) {
    const steps = [];
    do
      steps.push(
        withBudget(units, () =>
          store.survey().find(utf8("x"), revision, before && utf8(before), steps.at(-1)?.nextId),
        ),
      );
    while (steps.at(-1).nextId !== 0);
    expect([
      steps.flatMap(({ keys }) => keys.map((key) => utf8Text(key))).join(" "),
      steps.length,
    ]).toEqual([expected, stepCount]);
  }
});

test.each([
  [0, 5, 10],
  [100, 100, 10],
  [110, 121, 20],
  [110, 122, 10],
  [300, 400, 10],
])(
  "%i keys of 10 bytes that became %i keys of 20 bytes are estimated at %i each",
  (count, latestCount, bytes) => {
    const { store, put } = newTestStore();
    put(["a", ...numbered(count)], 5);
    put(numbered(latestCount), 15);
    const { result, units } = runPaced(store.survey().estimateBytes(...RANGE, 2, count), 20, 100);
    expect([result, store.survey().estimateCount(...RANGE)]).toEqual([count * bytes, latestCount]);
    expect(units).toBeLessThan(200);
  },
);

test("the latest size is sampled evenly, unless the total of exactly this prefix is known", () => {
  const { store, put, remove } = newTestStore();
  put(numbered(301), 5);
  put(numbered(150), 15);
  put("k1000", 1015);
  remove("k1300");
  const estimate = (end) => runPaced(store.survey().estimateBytes(utf8("k"), utf8(end), 5, 0));
  store.totals().setPrefixes([utf8("k")]);
  expect(estimate("l")).toEqual({ result: 4500, units: expect.closeTo(54) });
  longestStep(() => store.countStep());
  expect([estimate("l").result, estimate("m").result]).toEqual([5500, 4500]);
  expect(store.survey().bytesOfRange(utf8("k1200"), utf8("l"), 9)).toEqual({ bytes: 90, keys: 9 });
  expect(store.survey().bytesOfRange(utf8("k1298"), utf8("l"), 9)).toEqual({ bytes: 20, keys: 2 });
});

test("a revision that can no longer be read is neither estimated nor prepared", () => {
  const { store, put, replace } = newTestStore();
  for (let i = 0; i < 3; i++) put(numbered(3));
  const stale = store.survey();
  store.scheduleCompaction(3);
  replace();
  const estimates = [
    [store.survey(), 3],
    [store.survey(), 2],
    [stale, 3],
  ].map(([survey, revision]) => runSteps(survey.estimateBytes(...RANGE, revision, 3)));
  expect(estimates).toEqual([18, undefined, undefined]);
  expect(
    [3, 2].map((revision) => withBudget(0, store.survey().prepareCounts(...RANGE, revision))),
  ).toEqual([true, false]);
});

test("a past size is estimated from the first hundred keys, and a search is charged by its work", () => {
  const { store, put } = newTestStore();
  put(numbered(150), 95);
  put(numbered(99, 1), 5);
  put(numbered(42, 150));
  expect(runSteps(store.survey().estimateBytes(...RANGE, 3, 150))).toBe(1635);
  const { units } = runPaced(stepsOf(() => store.survey().find(utf8("k100"), 3).nextId === 0));
  expect(units).toBeCloseTo(10 + 192 * (1 / 16 + 5 / 256));
});
