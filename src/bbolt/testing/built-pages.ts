// Builds files page by page, also those that no writer produces. As in etcd's files, parents record no checksums.

import { utf8 } from "../../base/bytes.ts";
import { encodeBranchPage } from "../branch-page.ts";
import { encodeBucketValue, encodeInlineBucketValue } from "../bucket-value.ts";
import { encodeFreelistPage, freelistChecksum } from "../freelist-page.ts";
import { encodeLeafPage } from "../leaf-page.ts";
import { encodeMetaPage } from "../meta.ts";
import { Node } from "../node.ts";
import { CHECKSUM_BYTES, ELEMENT_FLAG_BUCKET, writeUint32 } from "../page.ts";
import { PageBitmap } from "../page-bitmap.ts";
import { TreeFile } from "../tree-file.ts";
import { MemoryFile } from "./memory-file.ts";

export const PAGE_BYTES = 1024;

/** Each entry is a key, a pair of key and value, or the result of `bucketEntry`. */
export function leaf(...entries) {
  const node = new Node(true);
  for (const entry of entries) {
    const [key, value = utf8("v"), flags = 0] = [entry].flat();
    node.insertLeaf(node.count, flags, utf8(key), value);
  }
  return node;
}

/** The root is a page ID, or a leaf for an inline bucket. */
export function bucketEntry(name, root, sequence = 0) {
  const value =
    typeof root === "number"
      ? encodeBucketValue(root, sequence)
      : encodeInlineBucketValue(root, sequence);
  return [name, value, ELEMENT_FLAG_BUCKET];
}

/** Takes the page IDs of the children by their keys. */
export function branch(children) {
  const node = new Node(false);
  for (const [key, pageId] of Object.entries(children))
    node.insertBranch(node.count, utf8(key), pageId, null);
  return node;
}

export function runOf(node, pageId) {
  const pageCount = Math.ceil((node.encodedBytes + CHECKSUM_BYTES) / PAGE_BYTES);
  const run = new Uint8Array(pageCount * PAGE_BYTES);
  (node.isLeaf ? encodeLeafPage : encodeBranchPage)(node, 0, node.count, pageId, pageCount, run);
  return run;
}

export function metaOf(fields = {}) {
  return {
    pageBytes: PAGE_BYTES,
    rootPageId: 3,
    rootChecksum: 0,
    rootSequence: 0,
    freelistPageId: 2,
    freelistChecksum: 0,
    pageCount: 9,
    transactionId: 1,
    ...fields,
  };
}

export function bitmapOf(pageIds) {
  const bitmap = new PageBitmap();
  for (const id of pageIds) bitmap.add(id);
  return bitmap;
}

/** Returns a file with its freelist in page 2, and the nodes from page 3 on. The first one is the root. */
export function builtFile(nodes, free = [], fields = {}) {
  const runs = [encodeFreelistPage(bitmapOf(free), 2, 1, PAGE_BYTES)];
  let pageCount = 3;
  for (const node of nodes) {
    runs.push(runOf(node, pageCount));
    pageCount += runs.at(-1).length / PAGE_BYTES;
  }
  const meta = metaOf({ pageCount, freelistChecksum: freelistChecksum(runs[0]), ...fields });
  return new MemoryFile(
    Buffer.concat([
      encodeMetaPage({ ...meta, transactionId: 0 }, 0),
      encodeMetaPage(meta, 1),
      ...runs,
    ]),
  );
}

export function builtTree(nodes, free = [], fields = {}) {
  return TreeFile.open(builtFile(nodes, free, fields), { pageCacheBytes: 1 << 20 });
}

/** Sets 32-bit words by their offsets, and returns the bytes. */
export function withWords(bytes, words) {
  for (const [at, value] of Object.entries(words)) writeUint32(bytes, Number(at), value);
  return bytes;
}
