/** Prints the difference of two texts, as `diff -u` does. */
import { lineDifference } from "../../../base/line-difference.ts";

/** Lines of context around a change. */
const CONTEXT = 3;
const GIVEN_UP = "... (too many changes to match the lines, so equal ones may be marked too)";
const MARKS = { same: " ", removed: "-", added: "+" };

/**
 * Returns lines that begin with `-`, `+` or a space. Where unchanged ones are left out there is a
 * line `...`.
 */
export function lineDiff(before: readonly string[], after: readonly string[]): string[] {
  const { lines, hasGivenUp } = lineDifference(before, after);
  const shown = withoutDistant(lines.map(({ kind, text }) => MARKS[kind] + text));
  return hasGivenUp ? [...shown, GIVEN_UP] : shown;
}

function withoutDistant(marked: readonly string[]): string[] {
  const isNear = new Uint8Array(marked.length);
  marked.forEach((line, i) => {
    if (!line.startsWith(" ")) isNear.fill(1, Math.max(0, i - CONTEXT), i + CONTEXT + 1);
  });
  const last = isNear.lastIndexOf(1);
  const lines: string[] = [];
  marked.forEach((line, i) => {
    if (isNear[i] === 1) lines.push(line);
    else if (i > 0 && i < last && isNear[i - 1] === 1) lines.push("...");
  });
  return lines;
}
