/** Every list that can be long shows one page, says how much there is, and leads to the rest. */
import { type Child, useRef } from "hono/jsx/dom";
import { useFields } from "../state/address.ts";
import { inputOfName, type KeyName, nameOfInput, textOfName } from "../state/key-name.ts";
import { isOnlyPage, type Pages, type Position } from "../state/use-pages.ts";
import { countOf, countText, pluralOf } from "../text/format.ts";
import { useElementEffect } from "./element-effect.ts";
import { Shown } from "./states.tsx";
import { type Column, Table } from "./table.tsx";

const PAGE_ROWS = 50;
const PAUSE_MS = 200;

/** Returns a text such as "51–100 of 1,011 users". */
export function positionText(position: Position, noun: string): string {
  const { skipped, size, total, showNext } = position;
  // Items of earlier pages may be gone.
  const last = Math.min(skipped + size, Math.max(size, total ?? Number.POSITIVE_INFINITY));
  const part =
    isOnlyPage(position) || size === 0
      ? countText(size)
      : `${countText(last - size + 1)}–${countText(last)}`;
  const atLeast = total === undefined && showNext !== null ? "more than " : "";
  return `${part} of ${atLeast}${countOf(total ?? last, noun)}`;
}

function Pager({ position, noun }: { readonly position: Position; readonly noun: string }) {
  const { size, previousLabel, showPrevious, showNext } = position;
  if (size === 0 && showPrevious === null) return null;
  const button = (label: string, show: (() => void) | null) => (
    <button type="button" class="quiet" disabled={show === null} onClick={show ?? undefined}>
      {label}
    </button>
  );
  return (
    <div class="pager">
      <span class="note">{positionText(position, noun)}</span>
      {!isOnlyPage(position) && button(previousLabel, showPrevious)}
      {!isOnlyPage(position) && button("Next", showNext)}
    </div>
  );
}

interface FilterProps {
  readonly label: string;
  readonly value: KeyName | undefined;
  /** Gets undefined for an empty field. */
  readonly onChange: (value: KeyName | undefined) => void;
}

/** Reports its text when the user pauses. */
export function Filter({ label, value = "", onChange }: FilterProps) {
  const field = useRef<HTMLInputElement>(null);
  const timer = useRef(0);
  const show = (input: HTMLInputElement) => {
    if (document.activeElement !== input) input.value = inputOfName(value);
  };
  useElementEffect(field, show, [value]);
  const report = () => {
    // The user may have opened another view during the pause.
    if (field.current?.isConnected) onChange(nameOfInput(field.current.value) || undefined);
  };
  const onInput = () => {
    clearTimeout(timer.current);
    timer.current = window.setTimeout(report, PAUSE_MS);
  };
  return (
    <input
      ref={field}
      class="filter"
      type="search"
      aria-label={label}
      placeholder={label}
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
  const { size, showPrevious } = pages.position;
  const emptied = () => <p class="empty">The {pluralOf(noun)} of this page are gone.</p>;
  return (
    <>
      <Shown of={pages} name={`the ${pluralOf(noun)}`}>
        {size === 0 && showPrevious !== null ? emptied : children}
      </Shown>
      {(pages.data !== undefined || !pages.isWaiting) && (
        <Pager position={pages.position} noun={noun} />
      )}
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
  /** Field of the address that holds the search. It is omitted in dialogs, and if `textOf` returns values. */
  readonly field?: string;
}

/** Returns the rows that a `List` shows for a search. */
export function matchingRows<Row>(
  rows: readonly Row[],
  textOf: (row: Row) => string,
  find: KeyName | undefined,
): readonly Row[] {
  const wanted = find && textOfName(find).toLowerCase();
  return wanted ? rows.filter((row) => textOf(row).toLowerCase().includes(wanted)) : rows;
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
  field,
}: ListProps<Row>) {
  const [fields, setFields] = useFields(field === undefined);
  const [findField, startField] = [field ?? noun, `${field ?? noun}-from`];
  const find = fields[findField];
  const start = Math.max(0, Number.parseInt(fields[startField] ?? "", 10) || 0);
  const found = matchingRows(rows, textOf, find);
  const skipped = start < found.length ? start : 0;
  const shown = found.slice(skipped, skipped + pageRows);
  const showFrom = (start: number) =>
    start >= found.length
      ? null
      : () => setFields({ [startField]: start > 0 ? `${start}` : undefined });
  const position: Position = {
    skipped,
    size: shown.length,
    total: found.length,
    previousLabel: "Previous",
    showPrevious: skipped > 0 ? showFrom(Math.max(0, skipped - pageRows)) : null,
    showNext: showFrom(skipped + pageRows),
  };
  return (
    <section>
      <div class="bar">
        {title !== undefined && <h2>{title}</h2>}
        {(rows.length > pageRows || find !== undefined) && (
          <Filter
            label={`Search the ${pluralOf(noun)}`}
            value={find}
            onChange={(value) => setFields({ [findField]: value, [startField]: undefined })}
          />
        )}
      </div>
      <Table rows={shown} columns={columns} empty={find ? "Nothing matches." : empty} />
      <Pager position={position} noun={noun} />
    </section>
  );
}
