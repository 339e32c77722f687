/** Compares texts line by line and finds the fewest changes. */
import { diffArrays } from "diff/lib/diff/array.js";

export interface Line {
  readonly kind: "same" | "added" | "removed";
  readonly text: string;
}

export interface Difference {
  readonly lines: Line[];
  /** True if the search was abandoned, so that all lines between the common prefix and suffix are shown as new. */
  readonly hasGivenUp: boolean;
}

/** Maximum edit distance, not counting lines that only one text has. The time grows with its square. */
const CHANGES_MAX = 500;

export function lineDifference(
  old: readonly string[],
  now: readonly string[],
  changesMax = CHANGES_MAX,
): Difference {
  let start = 0;
  while (start < old.length && start < now.length && old[start] === now[start]) start++;
  let end = 0;
  const rest = Math.min(old.length, now.length) - start;
  while (end < rest && old.at(-1 - end) === now.at(-1 - end)) end++;
  const [before, after] = [old.slice(start, old.length - end), now.slice(start, now.length - end)];
  const changes =
    changesOf(before, after, changesMax) ?? changesAroundShared(before, after, changesMax);
  const lines = [
    ...linesOf("same", old.slice(0, start)),
    ...(changes ?? replaced(before, after)),
    ...linesOf("same", old.slice(old.length - end)),
  ];
  return { lines, hasGivenUp: changes === undefined };
}

function changesOf(old: string[], now: string[], maxEditLength: number): Line[] | undefined {
  return diffArrays(old, now, { maxEditLength })?.flatMap(({ added, removed, value }) =>
    linesOf(added ? "added" : removed ? "removed" : "same", value),
  );
}

/** Leaves the lines that only one text has out of the search, because they are changes in any case. */
function changesAroundShared(old: string[], now: string[], changesMax: number): Line[] | undefined {
  const shared = new Set(old).intersection(new Set(now));
  if (shared.size === 0) return replaced(old, now);
  const isShared = (text: string): boolean => shared.has(text);
  const changes = changesOf(old.filter(isShared), now.filter(isShared), changesMax);
  if (changes === undefined) return undefined;
  const parts: Line[][] = [];
  let [oldAt, nowAt] = [0, 0];
  for (const line of changes.filter(({ kind }) => kind === "same")) {
    const [oldEnd, nowEnd] = [old.indexOf(line.text, oldAt), now.indexOf(line.text, nowAt)];
    parts.push(replaced(old.slice(oldAt, oldEnd), now.slice(nowAt, nowEnd)), [line]);
    [oldAt, nowAt] = [oldEnd + 1, nowEnd + 1];
  }
  return [...parts.flat(), ...replaced(old.slice(oldAt), now.slice(nowAt))];
}

function replaced(old: readonly string[], now: readonly string[]): Line[] {
  return [...linesOf("removed", old), ...linesOf("added", now)];
}

function linesOf(kind: Line["kind"], texts: readonly string[]): Line[] {
  return texts.map((text) => ({ kind, text }));
}
