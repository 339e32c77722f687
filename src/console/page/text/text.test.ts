import { expect, test } from "bun:test";
import { compare, piecesOf } from "./comparison.ts";
import { blockEnds } from "./fold.ts";
import { agoText, latencyText, rounded, spanText } from "./format.ts";
import { hexTable } from "./hex.ts";
import { withLineEndsOf } from "./line-ends.ts";
import { visible, visibleName } from "./visible.ts";

test("changed lines stand side by side, and long parts without changes are left out", () => {
  const text = (middle: string) => ["1", "2", "3", "4", "5", middle, "6"].join("\n");
  expect(compare(text("a"), text("b")).pairs).toEqual([
    { left: 2 },
    ...["3", "4", "5"].map((line) => ({ before: line, after: line, isSame: true })),
    { before: "a", after: "b", isSame: false },
    { before: "6", after: "6", isSame: true },
  ]);
});

test.each([
  ['{"a":1}', '{"a":2}', false, ['  "a": 2']],
  ['{"a":1}', '{"a":2}', true, ['{"a":2}']],
  ['{"a":1}', '{"a": 1}', false, ['{"a": 1}']],
  ['{"a":1}', '{"a":2', false, ['{"a":2']],
  ["1", "2 ", false, ["2 "]],
  ["", "[1]", false, ["[", "  1", "]"]],
])("%j and %j are indented only if that shows their difference", (old, now, keeps, added) => {
  const { pairs, isReformatted } = compare(old, now, keeps);
  expect(pairs.filter(({ isSame }) => !isSame).map(({ after }) => after)).toEqual(added);
  expect(isReformatted).toBe(added[0] !== now);
});

test("each change within a line is marked, and a long equal part is shortened", () => {
  const line = (word) => `${word} ${"x".repeat(1000)} 🙂${word}`;
  expect(piecesOf(line("old"), line("new")).map(({ kind, text }) => `${kind} ${text}`)).toEqual([
    "removed old",
    "added new",
    `same  ${"x".repeat(39)}`,
    "omitted  … 923 equal characters … ",
    `same ${"x".repeat(38)} 🙂`,
    "removed old",
    "added new",
  ]);
});

test("blocks of JSON and YAML end before the next line that is as far to the left", () => {
  expect(blockEnds(["{", '  "a": [', "    1", "  ]", "}"])).toEqual([3, 2, 2, 3, 4]);
  expect(blockEnds(["a:", "- b: 1", "  c: 2", "- d", "e: 3"])).toEqual([3, 2, 2, 3, 4]);
});

test("characters that hide or turn others are shown", () => {
  expect(visible("a\u202eb\u0000\x7f\tc\n")).toBe("a\\u202eb\u2400\u2421\tc\n");
  expect(visibleName("a\nb\t")).toBe("a\u240ab\u2409");
  expect(visible("👩‍🚀 שלום")).toBe("👩‍🚀 שלום");
});

test("bytes stand in rows", () => {
  expect(hexTable(`${"41".repeat(16)}00`, 16)).toBe(
    `000000  ${"41 ".repeat(8)} ${"41 ".repeat(8)} ${"A".repeat(16)}\n` +
      `000010  00${" ".repeat(46)}  .`,
  );
});

test("numbers have no more digits than say something", () => {
  expect([0, 0.042, 1.25, 12.6, 1234.5].map(rounded)).toEqual(["0", "0.04", "1.3", "13", "1,235"]);
  expect([0.5, 59, 3600, 7199, 86_400, 9e5].map(spanText)).toEqual([
    "0 s",
    "59 s",
    "1 h",
    "1 h 59 min",
    "1 day",
    "10 days 10 h",
  ]);
  expect(agoText(new Date(0), 180_000)).toBe("3 min ago");
  expect(agoText(new Date(180_000), 0)).toBe("in 3 min");
});

test("an edited text keeps its kind of line ends", () => {
  expect(withLineEndsOf("a\nb", "a\r\nc")).toBe("a\nc");
  expect(withLineEndsOf("a\r\nb\r\n", "a\nc\n")).toBe("a\r\nc\r\n");
  for (const mixed of ["a\r\nb\n", "a\rb", "a\n\rb"])
    expect(withLineEndsOf(mixed, mixed)).toBeNull();
});

test("a latency that was not measured has no value", () => {
  expect([0, 0.2].map(latencyText)).toEqual(["\u2013", "0.20 ms"]);
});
