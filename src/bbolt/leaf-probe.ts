/**
 * Finds the leaf that occupies a given page, so that a random page selects a leaf in proportion to its size.
 *
 * Only the start of each entry is read, and no checksum is verified. The file may also change between two steps. The
 * entries are therefore only hints, which the caller must confirm from another source.
 */
import { budget, type Steps } from "../base/budget.ts";
import { ELEMENT_BYTES, FLAG_LEAF, PAGE_HEADER_BYTES, readInt32 } from "./page.ts";
import { readPageHeader } from "./page-decode.ts";

export interface ProbedFile {
  readonly pageBytes: number;
  readonly pageCount: number;
  /** Fills `target`, or returns false if the position is in a free page or cannot be read. */
  read(target: Uint8Array, position: number): boolean;
}

/** `bytesPerPage` is the entry's size divided by the number of pages in its leaf. The arrays are reused. */
export type EntryVisitor = (key: Uint8Array, valueStart: Uint8Array, bytesPerPage: number) => void;

/** Maximum distance from the given page to the start of its leaf. */
const RUN_PAGES_MAX = 8192;

export class LeafProbe {
  readonly #file: ProbedFile;
  readonly #header = new Uint8Array(PAGE_HEADER_BYTES);
  readonly #firstPage: Uint8Array;
  readonly #entry: Uint8Array;

  constructor(file: ProbedFile) {
    this.#file = file;
    this.#firstPage = new Uint8Array(file.pageBytes);
    this.#entry = new Uint8Array(file.pageBytes);
  }

  /** Visits the entries of the leaf, or nothing if the page is free or belongs to something else. */
  *visit(pageId: number, visitor: EntryVisitor): Steps<void> {
    const file = this.#file;
    // Only the first page of a run has a header, which begins with that page's ID.
    for (let first = pageId; first > Math.max(0, pageId - RUN_PAGES_MAX); first--) {
      if (!file.read(this.#header, first * file.pageBytes)) return;
      const { pageId: storedId, flags, count, overflow } = readPageHeader(this.#header);
      if (budget.isSpent()) yield;
      if (storedId !== first) continue;
      if (flags === FLAG_LEAF && first + overflow >= pageId) {
        yield* this.#visitEntries(first * file.pageBytes, count, overflow + 1, visitor);
      }
      return;
    }
  }

  *#visitEntries(start: number, count: number, pages: number, visitor: EntryVisitor): Steps<void> {
    const page = this.#firstPage;
    if (!this.#file.read(page, start)) return;
    const tableEnd = Math.min(page.length, PAGE_HEADER_BYTES + count * ELEMENT_BYTES);
    for (let element = PAGE_HEADER_BYTES; element < tableEnd; element += ELEMENT_BYTES) {
      if (budget.isSpent()) yield;
      const at = element + (readInt32(page, element + 4) >>> 0);
      const keyBytes = readInt32(page, element + 8) >>> 0;
      const bytes = keyBytes + (readInt32(page, element + 12) >>> 0);
      if (at + bytes > pages * page.length) return;
      const isInPage = at + bytes <= page.length;
      const entry = isInPage ? page.subarray(at, at + bytes) : this.#entry.subarray(0, bytes);
      if (!isInPage && !this.#file.read(entry, start + at)) return;
      budget.spend(1);
      const bytesPerPage = (ELEMENT_BYTES + bytes) / pages;
      visitor(entry.subarray(0, keyBytes), entry.subarray(keyBytes), bytesPerPage);
    }
  }
}
