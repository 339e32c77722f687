/**
 * Stores which pages the tree uses, for files whose freelist is too long to be written with every
 * commit. Without it, opening such a file would read the whole tree.
 *
 * The map has one bit for each page. It is split into parts of one page, and a commit writes only
 * the parts that changed, together with a directory of all parts. The tree does not refer to these
 * pages, so other programs consider them free, and drop the map with their next commit.
 */
import { crc32 } from "../base/crc32.ts";
import type { Freelist } from "./freelist.ts";
import type { RawReader } from "./freelist-page.ts";
import type { Meta, UsageMapRoot } from "./meta.ts";

const META_PAGES = 2;
/** A directory entry holds the page ID and the checksum of a part. */
const ENTRY_BYTES = 8;

interface Part {
  readonly pageId: number;
  readonly checksum: number;
  readonly words: Int32Array;
}

export interface MapPage {
  readonly pageId: number;
  readonly bytes: Uint8Array;
}

/** The part of a write transaction that storing a map needs. */
export interface PageAllocator {
  allocate(pageCount: number): number;
  free(pageId: number, pageCount: number): void;
}

/** One stored version of the map. It never changes, and shares unchanged parts with the next one. */
export class UsageMap {
  readonly root: UsageMapRoot;
  readonly #parts: readonly Part[];
  readonly #directory: Uint8Array;
  readonly #pageBytes: number;

  private constructor(parts: readonly Part[], directoryPageId: number, pageBytes: number) {
    const directory = new Uint8Array(directoryPages(parts.length, pageBytes) * pageBytes);
    const view = new DataView(directory.buffer);
    for (let index = 0; index < parts.length; index++) {
      view.setUint32(index * ENTRY_BYTES, parts[index]!.pageId, true);
      view.setUint32(index * ENTRY_BYTES + 4, parts[index]!.checksum, true);
    }
    this.root = { pageId: directoryPageId, partCount: parts.length, checksum: crc32(directory) };
    this.#parts = parts;
    this.#directory = directory;
    this.#pageBytes = pageBytes;
  }

  /** Reads the map of a state. Returns null if it has none, or if the map is corrupt. */
  static read(read: RawReader, meta: Readonly<Meta>): UsageMap | null {
    const { usageMap: root, pageBytes, pageCount } = meta;
    if (root === undefined) return null;
    const pages = directoryPages(root.partCount, pageBytes);
    if (root.pageId + pages > pageCount || root.partCount > partsFor(pageCount, pageBytes)) {
      return null;
    }
    const directory = read(pages * pageBytes, root.pageId * pageBytes);
    if (crc32(directory) !== root.checksum) return null;
    const view = new DataView(directory.buffer);
    const parts: Part[] = [];
    for (let at = 0; at < root.partCount * ENTRY_BYTES; at += ENTRY_BYTES) {
      const pageId = view.getUint32(at, true);
      const checksum = view.getUint32(at + 4, true);
      const bytes = read(pageBytes, pageId * pageBytes);
      if (crc32(bytes) !== checksum) return null;
      parts.push({ pageId, checksum, words: new Int32Array(bytes.buffer) });
    }
    return new UsageMap(parts, root.pageId, pageBytes);
  }

