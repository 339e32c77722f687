/**
 * Encodes and decodes the meta pages 0 and 1, which name the root. The valid one with the higher
 * transaction id counts. A commit writes page (transaction id mod 2), so the other one survives a
 * torn write.
 *
 *   16 4 magic 0xED0CDAED   32 8 root bucket's page   56 8 high-water mark (pages of the file)
 *   20 4 version 2          40 8 root's sequence      64 8 transaction id
 *   24 4 page size          48 8 freelist's page      72 8 FNV-1a-64 over bytes 16..71
 *   28 4 flags (0)             (all ones: not stored)
 *
 * bbolt fills the rest of the page with zeros. cairn adds:
 *
 *   80 64 copy of bytes 16..79   144 4 CRC-32 of the freelist   148 4 CRC-32 of bytes 80..147
 *   152 16 label (optional)      168 4 CRC-32 of the label
 *   172 12 root of the usage map (optional)   184 4 CRC-32 of bytes 80..143 and 172..183
 *   188 4 checksum of the root page          192 4 CRC-32 of bytes 80..143 and 188..191
 *
 * Without the copy, a flipped bit would look like a torn write and revert a durable commit.
 */

import { assert } from "../base/assert.ts";
import { equalBytes, TWO_32 } from "../base/bytes.ts";
import { crc32 } from "../base/crc32.ts";
import { FLAG_META, NO_CHECKSUM, PAGE_HEADER_BYTES, PAGE_ID_LIMIT } from "./page.ts";
import { readUint64, writePageHeader } from "./page-decode.ts";

export const PAGE_BYTES_MIN = 1024;
export const PAGE_BYTES_MAX = 65536;
/** Value of `freelistPageId` if the free pages are not stored, but found by walking the tree. */
export const NO_FREELIST = -1;
export const META_END = 80;
/** End of the fields that cairn adds. */
export const EXTENSION_END = 196;
export const LABEL_BYTES = 16;

/** Smallest number of pages: two metas and a root. */
const PAGES_MIN = 3;
const MAGIC = 0xed0cdaed;
const VERSION = 2;
const SUM_AT = 72;
const FREELIST_SUM_AT = 144;
const EXTENSION_SUM_AT = 148;
const LABEL_AT = 152;
const LABEL_SUM_AT = 168;
const USAGE_MAP_AT = 172;
const USAGE_MAP_SUM_AT = 184;
const ROOT_CHECKSUM_AT = 188;
const ROOT_SUM_AT = 192;

/** Location and checksum of the directory of a usage map. */
export interface UsageMapRoot {
  readonly pageId: number;
  readonly partCount: number;
  readonly checksum: number;
}

export interface Meta {
  pageBytes: number;
  rootPageId: number;
  /** Checksum of the root page, or NO_CHECKSUM if the writer did not store it. */
  rootChecksum: number;
  rootSequence: number;
  freelistPageId: number;
  /** Null if no freelist is stored, or if its writer stored no checksum. */
  freelistChecksum: number | null;
  /** High-water mark: number of pages that belong to the file, whatever its length is. */
  pageCount: number;
  transactionId: number;
  /** Identifies this file for its owner. It is no part of the data, so snapshots omit it. */
  label?: Uint8Array | undefined;
  /** Present if a usage map is stored in place of the freelist. */
  usageMap?: UsageMapRoot | undefined;
}

/** Like `decodeMeta`, but also uses the fields that cairn adds, if they are valid. */
export function decodeMetaPage(page: Uint8Array): Meta | string {
  const first = decodeMeta(page, 0);
  if (page.length < EXTENSION_END) return first;
  const view = new DataView(page.buffer, page.byteOffset, EXTENSION_END);
  const sum = crc32(page.subarray(META_END, EXTENSION_SUM_AT));
  if (view.getUint32(EXTENSION_SUM_AT, true) !== sum) return first;
  const copy = page.subarray(META_END, FREELIST_SUM_AT);
  const isStale = !equalBytes(copy, page.subarray(PAGE_HEADER_BYTES, META_END));
  if (typeof first !== "string" && isStale) return first;
  const meta = decodeMeta(page, META_END - PAGE_HEADER_BYTES);
  if (typeof meta === "string") return meta;
  if (meta.freelistPageId !== NO_FREELIST) {
    meta.freelistChecksum = view.getUint32(FREELIST_SUM_AT, true);
  }
  // The checksum of zeros is not zero, so a page without a label fails this check.
  const label = new Uint8Array(page.subarray(LABEL_AT, LABEL_SUM_AT));
  if (view.getUint32(LABEL_SUM_AT, true) === crc32(label)) meta.label = label;
  if (view.getUint32(USAGE_MAP_SUM_AT, true) === fieldSum(page, USAGE_MAP_AT, USAGE_MAP_SUM_AT)) {
    meta.usageMap = {
      pageId: view.getUint32(USAGE_MAP_AT, true),
      partCount: view.getUint32(USAGE_MAP_AT + 4, true),
      checksum: view.getUint32(USAGE_MAP_AT + 8, true),
    };
  }
  if (view.getUint32(ROOT_SUM_AT, true) === fieldSum(page, ROOT_CHECKSUM_AT, ROOT_SUM_AT)) {
    meta.rootChecksum = view.getInt32(ROOT_CHECKSUM_AT, true);
  }
  return meta;
}

