import { expect, test } from "bun:test";
import { STEP_UNITS } from "../base/budget.ts";
import { utf8 } from "../base/bytes.ts";
import { openTestDatabase } from "../database/testing/open-test-database.ts";
import { longestStep } from "../io/testing/with-budget.ts";
import { Store } from "./store.ts";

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
