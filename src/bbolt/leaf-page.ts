/** Writes entries of a leaf Node as a leaf page, or as the page inside a bucket's value. */
import { copyRange } from "../base/bytes.ts";
import type { Node } from "./node.ts";
import {
  CHECKSUM_BYTES,
  CHILD_CHECKSUM_BYTES,
  ELEMENT_BYTES,
  ELEMENT_FLAG_BUCKET,
  FLAG_LEAF,
  PAGE_HEADER_BYTES,
  writeUint32,
} from "./page.ts";
import { writeChecksum } from "./page-checksum.ts";
import { writePageHeader } from "./page-decode.ts";

/** Writes entries [from, to) into a run of pages that is filled with zeros. Returns its checksum. */
export function encodeLeafPage(
  node: Node,
  from: number,
  to: number,
  pageId: number,
  pageCount: number,
  run: Uint8Array,
): number {
  writePageHeader(run, { pageId, flags: FLAG_LEAF, count: to - from, overflow: pageCount - 1 });
  const tableEnd = PAGE_HEADER_BYTES + (to - from) * ELEMENT_BYTES;
  let gapBytes = CHECKSUM_BYTES;
  for (let i = from; i < to; i++) {
    if (!node.isBucket(i)) continue;
    writeUint32(run, tableEnd + gapBytes, node.childChecksum(i));
    gapBytes += CHILD_CHECKSUM_BYTES;
  }
  writeLeafElements(node, from, to, run, gapBytes);
  return writeChecksum(run);
}

/**
 * Writes the whole node as the page inside a bucket's value, padded to full words. Only
 * `node.encodedBytes` of it count.
 */
export function encodeInlinePage(node: Node): Uint8Array {
  const memory = new ArrayBuffer((node.encodedBytes + 3) & ~3);
  const bytes = new Uint8Array(memory, 0, node.encodedBytes);
  writePageHeader(bytes, { pageId: 0, flags: FLAG_LEAF, count: node.count, overflow: 0 });
  writeLeafElements(node, 0, node.count, bytes, 0);
  return bytes;
}

function writeLeafElements(
  node: Node,
  from: number,
  to: number,
  bytes: Uint8Array,
  gapBytes: number,
): void {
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
    const element = PAGE_HEADER_BYTES + (i - from) * ELEMENT_BYTES;
    if (node.isBucket(i)) writeUint32(bytes, element, ELEMENT_FLAG_BUCKET);
    writeUint32(bytes, element + 4, end + (pieceEnd - pieceStart) - element);
    writeUint32(bytes, element + 8, keyBytes);
    writeUint32(bytes, element + 12, valueBytes);
    if (keyAt !== pieceEnd) {
      copyRange(heap, pieceStart, pieceEnd, bytes, end);
      end += pieceEnd - pieceStart;
      pieceStart = keyAt;
    }
    pieceEnd = keyAt + keyBytes;
    if (valueAt !== pieceEnd) {
      copyRange(heap, pieceStart, pieceEnd, bytes, end);
      end += pieceEnd - pieceStart;
      pieceStart = valueAt;
    }
    pieceEnd = valueAt + valueBytes;
  }
  copyRange(heap, pieceStart, pieceEnd, bytes, end);
}
