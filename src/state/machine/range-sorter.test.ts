import { expect, test } from "bun:test";
import { budget } from "../../base/budget.ts";
import { runPaced, unitsOf } from "../../io/testing/with-budget.ts";
import { RangeSorter } from "./range-sorter.ts";
import { many } from "./testing/operations.ts";

const NO_VALUE = new Uint8Array(0);

test.each([
  [1100, Infinity, false, 0],
  [1024, 300, true, 0],
  [600, 3, false, 1],
  [70, Infinity, true, 16_384],
  [70, 5, false, 16_384],
])(
  "of %i keys, %d are returned in stable order (descending: %p, values of %i bytes)",
  (count, wanted, isDescending, valueBytes) => {
    const ranks = many(count, (i) => (i * 37 + 11) % (count >> 3));
    const sorter = new RangeSorter(isDescending, valueBytes > 0, wanted);
    const before = budget.total;
    for (const [id, rank] of ranks.entries()) {
      sorter.add(id, valueBytes > 0 ? 0 : rank, new Uint8Array(valueBytes).fill(rank));
      if (id % 10 === 0) runPaced(sorter.merge(), 7, 5);
    }
    const expected = [...ranks.keys()].sort(
      (a, b) => (isDescending ? -1 : 1) * (ranks[a] - ranks[b]),
    );
    expect([...runPaced(sorter.finish(), 30, 5).result]).toEqual(expected.slice(0, wanted));
    const comparisonUnits = valueBytes > 0 ? 3 : 1 / 16;
    expect((budget.total - before) / comparisonUnits).toBeWithin(
      valueBytes > 0 ? count : 2 * count,
      count * Math.log2(count),
    );
  },
);

test.each([
  [256, NO_VALUE, 12],
  [4, new Uint8Array(16_384), 16_460],
])(
  "the memory of batches of %i keys is bounded by the limit, once they are merged",
  (batch, value, keyBytes) => {
    const sorter = new RangeSorter(true, value.length > 0, 2);
    const add = (rank) => sorter.add(0, rank, value.slice().fill(rank));
    for (let rank = 0; rank < 4 * batch; rank++) add(rank);
    expect(sorter.heldBytes()).toBe(8 * keyBytes);
    for (let i = 0; i < batch; i++) add(4 * batch - 2);
    runPaced(sorter.merge());
    expect(sorter.heldBytes()).toBe(2 * keyBytes);
    add(4 * batch);
    expect(sorter.heldBytes()).toBe(2 * keyBytes + value.length);
  },
);

test("a key after the last wanted one of merged runs is dropped, at the cost of the shorter value", () => {
  const sorter = new RangeSorter(false, true, 2);
  for (const rank of [1, 2]) sorter.add(rank, 0, new Uint8Array(65_536).fill(rank));
  runPaced(sorter.merge());
  const heldBytes = sorter.heldBytes();
  expect(unitsOf(() => sorter.add(3, 0, new Uint8Array(8192).fill(3)))).toBeCloseTo(2);
  expect(sorter.heldBytes()).toBe(heldBytes);
});

test("a merge is charged for each comparison and each key that it moves", () => {
  const sorter = new RangeSorter(false, false, Infinity);
  for (let id = 0; id < 512; id++) sorter.add(id, id, NO_VALUE);
  expect(runPaced(sorter.merge(), 1, 4).units).toBeCloseTo((256 + 512) / 32);
});
