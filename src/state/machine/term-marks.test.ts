import { expect, test } from "bun:test";
import { utf8 } from "../../base/bytes.ts";
import { crc32 } from "../../base/crc32.ts";
import { TermMarks, UNKNOWN_HASH } from "./term-marks.ts";

/**
 * Returns the marks of a history, in which a digit is the first entry of that term and a letter is a command. The marks
 * begin after `start` entries.
 */
function marksOf(history: string, start = 0): TermMarks {
  let [term, revision] = [0, 1];
  let marks = TermMarks.beginningAt(0, term, revision);
  for (const [at, entry] of [...history].entries()) {
    const isCommand = !/\d/.test(entry);
    if (isCommand) revision++;
    else term = Number(entry);
    marks.add(at + 1, term, isCommand, isCommand ? entry.charCodeAt(0) : 0);
    if (at + 1 === start) marks = TermMarks.beginningAt(start, term, revision);
  }
  return marks;
}

function compare(one: string, other: string, otherStart = 0): boolean | null {
  const index = Math.min(one.length, other.length);
  const [own, theirs] = [marksOf(one), marksOf(other, otherStart)];
  expect(theirs.agreesWith(own, index)).toBe(own.agreesWith(theirs, index));
  return own.agreesWith(theirs, index);
}

test("no prefix of a history differs from it, wherever its marks begin", () => {
  const history = "1abc23de4f5";
  for (let length = 1; length <= history.length; length++) {
    expect(compare(history, history.slice(0, length))).toBe(true);
    for (let start = 1; start <= length; start++) {
      expect(compare(history, history.slice(0, length), start)).not.toBe(false);
    }
  }
});

test.each([
  ["a new term where the original one went on", "1abcde", "1ab2xyzxyzxyz"],
  ["the same term at another index", "1abc2def", "1ab2xyzx"],
  ["the same term at the same index", "1ab2cde", "1ab2xy"],
  ["a difference in an earlier term", "1a2b3", "1a2x3"],
])("a fork is noticed: %s", (_name, original, fork) => {
  expect(compare(original, fork)).toBe(false);
  expect(compare(original, fork, 2)).toBe(false);
});

test("members that were restored from different backups differ", () => {
  const restored = (fingerprint: number) => TermMarks.beginningAt(3, 1, fingerprint);
  const running = restored(10);
  running.add(4, 2, false, 0);
  const verdicts = [10, 11, UNKNOWN_HASH].map((each) => running.agreesWith(restored(each), 3));
  expect(verdicts).toEqual([true, false, null]);
});

test("only the latest terms are kept", () => {
  const marks = marksOf("1a");
  for (let term = 2; term < 1000; term++) marks.add(term + 1, term, false, 0);
  expect(TermMarks.fromNumbers(Float64Array.from(marks.numbers()))?.term).toBe(999);
  expect(marks.agreesWith(marksOf("1a"), 2)).toBeNull();
});

test("the marks are the base, and the first entry and the first command of each term", () => {
  expect(marksOf("1ab23c").numbers()).toEqual(
    [
      [0, 0, 0, 1],
      [1, 1, 1, 0],
      [2, 1, 2, 97],
      [4, 2, 1, 0],
      [5, 3, 1, 0],
      [6, 3, 2, 99],
    ].flat(),
  );
  expect([marksOf("").hasEntry, marksOf("1").hasEntry]).toEqual([false, true]);
  expect(
    [0, 4, 5, 192, 196].filter((length) => TermMarks.fromNumbers(new Float64Array(length))),
  ).toEqual([4, 192]);
  expect(marksOf("12".repeat(30)).numbers()).toHaveLength(192);
});

test.each([
  [[5, 1, 0, 7], [5, 2, 0, 7], false],
  [[5, 1, 0, 7], [4, 1, 0, 8], null],
  [[5, 1, 0, 7], [5, 1, 2, 8], null],
  [[5, 1, 0, 0], [5, 1, 0, 8], null],
  [[5, 1, 1, 0], [4, 1, 1, 0], false],
  [[5, 1, 1, 7], [5, 1, 2, 7], false],
])("the marks %j and %j agree: %p", (first, second, agrees) => {
  const [one, other] = [first, second].map((numbers) =>
    TermMarks.fromNumbers(Float64Array.from(numbers)),
  );
  expect([one.agreesWith(other, 5), other.agreesWith(one, 5)]).toEqual([agrees, agrees]);
});

test.each([
  [4, 9, "x", false],
  [6, 2, "x", false],
  [7, 2, "a", false],
  [7, 2, "x", true],
  [7, 3, "a", true],
  [7, 0, "x", false],
  [9, 3, "x", true],
  [9, 3, undefined, false],
])(
  "a log that reaches entry %i in term %i, with the command %p at 7, contradicts the marks: %p",
  (index, term, command, contradicts) => {
    const marks = TermMarks.beginningAt(5, 1, 1);
    marks.add(6, 2, false, 0);
    marks.add(7, 2, true, crc32(utf8("a")));
    marks.add(8, 3, false, 0);
    expect(
      marks.contradictsLog(index, term, (at) => (at === 7 ? command && utf8(command) : undefined)),
    ).toBe(contradicts);
  },
);
