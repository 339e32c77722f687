import { expect, test } from "bun:test";
import { utf8 } from "../../base/bytes.ts";
import { SeededRandom } from "../../io/testing/seeded-random.ts";
import { forEachSeed } from "../../io/testing/test-seed.ts";
import { keyRange } from "./key-ranges.ts";
import { type RangeOrder, RangeTree } from "./range-tree.ts";

const KEYS = "abcdefgh";

/** For each first key the ends before it that may be asked for. */
function allowed(pairs: readonly (readonly [string, string])[], order: RangeOrder): string {
  const ranges = pairs.map(([start, end]) => keyRange(utf8(start), utf8(end)));
  const tree = new RangeTree(ranges, order);
  const endsOf = (start: string) =>
    [...KEYS].filter((end) => end < start && tree.allowsBackward(utf8(start), utf8(end)));
  return [...KEYS].map((start) => start + endsOf(start).join("")).join(" ");
}

test("ranges that end before they begin are allowed where etcd finds the permission", () => {
  // Seen with the tree of etcd 3.5.30, and with that of 3.7.1.
  const open = [
    ["b", "\0"],
    ["b", "d"],
    ["b", "g"],
  ] as const;
  expect(allowed(open, "by-start")).toBe("a ba cab dc ecd fcde gcdef hcdefg");
  expect(allowed(open, "by-start-and-end")).toBe("a ba cab dabc eabcd fabcde gcdef hcdefg");
  const mixed = [
    ["b", ""],
    ["c", ""],
    ["d", ""],
    ["f", ""],
    ["d", "f"],
    ["g", "\0"],
    ["h", ""],
    ["b", "d"],
    ["g", "\0"],
  ] as const;
  expect(allowed(mixed, "by-start")).toBe("a ba cab dabc eabcd fe gef hefg");
});

test("ordering by start and end equals ordering by a start to which the end is appended", () => {
  forEachSeed(200, (seed) => {
    const random = new SeededRandom(seed);
    // No requested key lies between a start and its longer form.
    const pairs = Array.from({ length: 2 + random.below(12) }, () => {
      const at = random.below(4);
      return [`${KEYS[at]}0`, KEYS[at + 1 + random.below(8)] ?? "\0"];
    });
    const extended = pairs.map(([start, end]) => [start + end.replace("\0", "z"), end]);
    expect(allowed(pairs, "by-start-and-end")).toBe(allowed(extended, "by-start"));
  });
});
