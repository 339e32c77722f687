import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { runs } from "../io/testing/test-seed.ts";
import { lineDifference } from "./line-difference.ts";

test("a difference has both texts, and as few changes as there are", async () => {
  const text = (own) => fc.array(fc.constantFrom("a", "b", own), { minLength: 1, maxLength: 12 });
  const limit = fc.constantFrom(4, 500);
  const property = fc.property(text("c"), text("d"), limit, (before, after, changesMax) => {
    const { lines, hasGivenUp } = lineDifference(before, after, changesMax);
    const without = (kind: string) =>
      lines.filter((line) => line.kind !== kind).map((line) => line.text);
    expect(without("added")).toEqual(before);
    expect(without("removed")).toEqual(after);
    if (hasGivenUp) return void expect(changesMax).toBe(4);
    expect(lines.filter(({ kind }) => kind === "same").length).toBe(longestCommon(before, after));
  });
  await fc.assert(property, { numRuns: runs(400) });
});

test("lines that only one text has do not count towards the limit", () => {
  const before = Array.from({ length: 5000 }, (_, at) => `${at}`);
  const after = before.map((text, at) => (at % 10 === 5 ? `new ${text}` : text));
  const { lines, hasGivenUp } = lineDifference(before, after, 10);
  expect([lines.filter(({ kind }) => kind === "added").length, hasGivenUp]).toEqual([500, false]);
  expect(lineDifference(before, ["other"], 10).hasGivenUp).toBe(false);
});

test("beyond 500 other changes, only the common start and end are kept", () => {
  const compare = (count: number) => {
    const middle = Array.from({ length: count }, (_, at) => `${at}`);
    const texts = [middle, middle.toReversed()].map((lines) => ["start", ...lines, "end"]);
    const { lines, hasGivenUp } = lineDifference(...texts);
    return [lines.filter(({ kind }) => kind === "same").length, hasGivenUp];
  };
  expect(compare(251)).toEqual([3, false]);
  expect(compare(252)).toEqual([2, true]);
});

function longestCommon([first, ...rest]: string[], other: string[]): number {
  const lengths = new Array<number>(other.length + 1).fill(0);
  for (const line of first === undefined ? [] : [first, ...rest]) {
    let before = 0;
    for (const [at, text] of other.entries()) {
      const above = lengths[at + 1]!;
      lengths[at + 1] = line === text ? before + 1 : Math.max(above, lengths[at]!);
      before = above;
    }
  }
  return lengths.at(-1)!;
}