/** Returns the meta in the page at bytes[at], or a text that says what is wrong. */
export function decodeMeta(bytes: Uint8Array, at: number): Meta | string {
  if (bytes.length - at < META_END) return "is truncated";
  const view = new DataView(bytes.buffer, bytes.byteOffset + at, META_END);
  if (view.getUint32(16, true) !== MAGIC) return "is not a bbolt meta page (invalid magic number)";
  if (view.getUint32(20, true) !== VERSION)
    return `has unsupported version ${view.getUint32(20, true)}`;
  const [high, low] = fnv1a64(bytes, at + PAGE_HEADER_BYTES, at + SUM_AT);
  if (view.getUint32(SUM_AT, true) !== low || view.getUint32(SUM_AT + 4, true) !== high) {
    return "has a wrong checksum";
  }
  const noFreelist =
    view.getUint32(48, true) === TWO_32 - 1 && view.getUint32(52, true) === TWO_32 - 1;
  const meta: Meta = {
    pageBytes: view.getUint32(24, true),
    rootPageId: readUint64(view, 32),
    rootChecksum: NO_CHECKSUM,
    rootSequence: readUint64(view, 40),
    freelistPageId: noFreelist ? NO_FREELIST : readUint64(view, 48),
    freelistChecksum: null,
    pageCount: readUint64(view, 56),
    transactionId: readUint64(view, 64),
  };
  return metaProblem(meta) ?? meta;
}

function metaProblem(meta: Meta): string | null {
  const { pageBytes, pageCount } = meta;
  if (
    pageBytes < PAGE_BYTES_MIN ||
    pageBytes > PAGE_BYTES_MAX ||
    (pageBytes & (pageBytes - 1)) !== 0
  ) {
    return `has an invalid page size of ${pageBytes} bytes`;
  }
  if (pageCount < PAGES_MIN || pageCount > PAGE_ID_LIMIT)
    return `has an invalid page count of ${pageCount}`;
  if (meta.rootPageId < 2 || meta.rootPageId >= pageCount)
    return "has a root page outside the file";
  if (meta.freelistPageId !== NO_FREELIST) {
    if (meta.freelistPageId < 2 || meta.freelistPageId >= pageCount) {
      return "has a freelist page outside the file";
    }
  }
  if (meta.transactionId > Number.MAX_SAFE_INTEGER) return "has an invalid transaction ID";
  if (meta.rootSequence > Number.MAX_SAFE_INTEGER) return "has an invalid sequence number";
  return null;
}

/** Encodes a whole meta page with the id `pageId` (0 or 1). */
export function encodeMetaPage(meta: Meta, pageId: number): Uint8Array {
  assert(metaProblem(meta) === null, `meta: ${metaProblem(meta)}`);
  const bytes = new Uint8Array(new ArrayBuffer(meta.pageBytes));
  writePageHeader(bytes, { pageId, flags: FLAG_META, count: 0, overflow: 0 });
  const view = new DataView(bytes.buffer);
  view.setUint32(16, MAGIC, true);
  view.setUint32(20, VERSION, true);
  view.setUint32(24, meta.pageBytes, true);
  writeUint64(view, 32, meta.rootPageId);
  writeUint64(view, 40, meta.rootSequence);
  if (meta.freelistPageId === NO_FREELIST) bytes.fill(0xff, 48, 56);
  else writeUint64(view, 48, meta.freelistPageId);
  writeUint64(view, 56, meta.pageCount);
  writeUint64(view, 64, meta.transactionId);
  const [high, low] = fnv1a64(bytes, PAGE_HEADER_BYTES, SUM_AT);
  view.setUint32(SUM_AT, low, true);
  view.setUint32(SUM_AT + 4, high, true);
  bytes.copyWithin(META_END, PAGE_HEADER_BYTES, META_END);
  view.setUint32(FREELIST_SUM_AT, meta.freelistChecksum ?? 0, true);
  view.setUint32(EXTENSION_SUM_AT, crc32(bytes.subarray(META_END, EXTENSION_SUM_AT)), true);
  if (meta.label !== undefined) {
    assert(meta.label.length === LABEL_BYTES, "length of a label");
    bytes.set(meta.label, LABEL_AT);
    view.setUint32(LABEL_SUM_AT, crc32(meta.label), true);
  }
  if (meta.usageMap !== undefined) {
    view.setUint32(USAGE_MAP_AT, meta.usageMap.pageId, true);
    view.setUint32(USAGE_MAP_AT + 4, meta.usageMap.partCount, true);
    view.setUint32(USAGE_MAP_AT + 8, meta.usageMap.checksum, true);
    view.setUint32(USAGE_MAP_SUM_AT, fieldSum(bytes, USAGE_MAP_AT, USAGE_MAP_SUM_AT), true);
  }
  view.setInt32(ROOT_CHECKSUM_AT, meta.rootChecksum, true);
  view.setUint32(ROOT_SUM_AT, fieldSum(bytes, ROOT_CHECKSUM_AT, ROOT_SUM_AT), true);
  return bytes;
}

/** Covers the copy of bbolt's fields as well, which ties the field to this transaction. */
function fieldSum(page: Uint8Array, start: number, end: number): number {
  const copySum = crc32(page.subarray(META_END, FREELIST_SUM_AT));
  return crc32(page.subarray(start, end), copySum);
}

export function writeUint64(view: DataView, at: number, value: number): void {
  view.setUint32(at, value >>> 0, true);
  view.setUint32(at + 4, Math.floor(value / TWO_32), true);
}

/** FNV-1a with 64 bits, as two halves [high, low]. The prime is 2^40 + 0x1b3. */
function fnv1a64(bytes: Uint8Array, start: number, end: number): [number, number] {
  let high = 0xcbf29ce4;
  let low = 0x84222325;
  for (let i = start; i < end; i++) {
    low = (low ^ bytes[i]!) >>> 0;
    const product = low * 0x1b3;
    const carry = Math.floor(product / TWO_32);
    high = (high * 0x1b3 + carry + ((low << 8) >>> 0)) % TWO_32;
    low = product >>> 0;
  }
  return [high, low];
}
