import { expect, test } from "bun:test";
import { utf8 } from "../../base/bytes.ts";
import { DatabaseDamage } from "../../database/index.ts";
import { fingerprintOf } from "./store-fingerprint.ts";
import { UNKNOWN_HASH } from "./term-marks.ts";
import { CommandLog } from "./testing/command-log.ts";
import { many, put, remove } from "./testing/operations.ts";

function fingerprintAfter(...transactions) {
  const log = new CommandLog();
  for (const operations of transactions) log.txn(operations);
  log.database.commitNow();
  return fingerprintOf(log.store, log.database);
}

test("a fingerprint covers the values of the first 32 keys and of the latest existing one", () => {
  const changedAt = (at) =>
    fingerprintAfter(
      many(40, (i) => put(`k${10 + i}`, { value: utf8(i === at ? "x" : "v") })),
      [remove("k49")],
    );
  const usual = changedAt(-1);
  expect([31, 32, 38, 39].filter((at) => changedAt(at) !== usual)).toEqual([31, 38]);
  // Members of different releases compare their fingerprints.
  expect([usual, fingerprintAfter()]).toEqual([3170854116, 1001529531]);
});

test("a fingerprint is unknown if a thousand rows follow the latest existing key", () => {
  const churn = many(499, (i) => put(`k${i}`));
  const isUnknown = (extra) =>
    fingerprintAfter([put("a")], churn, churn.slice(0, extra), [remove("k", "l")]) === UNKNOWN_HASH;
  expect([1, 2].map(isUnknown)).toEqual([false, true]);
});

test("corruption makes a fingerprint unknown, and other errors are not hidden", () => {
  const failingWith = (error) =>
    fingerprintOf(
      { keyCount: () => 1 },
      {
        cursor() {
          throw error;
        },
      },
    );
  expect(failingWith(new DatabaseDamage("db", "broken"))).toBe(UNKNOWN_HASH);
  expect(() => failingWith(new TypeError("bug"))).toThrow("bug");
});

test("the row without a key that a restore leaves is skipped", () => {
  const log = new CommandLog();
  log.txn([put("a")]);
  log.database.commitNow();
  const before = fingerprintOf(log.store, log.database);
  log.database.appendRevision(9, 0, false, utf8(""));
  log.database.commitNow();
  expect(fingerprintOf(log.store, log.database)).toBe(before);
});
