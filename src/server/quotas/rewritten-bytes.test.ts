import { expect, test } from "bun:test";
import { runPaced } from "../../io/testing/with-budget.ts";
import { many, put, remove, txnOf } from "../../state/machine/testing/operations.ts";
import { rewrittenByPut, rewrittenByTxn } from "./rewritten-bytes.ts";

const stateWith = (ownLease) => ({
  store: { bytesOf: () => 70 },
  leases: { ownLeaseOf: () => ownLease },
});

test("a put that keeps its value stores it again, unless it only moves the deadline of its own lease", () => {
  const refresh = { ignore_value: true, is_refresh: true, ttl_ms: 5 };
  const without = Object.keys(refresh).map((field) => ({ ...refresh, [field]: undefined }));
  expect([refresh, ...without].map((request) => rewrittenByPut(stateWith(1n), request))).toEqual([
    0, 0, 70, 70,
  ]);
  expect(rewrittenByPut(stateWith(0n), refresh)).toBe(70);
});

test("a transaction is measured in steps, where mainly the lookups count", () => {
  const request = txnOf(
    many(50, () => put("a", { ignore_value: true })),
    many(160, () => remove("a")),
  );
  expect(runPaced(rewrittenByTxn(stateWith(0n), request), 2, 10)).toEqual({
    result: 3500,
    units: expect.closeTo(60),
  });
});
