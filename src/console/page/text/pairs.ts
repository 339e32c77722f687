/** Pairs changed lines, and leaves out long equal parts. */
import type { Line } from "../../../base/line-difference.ts";

export type Pair =
  | { readonly before?: string; readonly after?: string; readonly isSame: boolean }
  | { readonly left: number };

/** Equal lines that are shown around a change. */
const AROUND = 3;

export function pairsOf(lines: readonly Line[]): Pair[] {
  const parts: Pair[][] = [];
  for (let at = 0; at < lines.length;) {
    const length = lengthOfKind(
      lines,
      at,
      ({ kind }) => (kind === "same") === (lines[at]!.kind === "same"),
    );
    const part = lines.slice(at, at + length);
    if (lines[at]!.kind !== "same") parts.push(changed(part));
    else parts.push(same(part, at === 0, at + length === lines.length));
    at += length;
  }
  return parts.flat();
}

function lengthOfKind(lines: readonly Line[], from: number, is: (line: Line) => boolean): number {
  let end = from;
  while (end < lines.length && is(lines[end]!)) end++;
  return end - from;
}

function changed(lines: readonly Line[]): Pair[] {
  const textsOf = (kind: string) =>
    lines.filter((line) => line.kind === kind).map(({ text }) => text);
  const [removed, added] = [textsOf("removed"), textsOf("added")];
  return Array.from({ length: Math.max(removed.length, added.length) }, (_, at) => ({
    before: removed[at],
    after: added[at],
    isSame: false,
  }));
}

function same(lines: readonly Line[], isFirst: boolean, isLast: boolean): Pair[] {
  const shown = (line: Line): Pair => ({ before: line.text, after: line.text, isSame: true });
  const begin = isFirst ? 0 : AROUND;
  const end = isLast ? 0 : AROUND;
  const left = lines.length - begin - end;
  if (left <= 1) return lines.map(shown);
  return [
    ...lines.slice(0, begin).map(shown),
    { left },
    ...lines.slice(lines.length - end).map(shown),
  ];
}
