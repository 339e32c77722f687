/** Compares two values: first by lines, and then by words within a changed line. */
import { type Line, lineDifference } from "../../../base/line-difference.ts";
import { countOf } from "./format.ts";
import { formatJson, jsonError, looksLikeJson } from "./json.ts";
import { type Pair, pairsOf } from "./pairs.ts";
import { visible } from "./visible.ts";

export interface Comparison {
  readonly pairs: readonly Pair[];
  /** Whether the rows differ from the stored lines, because JSON was indented. */
  readonly isReformatted: boolean;
  readonly hasGivenUp: boolean;
}

/** Part of a line. The text of an omitted part gives its length. */
export interface Piece {
  readonly kind: Line["kind"] | "omitted";
  readonly text: string;
}

/** A short word, or any other character. */
const TOKEN = /\b\w{1,32}\b|./gsu;
/** Beyond this edit distance, a line is marked from its first change to its last one. */
const TOKEN_CHANGES_MAX = 40;
/** Number of equal tokens that are shown at each end of a long unchanged part. */
const TOKENS_AROUND = 40;

/** JSON is indented, unless `keepsFormat` is true or that would hide the only difference. */
export function compare(before: string, after: string, keepsFormat = false): Comparison {
  const stored = [before, after];
  const isJson = (text: string) => text === "" || (looksLikeJson(text) && jsonError(text) === null);
  const formatted = !keepsFormat && stored.every(isJson) ? stored.map(formatJson) : stored;
  const texts = formatted[0] === formatted[1] ? stored : formatted;
  const [old, now] = texts.map((text) => visible(text).split("\n"));
  const { lines, hasGivenUp } = lineDifference(old!, now!);
  const isReformatted = texts.some((text, at) => text !== stored[at]);
  return { pairs: pairsOf(lines), isReformatted, hasGivenUp };
}

/** Splits two lines into equal, removed and added pieces, and shortens the long equal ones. */
export function piecesOf(before: string, after: string): Piece[] {
  const [old, now] = [before, after].map((line) => line.match(TOKEN) ?? []);
  const runs: { kind: Line["kind"]; tokens: string[] }[] = [];
  for (const { kind, text } of lineDifference(old!, now!, TOKEN_CHANGES_MAX).lines) {
    if (runs.at(-1)?.kind !== kind) runs.push({ kind, tokens: [] });
    runs.at(-1)!.tokens.push(text);
  }
  return runs.flatMap(({ kind, tokens }): Piece[] => {
    if (kind !== "same" || tokens.length < 5 * TOKENS_AROUND) {
      return [{ kind, text: tokens.join("") }];
    }
    const { length } = tokens.slice(TOKENS_AROUND, -TOKENS_AROUND).join("");
    return [
      { kind, text: tokens.slice(0, TOKENS_AROUND).join("") },
      { kind: "omitted", text: ` … ${countOf(length, "equal character")} … ` },
      { kind, text: tokens.slice(-TOKENS_AROUND).join("") },
    ];
  });
}
