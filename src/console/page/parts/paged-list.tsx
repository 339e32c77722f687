/** Every list that can be long shows one page, says how much there is, and leads to the rest. */
import { type Child, useRef, useState } from "hono/jsx/dom";
import { isOnlyPage, type Pages, type Position } from "../state/use-pages.ts";
import { countOf, countText, pluralOf } from "../text/format.ts";
import { Shown } from "./states.tsx";
import { type Column, Table } from "./table.tsx";

const PAGE_ROWS = 50;
const PAUSE_MS = 200;

/** Returns a text such as "51–100 of 1,011 users". */
export function positionText(position: Position, noun: string): string {
  const { skipped, size, total, showNext } = position;
  const last = skipped + size;
  const part =
    isOnlyPage(position) || size === 0
      ? countText(size)
      : `${countText(skipped + 1)}–${countText(last)}`;
  const atLeast = total === undefined && showNext !== null ? "more than " : "";
  return `${part} of ${atLeast}${countOf(total ?? last, noun)}`;
}

function Pager({ position, noun }: { readonly position: Position; readonly noun: string }) {
  const { size, showPrevious, showNext } = position;
  if (size === 0 && showPrevious === null) return null;
  const button = (label: string, show: (() => void) | null) => (
    <button type="button" class="quiet" disabled={show === null} onClick={show ?? undefined}>
      {label}
    </button>
  );
  return (
    <div class="pager">
      <span class="note">{positionText(position, noun)}</span>
      {!isOnlyPage(position) && button("Previous", showPrevious)}
      {!isOnlyPage(position) && button("Next", showNext)}
    </div>
  );
}

interface FilterProps {
  readonly label: string;
  readonly onChange: (text: string) => void;
}

/** Reports its text when the user pauses. */
export function Filter({ label, onChange }: FilterProps) {
  const timer = useRef(0);
  const onInput = (event: Event) => {
    clearTimeout(timer.current);
    timer.current = window.setTimeout(onChange, PAUSE_MS, (event.target as HTMLInputElement).value);
  };
  return (
    <input
      class="filter"
      type="search"
      aria-label={label}
      placeholder={label}
      maxLength={200}
      autocomplete="off"
      spellCheck="false"
      onInput={onInput}
    />
  );
}

interface PagedListProps<Data> {
  readonly of: Pages<Data>;
  /** Singular noun for an item. */
  readonly noun: string;
  readonly children: (page: Data) => Child;
}

/** Shows a list that the member pages. */
export function PagedList<Data>({ of: pages, noun, children }: PagedListProps<Data>) {
  return (
    <>
      <Shown of={pages} name={`the ${pluralOf(noun)}`}>
        {children}
      </Shown>
      <Pager position={pages.position} noun={noun} />
    </>
  );
}

interface ListProps<Row> {
  readonly title?: string;
  readonly noun: string;
  readonly rows: readonly Row[];
  readonly columns: readonly Column<Row>[];
  /** Returns the text in which a search looks. */
  readonly textOf: (row: Row) => string;
  /** Text instead of a table without rows. */
  readonly empty: string;
  readonly pageRows?: number;
}

/** Shows a list that the page has in full. It can be searched if it takes more than one page. */
export function List<Row>({
  title,
  noun,
  rows,
  columns,
  textOf,
  empty,
  pageRows = PAGE_ROWS,
}: ListProps<Row>) {
  const [{ find, start }, setState] = useState({ find: null as string | null, start: 0 });
  const wanted = find?.toLowerCase();
  const found = wanted ? rows.filter((row) => textOf(row).toLowerCase().includes(wanted)) : rows;
  const skipped = start < found.length ? start : 0;
  const shown = found.slice(skipped, skipped + pageRows);
  const showFrom = (start: number) =>
    start < 0 || start >= found.length ? null : () => setState({ find, start });
  const position = {
    skipped,
    size: shown.length,
    total: found.length,
    showPrevious: showFrom(skipped - pageRows),
    showNext: showFrom(skipped + pageRows),
  };
  return (
    <section>
      <div class="bar">
        {title !== undefined && <h2>{title}</h2>}
        {(rows.length > pageRows || find !== null) && (
          <Filter
            label={`Search the ${pluralOf(noun)}`}
            onChange={(find) => setState({ find, start: 0 })}
          />
        )}
      </div>
      <Table rows={shown} columns={columns} empty={wanted ? "Nothing matches." : empty} />
      <Pager position={position} noun={noun} />
    </section>
  );
}
