import { expect, test } from "bun:test";
import {
  encoded,
  encodePutRequest,
  encodeTxnRequest,
  ReceivedWrite,
  receivePut,
  receiveTxn,
} from "../../api/index.ts";
import { runSteps } from "../../base/budget.ts";
import { utf8 } from "../../base/bytes.ts";
import { runPaced, unitsOf } from "../../io/testing/with-budget.ts";
import {
  checkPut,
  checkTxn,
  checkTxnInSteps,
  isReadOnlyTxn,
  isSerializableTxn,
  leaseGrantCost,
  putCost,
  shortestTtlMs,
  txnCost,
} from "./request-checks.ts";
import { keys, many, nested, put, range, remove, txnOf } from "./testing/operations.ts";

const value = utf8("value");
const until = (expires_ms, ttl_ms) => put("a", { deadline: { expires_ms, ttl_ms } });

test.each([
  [
    null,
    [
      range("a", "", { sort_order: 2, sort_target: 4 }),
      range("a"),
      remove("a"),
      put("a", { value, ignore_lease: true }),
      put("a", { lease: 1n, ignore_value: true }),
    ],
  ],
  [
    null,
    [
      until(1, 0),
      until(18e12, 18e12),
      put("a", { ttl_ms: 9e12 }),
      put("a", { ttl_ms: 1, lease: 1n, ignore_lease: true }),
    ],
  ],
  [
    "key is not provided",
    [range(""), put(""), remove(""), { request_txn: { compare: [keys("a"), keys("")] } }],
  ],
  [
    "invalid sort option",
    [{ sort_order: -1 }, { sort_order: 3 }, { sort_target: -1 }, { sort_target: 5 }].map((fields) =>
      range("a", "", fields),
    ),
  ],
  ["value is provided", [put("a", { value, ignore_value: true })]],
  ["lease is provided", [put("a", { lease: 1n, ignore_lease: true })]],
  [
    "too large lease TTL",
    [put("a", { ttl_ms: 9e12 + 1 }), until(18e12 + 1, 0), until(1, 18e12 + 1)],
  ],
  ["ttl_ms must be positive", [put("a", { ttl_ms: 0 }), put("a", { ttl_ms: -1 })]],
  ["a deadline must be after 1970", [until(0, 1), until(1, -1)]],
  ["key not found", [{}]],
])("operations are checked wherever they stand: %s", (text, operations) => {
  for (const operation of operations) {
    for (const request of [txnOf([range("b"), operation]), txnOf([], [nested([operation])])]) {
      const error = checkTxn(request, 128);
      expect(error?.message ?? null).toEqual(text && expect.stringContaining(text));
      expect(runSteps(checkTxnInSteps(request, 128))).toBe(error);
    }
  }
});

test.each([
  [[remove("a"), put("b", { value })], Infinity, 262],
  [[put("a", { ttl_ms: 9 }), nested([put("b", { ttl_ms: 7 })], [put("b", { ttl_ms: 8 })])], 7, 642],
  [[put("b"), until(5, 5)], 0, 578],
])("the shortest TTL and the cost count in both branches (%#)", (branch, ttlMs, cost) => {
  for (const request of [txnOf(branch), txnOf([], branch)])
    expect([shortestTtlMs(request), txnCost(request)]).toEqual([ttlMs, cost]);
  expect(leaseGrantCost()).toBe(64);
});

test("one write anywhere makes a transaction neither read-only nor serializable", () => {
  const local = range("a", "", { serializable: true });
  for (const request of [txnOf([local, put("a")], [local]), txnOf([local], [local, put("a")])]) {
    expect([isReadOnlyTxn(request), isSerializableTxn(request)]).toEqual([false, false]);
  }
});

test.each([put, remove, range])(
  "the search for overlaps pauses when the budget is spent (%#)",
  (leaf) => {
    const branch = (name) => many(12, (i) => nested(many(12, (j) => leaf(`${name}${i}/${j}`))));
    const steps = checkTxnInSteps(txnOf([nested(branch("a"), branch("b"))]), 128);
    const { result, units } = runPaced(steps, 15, 20);
    expect(result).toBeNull();
    expect(units).toBeWithin(300, 700);
  },
);

test("a write that is not decoded gets the same results as a decoded one", () => {
  const [operation, compare] = [put("a", { value }), [{ ...keys("a"), version: 1 }]];
  const [putBytes, txnBytes] = [
    encoded(encodePutRequest, operation.request_put),
    encoded(encodeTxnRequest, { compare, success: [operation] }),
  ];
  const received = [
    receivePut(putBytes, 0, putBytes.length),
    receiveTxn(txnBytes, 0, txnBytes.length),
  ];
  for (const request of received) expect(request).toBeInstanceOf(ReceivedWrite);
  expect(checkTxn(received[1], 0).message).toContain("too many operations");
  const resultsOf = ([one, txn]) => [
    checkPut(one),
    putCost(one),
    checkTxn(txn, 1),
    txnCost(txn),
    shortestTtlMs(txn),
    isReadOnlyTxn(txn),
  ];
  // Reading a field would decode the request.
  const withoutFields = received.map(({ putBytes }) =>
    Object.assign(Object.create(ReceivedWrite.prototype), { putBytes }),
  );
  expect(resultsOf(withoutFields)).toEqual(resultsOf(received.map((request) => request.decoded())));
});

test("a transaction with one write in each branch needs no search for overlaps", () => {
  const request = txnOf([put("a")], [remove("a")]);
  expect(unitsOf(() => checkTxn(request, 128))).toBe(0);
});
