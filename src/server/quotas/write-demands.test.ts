import { expect, test } from "bun:test";
import type { TxnRequest } from "../../api/index.ts";
import { budget, runSteps } from "../../base/budget.ts";
import { utf8 } from "../../base/bytes.ts";
import { openTestDatabase } from "../../database/testing/open-test-database.ts";
import { longestStep } from "../../io/testing/with-budget.ts";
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
  const put = { request_put: { key: utf8(`${stem}x`), value: utf8("v") } };
  const request = { success: [put, ...deletes], failure: [put, ...deletes] } as TxnRequest;
  const before = budget.total;
  const demands = runSteps(demandsOfTxn({ store, taken: new TakenRoom(), makers: [] }, request));
  expect(budget.total - before).toBeLessThan(5000);
  expect(demands.get(store.totals().get(utf8(stem))!)!.bytes).toBeLessThan(0);
});

test("a range makes no room while too many keys are taken to compare it with", () => {
  const taken = new TakenRoom();
  const single = (begin: string) => ({ begin, end: `${begin}\0` });
  const keys = Array.from({ length: 2000 }, (_, i) => single(`a${i}`));
  taken.take(keys);
  expect(taken.meets(single("b"))).toBe(false);
  expect(taken.meets({ begin: "b", end: "c" })).toBe(true);
  taken.giveBack(keys.slice(10));
  expect(taken.meets({ begin: "b", end: "c" })).toBe(false);
});
