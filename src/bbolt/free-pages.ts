/** Finds the free pages of a state: in its freelist, in its usage map, or by a walk over its tree. */
import { budget, type Steps } from "../base/budget.ts";
import type { Freelist } from "./freelist.ts";
import { decodeFreelist } from "./freelist-page.ts";
import { type Meta, NO_FREELIST } from "./meta.ts";
import { PageBitmap } from "./page-bitmap.ts";
import type { PagedFile } from "./paged-file.ts";
import { walkTree } from "./tree-walk.ts";
import { UsageMap } from "./usage-map.ts";

const META_PAGES = 2;
/** Cost of looking at one page ID. */
export const PAGE_ID_UNITS = 0.05;

/** The pages that the tree of a state does not use. */
export interface FreePages {
  /** Includes the pages of the usage map, but not those of the freelist. */
  readonly free: PageBitmap;
  /** Number of pages that the stored freelist takes, or 0. */
  readonly freelistPageCount: number;
  readonly usageMap: UsageMap | null;
}

/**
 * Reads the freelist or the usage map. Returns null if the state has neither, or if the map is
 * corrupt, and a text if the freelist is corrupt.
 */
export function* readFreePages(
  file: PagedFile,
  meta: Readonly<Meta>,
): Steps<FreePages | string | null> {
  if (meta.freelistPageId === NO_FREELIST) {
    const usageMap = UsageMap.read(file.readOrZeros, meta);
    if (usageMap === null) return null;
    const free = yield* unusedPages(meta, (id) => usageMap.isUsed(id));
    return { free, freelistPageCount: 0, usageMap };
  }
  const stored = decodeFreelist(file.readOrZeros, meta);
  if (typeof stored === "string") return stored;
  const free = new PageBitmap();
  for (const id of stored.ids) if (!free.add(id)) return `contains page ${id} twice`;
  return { free, freelistPageCount: stored.pageCount, usageMap: null };
}

/**
 * Returns whether a state has a freelist without a checksum. Such a list is never used, because an
 * earlier version of it would make a commit overwrite pages of the tree.
 */
export function hasUnverifiableFreelist(meta: Readonly<Meta>): boolean {
  return meta.freelistPageId !== NO_FREELIST && meta.freelistChecksum === null;
}

/** Fills the freelist of a file that is being opened. Throws TreeDamage. */
export function* loadFreelist(
  file: PagedFile,
  meta: Readonly<Meta>,
  freelist: Freelist,
): Steps<FreePages> {
  const stored = hasUnverifiableFreelist(meta) ? null : yield* readFreePages(file, meta);
  const isStored = stored !== null && typeof stored !== "string";
  const found = isStored ? stored : yield* findFreePages(file, meta);
  const mapPages = new Set(found.usageMap?.pageIds());
  for (let id = found.free.next(0); id >= 0; id = found.free.next(id + 1)) {
    if (!mapPages.has(id)) freelist.addFree(id);
    budget.spend(PAGE_ID_UNITS);
    if (budget.isSpent()) yield;
  }
  return found;
}

function* findFreePages(file: PagedFile, meta: Readonly<Meta>): Steps<FreePages> {
  const used = new PageBitmap();
  for (const { page } of walkTree(file, meta)) {
    for (let id = page.pageId; id < page.pageId + page.pageCount; id++) {
      if (!used.add(id)) throw file.damage(id, "is used twice");
    }
    if (budget.isSpent()) yield;
  }
  const free = yield* unusedPages(meta, (id) => used.has(id));
  return { free, freelistPageCount: 0, usageMap: null };
}

function* unusedPages(meta: Readonly<Meta>, isUsed: (id: number) => boolean): Steps<PageBitmap> {
  const free = new PageBitmap();
  for (let id = META_PAGES; id < meta.pageCount; id++) {
    if (!isUsed(id)) free.add(id);
    budget.spend(PAGE_ID_UNITS);
    if (budget.isSpent()) yield;
  }
  return free;
}
