/** Loads a list one page at a time. */
import { useFields } from "./address.ts";
import { bytesOfName, nameOfBytes } from "./key-name.ts";
import { type Loaded, useData } from "./use-data.ts";

export interface Page {
  /** Number of items on this page. */
  readonly size: number;
  /** Number of items on all pages, if it is known. */
  readonly total?: number | undefined;
  /** Cursor of the next page, if there is one. */
  readonly next: string | undefined;
}

/**
 * Returns the cursor in the path that the member gives for the next page. Only the member knows whether there is one,
 * because it also ends a page at a number of bytes.
 */
export function cursorIn(next: string | undefined, field: string): string | undefined {
  const value = next && new RegExp(`[?&]${field}=([^&]*)`).exec(next)?.[1];
  return value && nameOfBytes(bytesOfName(value));
}

/** The place of a page in its list. */
export interface Position {
  /** Number of items before the page. */
  readonly skipped: number;
  readonly size: number;
  readonly total: number | undefined;
  /** "First" if the page was opened by its address, so that the cursor of the previous one is unknown. */
  readonly previousLabel: "Previous" | "First";
  readonly showPrevious: (() => void) | null;
  readonly showNext: (() => void) | null;
}

/** Returns whether a page has all items of its list. */
export function isOnlyPage({ showPrevious, showNext }: Position): boolean {
  return showPrevious === null && showNext === null;
}

export interface Pages<Data> extends Loaded<Data> {
  readonly position: Position;
}

interface PageOptions {
  readonly everyMs?: number;
  readonly version?: unknown;
  /** Field of the address that holds the page. Without it, a new `name` starts at the first page. */
  readonly field?: string | undefined;
}

/** A place is the number of skipped items, a colon and the cursor. The first page has none. */
const PLACE = /^(\d+):(.*)$/s;
const REMEMBERED_MAX = 10_000;

/** The place from which each visited page was reached. It outlives a view, so that "Previous" works after Back. */
const previousPlaces = new Map<string, string | undefined>();

/** Works like `useData`. The cursor of the first page is undefined. */
export function usePages<Data extends Page>(
  name: string,
  load: (cursor: string | undefined, signal: AbortSignal) => Promise<Data>,
  { everyMs, version, field }: PageOptions = {},
): Pages<Data> {
  const [fields, setFields] = useFields(field === undefined);
  const wanted = PLACE.exec(fields[field ?? name] ?? "");
  const cursor = wanted?.[2];
  const read = async (signal: AbortSignal) => ({
    page: await load(cursor, signal),
    place: wanted,
    name,
  });
  const loaded = useData(`${name} ${cursor}`, read, everyMs, version);
  // A page and its position stay while another page of the same list is loaded.
  const shown = loaded.previous?.name === name ? loaded.previous : loaded.data;
  const { page, place = wanted } = shown ?? {};
  const { size = 0, total, next } = page ?? {};
  const skipped = Number(place?.[1] ?? 0);
  const show = (place: string | undefined) =>
    loaded.isWaiting || setFields({ [field ?? name]: place });
  const showNext = (): void => {
    if (previousPlaces.size >= REMEMBERED_MAX) previousPlaces.clear();
    previousPlaces.set(`${name} ${skipped + size}`, place?.[0]);
    show(`${skipped + size}:${next}`);
  };
  const own = `${name} ${skipped}`;
  const position: Position = {
    skipped,
    size,
    total,
    previousLabel: place === null || previousPlaces.has(own) ? "Previous" : "First",
    showPrevious: place === null ? null : () => show(previousPlaces.get(own)),
    showNext: next === undefined ? null : showNext,
  };
  return { ...loaded, data: page, previous: undefined, position };
}
