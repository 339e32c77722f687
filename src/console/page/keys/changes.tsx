import { useState } from "hono/jsx/dom";
import { countOf } from "../text/format.ts";
import { pairsOf } from "../text/pairs.ts";
import { visible } from "../text/visible.ts";

/** Maximum number of rows that are shown at first. Two large values may differ in 100,000 lines. */
const ROWS_MAX = 2000;

interface ChangesProps {
  readonly before: string;
  readonly after: string;
}

/** Shows two texts side by side, or one above the other on small screens. */
export function Changes({ before, after }: ChangesProps) {
  const [showsAll, setShowsAll] = useState(false);
  // A form may leave out white space, managed fields or the end of a long value.
  if (before === after) return <p class="empty">No difference is visible in this format.</p>;
  const pairs = pairsOf(visible(before), visible(after));
  const shown = showsAll ? pairs : pairs.slice(0, ROWS_MAX);
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard scrolls it.
    <section class="difference" tabIndex={0} aria-label="Changes">
      {shown.map((pair, index) =>
        "left" in pair ? (
          <div key={index} class="gap">
            {countOf(pair.left, "line")} without changes
          </div>
        ) : (
          <div key={index} class={pair.isSame ? "pair same" : "pair"}>
            <Side text={pair.before} kind={pair.isSame ? "same" : "removed"} />
            <Side text={pair.after} kind={pair.isSame ? "same" : "added"} />
          </div>
        ),
      )}
      {shown.length < pairs.length && (
        <button type="button" class="quiet" onClick={() => setShowsAll(true)}>
          Show {countOf(pairs.length - shown.length, "more line")}
        </button>
      )}
    </section>
  );
}

const MARKS = { same: " ", removed: "−", added: "+" };

function Side({
  text,
  kind,
}: {
  readonly text: string | undefined;
  readonly kind: keyof typeof MARKS;
}) {
  if (text === undefined) return <span class="none" />;
  return (
    <span class={kind}>
      <b>{MARKS[kind]}</b>
      {text}
    </span>
  );
}
