/** Edits the pages of a closed file in ways that its checksums do not reveal. */
import { decodeBucketValue } from "../bucket-value.ts";
import { decodeMetaPage, EXTENSION_END, encodeMetaPage, META_END } from "../meta.ts";
import { CHECKSUM_BYTES, NO_CHECKSUM, type Page, writeUint32 } from "../page.ts";
import { hasChecksum, writeChecksum } from "../page-checksum.ts";
import { TreeFile } from "../tree-file.ts";
import { walkTree } from "../tree-walk.ts";
import { MemoryFile } from "./memory-file.ts";

export interface StoredRun {
  readonly page: Page;
  /** Position of the run in the file. */
  readonly at: number;
  /** The run as a view of the file's content. */
  readonly bytes: Uint8Array;
}

/** Returns the branches and leaves that the latest state of a valid file uses. */
export function storedRuns(content: Uint8Array): StoredRun[] {
  const options = { readOnly: true, pageCacheBytes: 0 };
  const read = TreeFile.open(new MemoryFile(new Uint8Array(content)), options).beginRead();
  const runs: StoredRun[] = [];
  for (const { page: passing } of walkTree(read.file, read.meta)) {
    const page = read.file.readPage(passing.pageId, NO_CHECKSUM);
    const at = page.pageId * read.meta.pageBytes;
    runs.push({ page, at, bytes: content.subarray(at, at + page.bytes.length) });
  }
  return runs;
}

/** Calls `edit`, which changes `content` in place, and then corrects the checksums of all pages. */
export function editUnnoticed(content: Uint8Array, edit: () => void): void {
  const runs = storedRuns(content);
  edit();
  const checksums = new Map<number, number>();
  for (const { page, bytes } of runs.toReversed()) {
    if (!hasChecksum(bytes)) continue;
    for (let index = 0; index < page.count; index++) {
      const checksum = checksums.get(childOf(page, index));
      if (checksum === undefined || page.childChecksum(index) === NO_CHECKSUM) continue;
      writeUint32(bytes, page.childChecksumAt(index), checksum);
    }
    checksums.set(page.pageId, replaceChecksum(page, bytes));
  }
  const pageBytes = pageBytesOf(runs);
  for (const slot of [0, 1]) {
    const meta = decodeMetaPage(content.subarray(slot * pageBytes, (slot + 1) * pageBytes));
    if (typeof meta === "string" || meta.rootChecksum === NO_CHECKSUM) continue;
    meta.rootChecksum = checksums.get(meta.rootPageId) ?? meta.rootChecksum;
    content.set(encodeMetaPage(meta, slot), slot * pageBytes);
  }
}

/** Changes a file in place to the layout that etcd and cairn 0.2.0 write. */
export function removeChecksums(content: Uint8Array): void {
  shortenGaps(content, 0, META_END);
}

/** Changes a file in place to the layout of cairn 0.3.0, where a page has only its own checksum. */
export function removeChildChecksums(content: Uint8Array): void {
  for (const { page, bytes } of shortenGaps(content, CHECKSUM_BYTES, 188)) {
    replaceChecksum(page, bytes);
  }
}

function shortenGaps(content: Uint8Array, gapBytes: number, metaBytes: number): StoredRun[] {
  const runs = storedRuns(content);
  for (const { page, bytes } of runs) {
    const tableEnd = 16 + 16 * page.count;
    const dataAt = page.count > 0 ? page.keyAt(0) : tableEnd + CHECKSUM_BYTES;
    const shift = dataAt - tableEnd - gapBytes;
    bytes.copyWithin(dataAt - shift, dataAt).fill(0, bytes.length - shift);
    const view = new DataView(bytes.buffer, bytes.byteOffset);
    for (let at = page.isLeaf ? 20 : 16; at < tableEnd; at += 16) {
      view.setUint32(at, view.getUint32(at, true) - shift, true);
    }
  }
  for (const at of [0, pageBytesOf(runs)]) content.fill(0, at + metaBytes, at + EXTENSION_END);
  return runs;
}

function replaceChecksum(page: Page, bytes: Uint8Array): number {
  const tableEnd = 16 + 16 * page.count;
  return writeChecksum(bytes.fill(0, tableEnd, tableEnd + CHECKSUM_BYTES));
}

/** Returns the page that an element refers to, or 0. */
function childOf(page: Page, index: number): number {
  if (!page.isLeaf) return page.child(index);
  const header = page.isBucket(index) ? decodeBucketValue(page.value(index), NO_CHECKSUM) : "";
  return typeof header === "string" ? 0 : header.rootPageId;
}

function pageBytesOf([root]: StoredRun[]): number {
  return root!.at / root!.page.pageId;
}
