import { expect, test } from "bun:test";
import { budget } from "../../base/budget.ts";
import { utf8 } from "../../base/bytes.ts";
import { runs } from "../../io/testing/test-seed.ts";
import {
  longestStep,
  runPaced,
  stepsOf,
  unitsOf,
  withBudget,
} from "../../io/testing/with-budget.ts";
import { KeyIndex } from "./key-index.ts";

const OPEN = new Uint8Array([0]);
const MIB = 1024 * 1024;

const keyOf = (i: number, length: number) => utf8(String(i).padStart(7, "0").padEnd(length, "."));

/** Returns an index whose key `i` has the id `i + 1`. */
function filled(count: number, keyBytes: number): KeyIndex {
  const index = new KeyIndex({ hashSeed: 1 });
  for (let i = 0; i < count; i++) index.put(0, keyOf(i, keyBytes), 2, i, false, 0);
  return index;
}

function remove(index: KeyIndex, id: number): void {
  index.delete(id, index.copyKey(id), 3, id);
  index.prune(id, 4);
}

test("an emptied index releases its memory, and needs no more when it is filled again", () => {
  // Even the smaller number has a whole chunk of entries between the first and the last one.
  const count = Math.max(17_000, runs(60_000));
  const index = filled(count, 64);
  const fullBytes = index.allocatedBytes();
  expect(fullBytes).toBeGreaterThan(Math.max(3 * MIB, 123 * count));
  for (let id = 1; id <= count; id++) remove(index, id);
  expect(index.allocatedBytes()).toBeLessThan(2.5 * MIB);
  expect(index.isHeld(10_000)).toBe(false);
  for (let i = 0; i < count; i++) index.put(0, keyOf(i, 64), 5, i, false, 0);
  index.check();
  expect(index.idLimit()).toBe(count + 1);
  expect(index.allocatedBytes()).toBeLessThan(fullBytes + 1.5 * MIB);
});

test("scattered survivors move out of sparse chunks in steps, and keep their ids", () => {
  const count = 10_000;
  const index = filled(count, 1000);
  const fullBytes = index.allocatedBytes();
  for (let i = 0; i < count; i++) if (i % 10 !== 0) remove(index, i + 1);
  expect(index.allocatedBytes()).toBeGreaterThan(fullBytes - MIB);
  // The index changes between the steps.
  for (let i = 0; i < 20; i++) {
    expect(withBudget(20, () => index.shrinkStep())).toBe(false);
    index.put(0, keyOf(count + i, 1000), 5, i, false, 0);
  }
  expect(longestStep(() => index.shrinkStep())).toBeLessThan(500);
  index.check();
  expect(index.allocatedBytes()).toBeLessThan(fullBytes / 3);
  for (let i = 0; i < count; i += 10) expect(index.find(keyOf(i, 1000))).toBe(i + 1);
});

test("a scan of living keys does not visit the leaves of deleted ones", () => {
  const count = 20_000;
  const index = filled(count, 8);
  const living = [7001, 7002, 19_000];
  for (let id = 1; id <= count; id++) {
    if (!living.includes(id)) index.delete(id, index.copyKey(id), 3, id);
  }
  const scanned = (key: Uint8Array, rangeEnd: Uint8Array) => {
    const ids: number[] = [];
    const before = budget.total;
    index.scan(key, rangeEnd, false, (id) => ids.push(id) > 0);
    expect(budget.total - before).toBeLessThan(40);
    return ids;
  };
  expect(scanned(OPEN, OPEN)).toEqual(living);
  expect(scanned(keyOf(7001, 8), keyOf(18_999, 8))).toEqual([7002]);
  expect(scanned(keyOf(19_000, 8), OPEN)).toEqual([]);
  expect(scanned(keyOf(19_000, 8), keyOf(0, 8))).toEqual([]);
  let leaves = 0;
  index.scanLeaves(OPEN, OPEN, () => ++leaves > 0, false);
  expect(leaves).toBe(2);
});

test("the hash table grows one small segment at a time", () => {
  const index = new KeyIndex({ hashSeed: 1 });
  let largestBytes = 0;
  for (let i = 0; i < 30_000; i++) {
    const before = budget.total;
    index.put(0, keyOf(i, 8), 2, i, false, 0);
    // Rehashing costs one unit per KiB.
    largestBytes = Math.max(largestBytes, (budget.total - before) * 1024);
  }
  expect(largestBytes).toBeGreaterThan(0);
  expect(largestBytes).toBeLessThan(index.allocatedBytes() / 1000);
});

test("older revisions and the share of deleted keys count as history", () => {
  const index = filled(4, 10);
  // One chunk each of keys, entries and nodes, and the smallest hash table.
  const bytes = MIB + 8192 * 36 + 65_536 + 32_768;
  expect([index.allocatedBytes(), index.historyBytes()]).toEqual([bytes, 0]);
  index.put(1, keyOf(0, 10), 3, 0, false, 7);
  index.delete(1, keyOf(0, 10), 4, 0);
  const olderBytes = index.allocatedBytes() - bytes;
  expect([olderBytes, index.historyBytes()]).toEqual([2 * 65_536, olderBytes + bytes / 4]);
  expect([index.changes, index.sizes.supersededBytes]).toEqual([6, 60 + 67 + 60]);
});

test("removing and moving keys are charged by their size, and moving ends with the last sparse chunk", () => {
  const index = filled(40, 32_768);
  for (let id = 1; id <= 20; id++) {
    const { changes } = index;
    expect([unitsOf(() => remove(index, id)), index.changes - changes]).toEqual([
      expect.closeTo(33),
      2,
    ]);
  }
  // The first chunk had 31 keys.
  expect(
    runPaced(
      stepsOf(() => index.shrinkStep()),
      34,
      100,
    ).units,
  ).toBeCloseTo(11 * (33 + 8 / 1024) + 31 / 32);
  index.check();
});

test("only a key with history or a deletion can be pruned", () => {
  const index = filled(4, 8);
  index.put(2, keyOf(1, 8), 3, 0, false, 0);
  index.delete(3, keyOf(2, 8), 3, 1);
  index.prune(3, 3);
  remove(index, 4);
  expect([1, 2, 3, 4].map((id) => index.isPrunable(id))).toEqual([false, true, true, false]);
  expect([
    index.hasOlder(1, 0),
    index.hasOlder(2, 1),
    index.hasOlder(2, 2),
    index.isLeased(3),
  ]).toEqual([false, true, false, false]);
});
