/**
 * A page of the file, with its overflow pages. Its bytes were checked before and never change, so
 * elements are read without checks.
 *
 *   offset size  header                 leaf element (16 bytes)      branch element (16 bytes)
 *   0      8     page id                0  4  flags (1 = bucket)     0  4  key position
 *   8      2     flags                  4  4  key position           4  4  key bytes
 *   10     2     count of elements      8  4  key bytes              8  8  child page id
 *   12     4     overflow pages         12 4  value bytes
 *
 * Elements follow the header; positions count from the element's own start; all little-endian.
 */
export const PAGE_HEADER_BYTES = 16;
export const ELEMENT_BYTES = 16;
/** Size of the page's own checksum and its tag, which follow the elements (page-checksum.ts). */
export const CHECKSUM_BYTES = 7;
/** Size of the checksum that a page stores for each page that it refers to. */
export const CHILD_CHECKSUM_BYTES = 4;
/** Stands for a checksum that is not known. Checksums of pages are signed 32-bit integers. */
export const NO_CHECKSUM = 0;
export const FLAG_BRANCH = 0x01;
export const FLAG_LEAF = 0x02;
export const FLAG_META = 0x04;
export const FLAG_FREELIST = 0x10;
export const ELEMENT_FLAG_BUCKET = 0x01;
export const COUNT_MAX = 0xffff;
/**
 * First id that is too large. Ids are in signed 32-bit arrays, which allows for 8 TiB with pages of
 * 4096 bytes.
 */
export const PAGE_ID_LIMIT = 0x7fffffff;
/** Greatest depth. No tree of 2^31 pages is deeper, so a longer path is a loop. */
export const DEPTH_MAX = 48;
/** Memory of the objects around a page's bytes, as the cache counts it. */
export const PAGE_OVERHEAD_BYTES = 320;
/** Size above which a run of pages is too long to be copied or cached without need. */
export const LONG_RUN_BYTES = 32 * 1024;
export const KEY_BYTES_MAX = 32768;

const HEADER_WORDS = 4;
const PREFIX_COUNT_MIN = 32;

export { writeUint32 } from "../base/bytes.ts";

export function readInt32(bytes: Uint8Array, at: number): number {
  return bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24);
}

export class Page {
  readonly pageId: number;
  /** Bytes of the whole run. A page inside a bucket's value is shorter. */
  readonly bytes: Uint8Array;
  /** `bytes` as 32-bit words. Headers and elements are aligned. */
  readonly words: Uint32Array;
  readonly isLeaf: boolean;
  readonly count: number;
  /** Number of pages in the run; 0 for a page inside a bucket's value. */
  readonly pageCount: number;
  /** Number of bytes with which all keys of the page begin, if searching knows it. */
  readonly prefixBytes: number;
  /** Index of the word with the first element's key position. */
  readonly #positionWord: number;

  /** `bytes` and `words` are views of the same part of `memory`, by default all of it. */
  constructor(
    pageId: number,
    pageCount: number,
    memory: ArrayBuffer,
    bytes: Uint8Array = new Uint8Array(memory),
    words: Uint32Array = new Uint32Array(memory),
  ) {
    this.pageId = pageId;
    this.pageCount = pageCount;
    this.bytes = bytes;
    this.words = words;
    this.isLeaf = (this.bytes[8]! & FLAG_LEAF) !== 0;
    this.count = this.bytes[10]! | (this.bytes[11]! << 8);
    this.#positionWord = this.isLeaf ? HEADER_WORDS + 1 : HEADER_WORDS;
    this.prefixBytes = this.#sharedPrefix();
  }

  holdsBucket(): boolean {
    for (let i = 0; i < this.count; i++) if (this.isBucket(i)) return true;
    return false;
  }

