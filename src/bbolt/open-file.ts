/** Opens a file: finds the newest meta page and the page size, or creates an empty database. */
import { assert } from "../base/assert.ts";
import { budget, type Steps } from "../base/budget.ts";
import type { DiskFile } from "../io/index.ts";
import type { Freelist } from "./freelist.ts";
import { decodeFreelist, freelistChecksum } from "./freelist-page.ts";
import {
  decodeMetaPage,
  EXTENSION_END,
  encodeMetaPage,
  type Meta,
  NO_FREELIST,
  PAGE_BYTES_MAX,
  PAGE_BYTES_MIN,
} from "./meta.ts";
import { FLAG_FREELIST, FLAG_LEAF, type Page } from "./page.ts";
import { PageBitmap } from "./page-bitmap.ts";
import { writeChecksum } from "./page-checksum.ts";
import { writePageHeader } from "./page-decode.ts";
import type { PagedFile } from "./paged-file.ts";
import { PassingMemory } from "./passing-memory.ts";
import { ReachWalk } from "./reachable.ts";
import { TreeDamage } from "./tree-damage.ts";
import { UsageMap } from "./usage-map.ts";

const FREELIST_PAGE = 2;
const ROOT_PAGE = 3;
const FIRST_PAGES = 4;
/** Cost of adding one page to the freelist. */
const PAGE_ID_UNITS = 0.05;

/**
 * Returns the newest valid meta. Throws TreeDamage if there is none, or if the file is shorter than
 * it says.
 */
export function readNewestMeta(file: DiskFile): Meta {
  const first = readMetaAt(file, 0);
  let second: Meta | string;
  if (typeof first !== "string") second = readMetaAt(file, first.pageBytes);
  else second = searchSecondMeta(file);
  const meta = newer(first, second);
  if (typeof meta === "string") {
    const reason = `both meta pages are corrupt: the one at offset 0 ${first}; the other ${second}`;
    throw new TreeDamage(file.path, 0, reason);
  }
  const needed = meta.pageCount * meta.pageBytes;
  const present = file.sizeBytes();
  if (present < needed) {
    const reason = `the file is truncated: it has ${present} bytes but needs ${needed}`;
    throw new TreeDamage(file.path, Math.floor(present / meta.pageBytes), reason);
  }
  return meta;
}

/**
 * Returns whether the creation of the file was cut off: it has at most its first pages, and no
 * meta.
 */
export function isUnfinishedCreation(file: DiskFile, pageBytes: number): boolean {
  const size = file.sizeBytes();
  if (size > FIRST_PAGES * pageBytes) return false;
  const bytes = new Uint8Array(2 * pageBytes);
  const count = file.readAt(bytes, 0, bytes.length, 0);
  for (let i = 0; i < count; i++) if (bytes[i] !== 0) return false;
  return true;
}

/**
 * Writes and syncs an empty database. The metas come last, so a valid one proves that the rest is
 * there.
 */
export function createEmpty(file: DiskFile, pageBytes: number, initialBytes: number): void {
  const usable = pageBytes >= PAGE_BYTES_MIN && pageBytes <= PAGE_BYTES_MAX;
  assert(
    usable && (pageBytes & (pageBytes - 1)) === 0,
    "a page size is a power of two up to 64 KiB",
  );
  const freelist = new Uint8Array(pageBytes);
  writePageHeader(freelist, { pageId: FREELIST_PAGE, flags: FLAG_FREELIST, count: 0, overflow: 0 });
  const root = new Uint8Array(pageBytes);
  writePageHeader(root, { pageId: ROOT_PAGE, flags: FLAG_LEAF, count: 0, overflow: 0 });
  writeChecksum(root);
  const position = FREELIST_PAGE * pageBytes;
  file.writeManyAt([freelist, root], position);
  file.syncNow();
  const meta: Meta = {
    pageBytes,
    rootPageId: ROOT_PAGE,
    rootSequence: 0,
    freelistPageId: FREELIST_PAGE,
    freelistChecksum: freelistChecksum(freelist),
    pageCount: FIRST_PAGES,
    transactionId: 0,
  };
  const second = { ...meta, transactionId: 1 };
  file.writeManyAt([encodeMetaPage(meta, 0), encodeMetaPage(second, 1)], 0);
  file.syncNow();
  // This comes last: a file longer than its first pages is known to have had valid metas.
  if (initialBytes > FIRST_PAGES * pageBytes) file.preallocate(initialBytes);
}

