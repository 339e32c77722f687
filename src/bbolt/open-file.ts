/** Opens a file: finds the newest meta page and the page size, or creates an empty database. */
import { assert } from "../base/assert.ts";
import type { DiskFile } from "../io/index.ts";
import { freelistChecksum } from "./freelist-page.ts";
import {
  decodeMetaPage,
  EXTENSION_END,
  encodeMetaPage,
  type Meta,
  PAGE_BYTES_MAX,
  PAGE_BYTES_MIN,
} from "./meta.ts";
import { FLAG_FREELIST, FLAG_LEAF } from "./page.ts";
import { writeChecksum } from "./page-checksum.ts";
import { writePageHeader } from "./page-decode.ts";
import { isUnreadable } from "./paged-file.ts";
import { TreeDamage } from "./tree-damage.ts";

const FREELIST_PAGE = 2;
const ROOT_PAGE = 3;
const FIRST_PAGES = 4;

/**
 * Returns the newest valid meta. Throws TreeDamage if there is none, or if the file is shorter than
 * it says.
 */
export function readNewestMeta(file: DiskFile): Meta {
  const [first, second] = readMetas(file);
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

/** Returns whether a meta page is invalid. It may have been that of the last commit. */
export function hasInvalidMeta(file: DiskFile): boolean {
  return readMetas(file).some((meta) => typeof meta === "string");
}

/** Returns both metas in the order of their pages, or for each a text that says what is wrong. */
export function readMetas(file: DiskFile): [Meta | string, Meta | string] {
  const first = readMetaAt(file, 0);
  const second =
    typeof first === "string" ? searchSecondMeta(file) : readMetaAt(file, first.pageBytes);
  return [first, second];
}

/**
 * Returns whether the creation of the file was cut off: it has at most its first pages, and no
 * meta.
 */
export function isUnfinishedCreation(file: DiskFile, pageBytes: number): boolean {
  const size = file.sizeBytes();
  if (size === 0) return true;
  if (size > FIRST_PAGES * pageBytes) return false;
  const bytes = new Uint8Array(2 * pageBytes);
  try {
    file.readAt(bytes, 0, bytes.length, 0);
  } catch (error) {
    if (isUnreadable(error)) return false;
    throw error;
  }
  return bytes.every((byte) => byte === 0);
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
  const rootChecksum = writeChecksum(root);
  const position = FREELIST_PAGE * pageBytes;
  file.writeManyAt([freelist, root], position);
  file.syncNow();
  const meta: Meta = {
    pageBytes,
    rootPageId: ROOT_PAGE,
    rootChecksum,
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

function readMetaAt(file: DiskFile, position: number): Meta | string {
  const bytes = new Uint8Array(EXTENSION_END);
  try {
    return decodeMetaPage(bytes.subarray(0, file.readAt(bytes, 0, EXTENSION_END, position)));
  } catch (error) {
    if (isUnreadable(error)) return `cannot be read from the disk: ${error.code}`;
    throw error;
  }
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
