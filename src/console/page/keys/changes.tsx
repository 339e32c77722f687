import { useMemo, useState } from "hono/jsx/dom";
import { compare, type Piece, piecesOf } from "../text/comparison.ts";
import { countOf } from "../text/format.ts";
import type { Pair } from "../text/pairs.ts";

/** Maximum number of rows that are shown at first. Two large values may differ in 100,000 lines. */
const ROWS_MAX = 2000;

interface ChangesProps {
  readonly before: string;
  readonly after: string;
  /** True if the texts are in a format that the user has chosen. */
  readonly keepsFormat?: boolean;
}

/** Shows two texts side by side, or one above the other on small screens. Every comparison of values uses it. */
export function Changes({ before, after, keepsFormat }: ChangesProps) {
  const [rowsMax, setRowsMax] = useState(ROWS_MAX);
  const { pairs, isReformatted, hasGivenUp } = useMemo(
    () => compare(before, after, keepsFormat),
    [before, after, keepsFormat],
  );
  const rows = useMemo(() => pairs.slice(0, rowsMax).map(rowOf), [pairs, rowsMax]);
  // A form may leave out white space, managed fields or the end of a long value.
  if (before === after) return <p class="empty">No difference is visible in this format.</p>;
  return (
    <>
      {isReformatted && <p class="note">The JSON is indented only for this comparison.</p>}
      {hasGivenUp && (
        <p class="caution">
          There are too many changes to match the lines. Everything from the first change to the
          last is marked, including lines that are equal.
        </p>
      )}
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard scrolls it. */}
      <section class="difference" tabIndex={0} aria-label="Changes">
        {rows.map((row, index) =>
          "left" in row ? (
            <div key={index} class="gap">
              {countOf(row.left, "line")} without changes
            </div>
          ) : (
            <div key={index} class={row.isSame ? "pair same" : "pair"}>
              <Side pieces={row.before} kind={row.isSame ? "same" : "removed"} />
              <Side pieces={row.after} kind={row.isSame ? "same" : "added"} />
            </div>
          ),
        )}
        {rows.length < pairs.length && (
          <button type="button" class="quiet" onClick={() => setRowsMax(Number.POSITIVE_INFINITY)}>
            Show {countOf(pairs.length - rows.length, "more line")}
          </button>
        )}
      </section>
    </>
  );
}

/** Replaces the lines of a pair by their pieces. A line without a counterpart has nothing to mark. */
function rowOf(pair: Pair) {
  if ("left" in pair) return pair;
  const { before, after, isSame } = pair;
  const isWhole = before === undefined || after === undefined;
  const pieces: Piece[] = isWhole
    ? [{ kind: "same", text: before ?? after! }]
    : piecesOf(before, after);
  const side = (line: string | undefined, other: Piece["kind"]) =>
    line === undefined ? undefined : pieces.filter(({ kind }) => kind !== other);
  return { isSame, before: side(before, "added"), after: side(after, "removed") };
}

const MARKS = { same: " ", removed: "−", added: "+" };

interface SideProps {
  readonly pieces: readonly Piece[] | undefined;
  readonly kind: keyof typeof MARKS;
}

function Side({ pieces, kind }: SideProps) {
  if (pieces === undefined) return <span class="none" />;
  return (
    <span class={kind}>
      <b>{MARKS[kind]}</b>
      {pieces.map(({ kind, text }) =>
        kind === "same" ? text : kind === "omitted" ? <i>{text}</i> : <mark>{text}</mark>,
      )}
    </span>
  );
}