  keyAt(index: number): number {
    return PAGE_HEADER_BYTES + index * ELEMENT_BYTES + this.words[this.#positionWord + index * 4]!;
  }

  keyBytes(index: number): number {
    return this.words[this.#positionWord + index * 4 + 1]!;
  }

  valueAt(index: number): number {
    return this.keyAt(index) + this.keyBytes(index);
  }

  valueBytes(index: number): number {
    return this.words[HEADER_WORDS + index * 4 + 3]!;
  }

  isBucket(index: number): boolean {
    return (this.words[HEADER_WORDS + index * 4]! & ELEMENT_FLAG_BUCKET) !== 0;
  }

  /** Returns the child of a branch element. It was checked to be a page of the file. */
  child(index: number): number {
    return this.words[HEADER_WORDS + index * 4 + 2]!;
  }

  /**
   * Returns the checksum of the child of a branch element, or of the root page of the bucket in a
   * leaf element. Returns NO_CHECKSUM if the writer of this page did not store it.
   */
  childChecksum(index: number): number {
    const at = this.childChecksumAt(index);
    return at + CHILD_CHECKSUM_BYTES <= this.keyAt(0) ? readInt32(this.bytes, at) : NO_CHECKSUM;
  }

  /** Returns the position of `childChecksum`. A leaf stores checksums only for its buckets. */
  childChecksumAt(index: number): number {
    let slot = index;
    if (this.isLeaf) for (let i = 0; i < index; i++) if (!this.isBucket(i)) slot--;
    const tableEnd = PAGE_HEADER_BYTES + this.count * ELEMENT_BYTES;
    return tableEnd + CHECKSUM_BYTES + slot * CHILD_CHECKSUM_BYTES;
  }

  key(index: number): Uint8Array {
    const at = this.keyAt(index);
    return this.bytes.subarray(at, at + this.keyBytes(index));
  }

  value(index: number): Uint8Array {
    const at = this.valueAt(index);
    return this.bytes.subarray(at, at + this.valueBytes(index));
  }

  /** Compares a key with one of `other`, which may be this page. */
  compareKeys(index: number, other: Page, otherIndex: number): number {
    const at = this.keyAt(index);
    const otherAt = other.keyAt(otherIndex);
    const length = this.keyBytes(index);
    const otherLength = other.keyBytes(otherIndex);
    const shared = Math.min(length, otherLength);
    const bytes = this.bytes;
    const otherBytes = other.bytes;
    let i = 0;
    while (i < shared && bytes[at + i]! === otherBytes[otherAt + i]!) i++;
    return i < shared ? bytes[at + i]! - otherBytes[otherAt + i]! : length - otherLength;
  }

  /**
   * Returns the index of the element with this key, or the complement (~) of the index where it
   * would be inserted.
   */
  search(key: Uint8Array): number {
    if (this.count === 0) return ~0;
    const prefix = this.prefixBytes;
    if (prefix > 0) {
      const outside = this.#comparePrefix(key);
      if (outside !== 0) return outside < 0 ? ~0 : ~this.count;
    }
    const bytes = this.bytes;
    const words = this.words;
    const length = key.length;
    let low = 0;
    let high = this.count - 1;
    while (low <= high) {
      const middle = (low + high) >>> 1;
      const word = this.#positionWord + middle * 4;
      const start = PAGE_HEADER_BYTES + middle * ELEMENT_BYTES + words[word]!;
      const present = words[word + 1]!;
      const shared = Math.min(length, present);
      let i = prefix;
      while (i < shared && key[i]! === bytes[start + i]!) i++;
      const order = i < shared ? key[i]! - bytes[start + i]! : length - present;
      if (order === 0) return middle;
      if (order < 0) high = middle - 1;
      else low = middle + 1;
    }
    return ~low;
  }

  /**
   * Compares the key with the bytes that all keys share. Returns a negative number if it comes
   * before all keys of the page, a positive one if it comes after them.
   */
  #comparePrefix(key: Uint8Array): number {
    const prefix = this.prefixBytes;
    const start = this.keyAt(0);
    const shared = Math.min(key.length, prefix);
    for (let i = 0; i < shared; i++) {
      const order = key[i]! - this.bytes[start + i]!;
      if (order !== 0) return order;
    }
    return key.length < prefix ? -1 : 0;
  }

  #sharedPrefix(): number {
    // For few keys, comparing the shared bytes once costs more than it saves.
    if (this.count < PREFIX_COUNT_MIN) return 0;
    const first = this.keyAt(0);
    const last = this.keyAt(this.count - 1);
    const limit = Math.min(this.keyBytes(0), this.keyBytes(this.count - 1));
    let i = 0;
    while (i < limit && this.bytes[first + i] === this.bytes[last + i]) i++;
    return i;
  }
}
