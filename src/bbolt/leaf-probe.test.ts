// The leaves are page 4 and pages 5 to 7. Page 8 has no header.
import { expect, test } from "bun:test";
import { runSteps } from "../base/budget.ts";
import { utf8Text } from "../base/bytes.ts";
import { withBudget } from "../io/testing/with-budget.ts";
import { LeafProbe } from "./leaf-probe.ts";
import { branch, builtFile, leaf, PAGE_BYTES, withWords } from "./testing/built-pages.ts";

const NODES = [
  branch({ a: 4, c: 5 }),
  leaf("a", ["b", Buffer.alloc(966, "b")]),
  leaf(["c", Buffer.alloc(2083, "c")], "d"),
];

/** Returns the key, the readable part of the value and the weight of each entry, and the number of pauses. */
function probe(pageId, { words = {}, reads = Infinity, units = 1000 } = {}) {
  const bytes = withWords(Buffer.concat([builtFile(NODES).content()], 9 * PAGE_BYTES), words);
  const read = (target, position) => bytes.copy(target, 0, position) > 0 && reads-- > 0;
  const entries = [];
  const steps = new LeafProbe({ pageBytes: PAGE_BYTES, pageCount: 9, read }).visit(
    pageId,
    (key, value, weight) => entries.push([utf8Text(key), utf8Text(value), weight]),
  );
  return { entries, pauses: withBudget(units, () => [...steps].length) };
}

test("every page of a leaf leads to the starts of its entries, and no other page does", () => {
  expect(probe(4, { reads: 2 }).entries).toEqual([
    ["a", "v", 18],
    ["b", "b".repeat(966), 983],
  ]);
  for (const page of [5, 6, 7])
    expect(probe(page).entries).toEqual([
      ["c", "c".repeat(1023), 700],
      ["d", "v", 6],
    ]);
  for (const page of [0, 1, 2, 3, 8]) expect(probe(page).entries).toEqual([]);
});

test("a probe ends at a failed read, and at an entry that exceeds its leaf", () => {
  expect([0, 1].map((reads) => probe(4, { reads }).entries.length)).toEqual([0, 0]);
  expect([2, 3].map((reads) => probe(5, { reads }).entries.length)).toEqual([0, 1]);
  expect(probe(4, { words: { [4 * PAGE_BYTES + 44]: 967 } }).entries.length).toBe(1);
});

test("a probe pauses at each page and entry once its budget is spent", () => {
  expect([1000, 0.5, 0].map((units) => probe(7, { units }).pauses)).toEqual([0, 1, 5]);
});

test("the search for the start of a leaf ends at a free page, at the first page, or after 8192 pages", () => {
  const readsFrom = ([pageId, isInUse]) => {
    let reads = 0;
    runSteps(
      new LeafProbe({ pageBytes: PAGE_BYTES, read: () => ++reads && isInUse }).visit(pageId, null),
    );
    return reads;
  };
  expect(
    [
      [5, false],
      [5, true],
      [9000, true],
    ].map(readsFrom),
  ).toEqual([1, 5, 8192]);
});
