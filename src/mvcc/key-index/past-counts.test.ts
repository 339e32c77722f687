import { expect, test } from "bun:test";
import { utf8 } from "../../base/bytes.ts";
import { runPaced, stepsOf } from "../../io/testing/with-budget.ts";
import { ALL_KEYS, numbered } from "../testing/test-store.ts";
import { KeyIndex } from "./key-index.ts";
import { PastCounts } from "./past-counts.ts";

/** Revision 2 has the keys a to e. Revision 3 deletes c, and creates `created` others. */
function start(created) {
  const index = new KeyIndex({ hashSeed: 1 });
  for (const name of "abcde") index.put(0, utf8(name), 2, 0, false, 0);
  index.delete(3, utf8("c"), 3, 0);
  for (const name of numbered(created)) index.put(0, utf8(name), 3, 0, false, 0);
  const past = new PastCounts(index);
  const prepare = (from, to, revision = 2) => {
    const step = past.prepare(utf8(from), utf8(to), revision);
    return runPaced(
      stepsOf(() => !step()),
      16,
      40,
    ).units;
  };
  const count = ([from, to], revision = 2) => past.countWithoutScan(utf8(from), utf8(to), revision);
  return { index, past, prepare, count };
}

test.each([
  [1023, "ac", 2],
  [1023, "cd", 1],
  [1024, "ac", null],
  [1024, "e\0", 1],
  [1024, "f\0", null],
])(
  "after %i creations, the range %j is counted without a walk as %p",
  (created, range, expected) => {
    const { count, prepare } = start(created);
    expect([count(range), prepare(...range) > 0]).toEqual([expected, expected === null]);
    expect([count(range) === null, prepare(...range)]).toEqual([false, 0]);
  },
);

test("the last two walks answer for ranges inside them, until their revision is compacted", () => {
  const { index, past, count, prepare } = start(1);
  index.startToggles(9);
  prepare("b", "e");
  expect(["be", "cd", "db", "ae", "bf", "b\0"].map((range) => count(range))).toEqual([
    3,
    1,
    0,
    null,
    null,
    null,
  ]);
  const counts = () => [2, 3, 4].map((revision) => count("be", revision));
  prepare("\0", "\0", 3);
  expect([counts(), past.countWithoutScan(...ALL_KEYS, 3)]).toEqual([[3, 2, null], 5]);
  prepare("a", "z", 4);
  expect(counts()).toEqual([null, 2, 2]);
  past.forget(4);
  expect(counts()).toEqual([null, null, 2]);
});
