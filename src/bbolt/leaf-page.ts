/** Writes entries of a leaf Node as a leaf page, or as the page inside a bucket's value. */

import type { Node } from "./node.ts";
import { ELEMENT_BYTES, ELEMENT_FLAG_BUCKET, FLAG_LEAF, PAGE_HEADER_BYTES, Page } from "./page.ts";
import { CHECKSUM_BYTES, writeChecksum } from "./page-checksum.ts";
import { writePageHeader } from "./page-decode.ts";

/** Writes entries [from, to) as a run of pages. */
export function encodeLeafPage(
  node: Node,
  from: number,
  to: number,
  pageId: number,
  pageCount: number,
  pageBytes: number,
): Page {
  const memory = new ArrayBuffer(pageCount * pageBytes);
  const header = { pageId, flags: FLAG_LEAF, count: to - from, overflow: pageCount - 1 };
  writePageHeader(memory, header);
  writeLeafElements(node, from, to, memory, CHECKSUM_BYTES);
  const page = new Page(pageId, pageCount, memory);
  writeChecksum(page.bytes);
  return page;
}

/**
 * Writes the whole node as the page inside a bucket's value, padded to full words. Only
 * `node.encodedBytes` of it count.
 */
export function encodeInlinePage(node: Node): Uint8Array {
  const memory = new ArrayBuffer((node.encodedBytes + 3) & ~3);
  writePageHeader(memory, { pageId: 0, flags: FLAG_LEAF, count: node.count, overflow: 0 });
  writeLeafElements(node, 0, node.count, memory, 0);
  return new Uint8Array(memory, 0, node.encodedBytes);
}

function writeLeafElements(
  node: Node,
  from: number,
  to: number,
  memory: ArrayBuffer,
  gapBytes: number,
): void {
  const words = new Uint32Array(memory);
  const bytes = new Uint8Array(memory);
  const heap = node.bytes;
  let end = PAGE_HEADER_BYTES + (to - from) * ELEMENT_BYTES + gapBytes;
  // Neighbours in the page are usually neighbours in the heap, so they are copied together.
  let pieceStart = 0;
  let pieceEnd = 0;
  for (let i = from; i < to; i++) {
    const keyBytes = node.keyBytes(i);
    const valueBytes = node.valueBytes(i);
    const keyAt = node.keyAt(i);
    const valueAt = node.valueAt(i);
    const element = i - from;
    const word = (PAGE_HEADER_BYTES >> 2) + element * 4;
    words[word] = node.isBucket(i) ? ELEMENT_FLAG_BUCKET : 0;
    words[word + 1] = end + (pieceEnd - pieceStart) - (PAGE_HEADER_BYTES + element * ELEMENT_BYTES);
    words[word + 2] = keyBytes;
    words[word + 3] = valueBytes;
    if (keyAt !== pieceEnd) {
      bytes.set(heap.subarray(pieceStart, pieceEnd), end);
      end += pieceEnd - pieceStart;
      pieceStart = keyAt;
    }
    pieceEnd = keyAt + keyBytes;
    if (valueAt !== pieceEnd) {
      bytes.set(heap.subarray(pieceStart, pieceEnd), end);
      end += pieceEnd - pieceStart;
      pieceStart = valueAt;
    }
    pieceEnd = valueAt + valueBytes;
  }
  bytes.set(heap.subarray(pieceStart, pieceEnd), end);
}