  /**
   * Returns the map of a transaction that has finished its tree, and the pages to write for it.
   * `previous` is the map that the transaction started with.
   */
  static plan(
    previous: UsageMap | null,
    freelist: Freelist,
    allocator: PageAllocator,
    { pageBytes, pageCount }: Pick<Meta, "pageBytes" | "pageCount">,
  ): { map: UsageMap; changed: MapPage[] } {
    const before = previous === null ? [] : previous.#parts;
    const used = usedPages(freelist, previous, pageBytes, pageCount);
    const wordCount = pageBytes >> 2;
    // A part that stayed above this page would keep a defragmentation from shortening the file.
    const tailPageId = pageCount - freelist.freePages;
    const parts: Part[] = [];
    const changed: MapPage[] = [];
    for (let index = 0; index < partsFor(pageCount, pageBytes); index++) {
      const part = before[index];
      const at = index * wordCount;
      if (part !== undefined && part.pageId < tailPageId && startsWith(used, at, part.words)) {
        parts.push(part);
        continue;
      }
      const words = used.slice(at, at + wordCount);
      const bytes = new Uint8Array(words.buffer);
      const pageId = allocator.allocate(1);
      parts.push({ pageId, checksum: crc32(bytes), words });
      changed.push({ pageId, bytes });
    }
    if (previous !== null) previous.#freeExcept(parts, allocator);
    const pageId = allocator.allocate(directoryPages(parts.length, pageBytes));
    const map = new UsageMap(parts, pageId, pageBytes);
    changed.push({ pageId, bytes: map.#directory });
    return { map, changed };
  }

  /** Number of pages that store this map. */
  get pageCount(): number {
    return this.#parts.length + this.#directory.length / this.#pageBytes;
  }

  /** Returns whether the tree uses the page. */
  isUsed(pageId: number): boolean {
    const pagesPerPart = this.#pageBytes * 8;
    const part = this.#parts[Math.floor(pageId / pagesPerPart)];
    if (part === undefined) return false;
    return (part.words[(pageId % pagesPerPart) >>> 5]! & (1 << (pageId & 31))) !== 0;
  }

  /** Returns the pages that store this map, by page ID. */
  pages(): Map<number, Uint8Array> {
    const pageBytes = this.#pageBytes;
    const pages = new Map<number, Uint8Array>();
    for (const { pageId, words } of this.#parts) pages.set(pageId, new Uint8Array(words.buffer));
    for (let at = 0; at < this.#directory.length; at += pageBytes) {
      pages.set(this.root.pageId + at / pageBytes, this.#directory.subarray(at, at + pageBytes));
    }
    return pages;
  }

  /** Returns the IDs of the pages that store this map. */
  *pageIds(): Iterable<number> {
    for (const { pageId } of this.#parts) yield pageId;
    const pages = this.#directory.length / this.#pageBytes;
    for (let index = 0; index < pages; index++) yield this.root.pageId + index;
  }

  /** Frees the pages of this map, when the freelist is stored in its place. */
  free(allocator: PageAllocator): void {
    this.#freeExcept([], allocator);
  }

  #freeExcept(kept: readonly Part[], allocator: PageAllocator): void {
    for (let index = 0; index < this.#parts.length; index++) {
      const part = this.#parts[index]!;
      if (kept[index] !== part) allocator.free(part.pageId, 1);
    }
    allocator.free(this.root.pageId, this.#directory.length / this.#pageBytes);
  }
}

function partsFor(pageCount: number, pageBytes: number): number {
  return Math.ceil(pageCount / (pageBytes * 8));
}

function directoryPages(partCount: number, pageBytes: number): number {
  return Math.ceil((partCount * ENTRY_BYTES) / pageBytes);
}

/** Reused by all commits, because a new array buffer for each would cause full garbage collections. */
let scratch = new Int32Array(0);

/** Returns a bit for each page that the tree uses. The result is valid until the next call. */
function usedPages(
  freelist: Freelist,
  map: UsageMap | null,
  pageBytes: number,
  pageCount: number,
): Int32Array {
  const wordCount = partsFor(pageCount, pageBytes) * (pageBytes >> 2);
  if (scratch.length < wordCount) scratch = new Int32Array(wordCount);
  const used = scratch.subarray(0, wordCount);
  const lastWord = pageCount >>> 5;
  used.fill(-1, 0, lastWord).fill(0, lastWord);
  if (lastWord < wordCount) used[lastWord] = ~(-1 << (pageCount & 31));
  used[0]! &= -1 << META_PAGES;
  freelist.clearListed(used);
  for (const pageId of map?.pageIds() ?? []) used[pageId >>> 5]! &= ~(1 << (pageId & 31));
  return used;
}

function startsWith(words: Int32Array, at: number, expected: Int32Array): boolean {
  for (let i = 0; i < expected.length; i++) if (words[at + i] !== expected[i]) return false;
  return true;
}
