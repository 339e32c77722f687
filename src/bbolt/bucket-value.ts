/**
 * Value of an element that is a bucket:
 *
 *   0  8  page id of the bucket's root; 0 means that its only leaf follows here (inline)
 *   8  8  the bucket's sequence
 *   16 .. the inline leaf page, when the root is 0
 */

import { encodeInlinePage } from "./leaf-page.ts";
import { writeUint64 } from "./meta.ts";
import type { Node } from "./node.ts";
import type { Page } from "./page.ts";
import { BUCKET_HEADER_BYTES, decodeInlinePage, readUint64 } from "./page-decode.ts";

/** A bucket is stored inside its parent if its only leaf takes at most a page divided by this. */
const INLINE_DIVISOR = 4;

/** The root page of a tree, as the page or the meta page above it records it. */
export interface TreeRoot {
  /** 0 for a bucket inside its parent. */
  rootPageId: number;
  /** NO_CHECKSUM if it is not recorded. */
  rootChecksum: number;
}

export interface BucketHeader extends TreeRoot {
  sequence: number;
  inline: Page | null;
}

/** `rootChecksum` is not part of the value, but of the leaf that holds it. */
export function decodeBucketValue(value: Uint8Array, rootChecksum: number): BucketHeader | string {
  if (value.length < BUCKET_HEADER_BYTES) return "holds a bucket shorter than its header";
  const view = new DataView(value.buffer, value.byteOffset, BUCKET_HEADER_BYTES);
  const rootPageId = readUint64(view, 0);
  const sequence = readUint64(view, 8);
  if (sequence > Number.MAX_SAFE_INTEGER) return "holds a bucket with an invalid sequence number";
  if (rootPageId !== 0) return { rootPageId, rootChecksum, sequence, inline: null };
  const inline = decodeInlinePage(value, BUCKET_HEADER_BYTES);
  return typeof inline === "string" ? inline : { rootPageId, rootChecksum, sequence, inline };
}

export function encodeBucketValue(rootPageId: number, sequence: number): Uint8Array {
  const value = new Uint8Array(BUCKET_HEADER_BYTES);
  writeBucketHeader(value, rootPageId, sequence);
  return value;
}

/** Encodes a bucket with its only leaf inside. */
export function encodeInlineBucketValue(root: Node, sequence: number): Uint8Array {
  const page = encodeInlinePage(root);
  const value = new Uint8Array(BUCKET_HEADER_BYTES + page.length);
  writeBucketHeader(value, 0, sequence);
  value.set(page, BUCKET_HEADER_BYTES);
  return value;
}

/**
 * Returns whether a bucket with this root can be stored inside its parent: one small leaf without
 * buckets.
 */
export function fitsInline(root: Node, pageBytes: number): boolean {
  if (!root.isLeaf || root.encodedBytes > pageBytes / INLINE_DIVISOR) return false;
  for (let i = 0; i < root.count; i++) if (root.isBucket(i)) return false;
  return true;
}

function writeBucketHeader(value: Uint8Array, rootPageId: number, sequence: number): void {
  const view = new DataView(value.buffer, value.byteOffset, BUCKET_HEADER_BYTES);
  writeUint64(view, 0, rootPageId);
  writeUint64(view, 8, sequence);
}
