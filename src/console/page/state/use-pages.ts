/** Loads a list one page at a time. */
import { useState } from "hono/jsx/dom";
import { type Loaded, useData } from "./use-data.ts";

export interface Page {
  /** Number of items on this page. */
  readonly size: number;
  /** Number of items on all pages, if it is known. */
  readonly total?: number | undefined;
  /** Cursor of the next page, if there is one. */
  readonly next: string | undefined;
}

/** The place of a page in its list. */
export interface Position {
  /** Number of items before the page. */
  readonly skipped: number;
  readonly size: number;
  readonly total: number | undefined;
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

/** The pages after the first one that lead to a page. */
type Trail = readonly { readonly cursor: string; readonly skipped: number }[];

/** Works like `useData`. A new `name` starts at the first page, whose cursor is undefined. */
export function usePages<Data extends Page>(
  name: string,
  load: (cursor: string | undefined, signal: AbortSignal) => Promise<Data>,
  everyMs = 0,
  version: unknown = 0,
): Pages<Data> {
  const [chosen, choose] = useState({ name, trail: [] as Trail });
  const wanted = chosen.name === name ? chosen.trail : [];
  const cursor = wanted.at(-1)?.cursor;
  const read = async (signal: AbortSignal) => ({ page: await load(cursor, signal), trail: wanted });
  const loaded = useData(`${name} ${cursor}`, read, everyMs, version);
  // The position belongs to the page that is shown, even while another one is loaded.
  const { page, trail = wanted } = loaded.data ?? {};
  const { size = 0, total, next } = page ?? {};
  const skipped = trail.at(-1)?.skipped ?? 0;
  const show = (trail: Trail) => () => loaded.isWaiting || choose({ name, trail });
  const showPrevious = trail.length === 0 ? null : show(trail.slice(0, -1));
  const showNext =
    next === undefined ? null : show([...trail, { cursor: next, skipped: skipped + size }]);
  return { ...loaded, data: page, position: { skipped, size, total, showPrevious, showNext } };
}
