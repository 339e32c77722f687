/** Writes entries of a branch Node as a branch page. Every child must already have its page id. */
import { assert } from "../base/assert.ts";
import { copyRange } from "../base/bytes.ts";
import type { Node } from "./node.ts";
import {
  CHECKSUM_BYTES,
  CHILD_CHECKSUM_BYTES,
  ELEMENT_BYTES,
  FLAG_BRANCH,
  PAGE_HEADER_BYTES,
  writeUint32,
} from "./page.ts";
import { writeChecksum } from "./page-checksum.ts";
import { writePageHeader } from "./page-decode.ts";

/** Returns the checksum of the page. */
export function encodeBranchPage(
  node: Node,
  from: number,
  to: number,
  pageId: number,
  pageCount: number,
  run: Uint8Array,
): number {
  writePageHeader(run, { pageId, flags: FLAG_BRANCH, count: to - from, overflow: pageCount - 1 });
  const checksumsAt = PAGE_HEADER_BYTES + (to - from) * ELEMENT_BYTES + CHECKSUM_BYTES;
  let end = checksumsAt + (to - from) * CHILD_CHECKSUM_BYTES;
  for (let i = from; i < to; i++) {
    const element = PAGE_HEADER_BYTES + (i - from) * ELEMENT_BYTES;
    const keyAt = node.keyAt(i);
    const keyBytes = node.keyBytes(i);
    assert(node.child(i) >= 2, "a branch points to written pages");
    writeUint32(run, element, end - element);
    writeUint32(run, element + 4, keyBytes);
    writeUint32(run, element + 8, node.child(i));
    writeUint32(run, checksumsAt + (i - from) * CHILD_CHECKSUM_BYTES, node.childChecksum(i));
    copyRange(node.bytes, keyAt, keyAt + keyBytes, run, end);
    end += keyBytes;
  }
  return writeChecksum(run);
}
