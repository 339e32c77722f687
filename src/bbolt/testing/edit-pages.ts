/** Edits the pages of a closed file in ways that its checksums do not reveal. */
import { runSteps } from "../../base/budget.ts";
import { EXTENSION_END, META_END } from "../meta.ts";
import type { Page } from "../page.ts";
import { CHECKSUM_BYTES, hasChecksum, writeChecksum } from "../page-checksum.ts";
import { ReachWalk } from "../reachable.ts";
import { TreeFile } from "../tree-file.ts";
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
  const visit = (pageId: number): Page => {
    const page = read.file.readPage(pageId);
    const at = pageId * read.meta.pageBytes;
    runs.push({ page, at, bytes: content.subarray(at, at + page.bytes.length) });
    return page;
  };
  const walk = new ReachWalk({ visit, badBucket: () => {} }, read.meta.rootPageId);
  runSteps(
    (function* () {
      while (!walk.step()) yield;
    })(),
  );
  return runs;
}

/** Calls `edit`, which changes `content` in place, and then corrects the checksums of all pages. */
export function editUnnoticed(content: Uint8Array, edit: () => void): void {
  const runs = storedRuns(content);
  edit();
  for (const { page, bytes } of runs) {
    if (!hasChecksum(bytes)) continue;
    const tableEnd = 16 + 16 * page.count;
    bytes.fill(0, tableEnd, tableEnd + CHECKSUM_BYTES);
    writeChecksum(bytes);
  }
}

/** Changes a file in place to the layout that etcd and cairn 0.2.0 write. */
export function removeChecksums(content: Uint8Array): void {
  const runs = storedRuns(content);
  for (const { page, bytes } of runs) {
    const tableEnd = 16 + 16 * page.count;
    bytes.copyWithin(tableEnd, tableEnd + CHECKSUM_BYTES).fill(0, bytes.length - CHECKSUM_BYTES);
    const view = new DataView(bytes.buffer, bytes.byteOffset);
    for (let at = page.isLeaf ? 20 : 16; at < tableEnd; at += 16) {
      view.setUint32(at, view.getUint32(at, true) - CHECKSUM_BYTES, true);
    }
  }
  const pageBytes = runs[0]!.at / runs[0]!.page.pageId;
  for (const at of [0, pageBytes]) content.fill(0, at + META_END, at + EXTENSION_END);
}
