import { expect, test } from "bun:test";
import { utf8 } from "../base/bytes.ts";
import { openTestDatabase } from "../database/testing/open-test-database.ts";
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