/** What a file stores about its free pages. */
export interface StoredFreePages {
  /** Number of pages that the freelist takes, or 0 if none is stored or it is corrupt. */
  readonly freelistPageCount: number;
  readonly usageMap: UsageMap | null;
}

/** Fills the freelist from the stored list, from the usage map, or else by a walk over the tree. */
export function* loadFreelist(
  paged: PagedFile,
  meta: Meta,
  freelist: Freelist,
): Steps<StoredFreePages> {
  const read = (length: number, position: number): Uint8Array => {
    const bytes = new Uint8Array(length);
    paged.readRaw(bytes, 0, length, position);
    return bytes;
  };
  const stored = meta.freelistPageId === NO_FREELIST ? "is not stored" : decodeFreelist(read, meta);
  if (typeof stored === "string") {
    const usageMap = UsageMap.read(read, meta);
    if (usageMap === null) yield* rebuildFreelist(paged, meta, freelist);
    else {
      const own = new PageBitmap();
      for (const id of usageMap.pageIds()) own.add(id);
      yield* freeUnused(meta, freelist, (id) => usageMap.isUsed(id) || own.has(id));
    }
    return { freelistPageCount: 0, usageMap };
  }
  for (const id of stored.ids) {
    if (!freelist.addFree(id)) {
      throw paged.damage(meta.freelistPageId, `the freelist contains page ${id} twice`);
    }
  }
  return { freelistPageCount: stored.pageCount, usageMap: null };
}

/** Finds the free pages: all to which nothing refers. */
function* rebuildFreelist(paged: PagedFile, meta: Meta, freelist: Freelist): Steps<void> {
  const used = new PageBitmap();
  const memory = new PassingMemory();
  const walk = new ReachWalk(
    {
      visit(pageId: number): Page {
        const page = paged.readPage(pageId, memory);
        for (let id = pageId; id < pageId + page.pageCount; id++) {
          if (!used.add(id)) throw paged.damage(id, "is used twice");
        }
        return page;
      },
      badBucket(page: Page, reason: string): void {
        throw paged.damage(page.pageId, reason);
      },
    },
    meta.rootPageId,
  );
  while (!walk.step()) yield;
  yield* freeUnused(meta, freelist, (id) => used.has(id));
}

function* freeUnused(meta: Meta, freelist: Freelist, isUsed: (id: number) => boolean): Steps<void> {
  for (let id = 2; id < meta.pageCount; id++) {
    if (!isUsed(id)) freelist.addFree(id);
    budget.spend(PAGE_ID_UNITS);
    if (budget.isSpent()) yield;
  }
}

function readMetaAt(file: DiskFile, position: number): Meta | string {
  const bytes = new Uint8Array(EXTENSION_END);
  const count = file.readAt(bytes, 0, EXTENSION_END, position);
  return decodeMetaPage(bytes.subarray(0, count));
}

/**
 * Searches the second meta at every page size, because the first one is unreadable and the size
 * unknown.
 */
function searchSecondMeta(file: DiskFile): Meta | string {
  let reason = "was not found at any supported page size";
  for (let pageBytes = PAGE_BYTES_MIN; pageBytes <= PAGE_BYTES_MAX; pageBytes *= 2) {
    const meta = readMetaAt(file, pageBytes);
    if (typeof meta !== "string" && meta.pageBytes === pageBytes) return meta;
    if (typeof meta === "string" && pageBytes === 4096) reason = `${meta} (at offset 4096)`;
  }
  return reason;
}

function newer(first: Meta | string, second: Meta | string): Meta | string {
  if (typeof first === "string") return second;
  if (typeof second === "string" || second.pageBytes !== first.pageBytes) return first;
  return second.transactionId > first.transactionId ? second : first;
}
