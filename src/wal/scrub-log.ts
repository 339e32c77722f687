/** Verifies the files of a log that is being written, in steps. */
import { budget, type Steps } from "../base/budget.ts";
import { type Disk, DiskError } from "../io/index.ts";
import { checkBody } from "./batch-body.ts";
import { readBatchHeader } from "./batch-header.ts";
import { advance, type ChainState, checkPlace, startState } from "./chain.ts";
import { BATCH_HEADER_BYTES, FLAG_MARK } from "./format.ts";
import type { SegmentName } from "./segment-name.ts";
import { readFirstHeader } from "./segment-reader.ts";
import { SegmentWindow } from "./segment-window.ts";
import type { LogFinding } from "./types.ts";

/** Returns the first damage in each segment. `endOffset` is the length of the data in the last one. */
export function* scrubLog(
  disk: Disk,
  directory: string,
  segments: readonly SegmentName[],
  endOffset: number,
): Steps<LogFinding[]> {
  const findings: LogFinding[] = [];
  for (const [at, { file: name, sequence }] of segments.entries()) {
    const file = `${directory}/${name}`;
    const next = segments[at + 1];
    const chain = { ...startState(), segment: sequence };
    try {
      const end = next === undefined ? endOffset : endBefore(disk, `${directory}/${next.file}`);
      // A crash may bring back a removed segment without its successor.
      const isLinked = next === undefined || next.sequence === sequence + 1;
      while (isLinked && chain.offset < end) {
        const finding = verifySome(disk, file, chain, end);
        if (finding !== null) findings.push(finding);
        if (finding !== null) break;
        yield;
      }
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      // The log may have removed the segment in the meantime.
      if (error.code === "EIO")
        findings.push({ file, offset: chain.offset, reason: error.message });
    }
  }
  return findings;
}

/** Returns the length of the data in the segment before this one, or 0 if its first header is damaged. */
function endBefore(disk: Disk, path: string): number {
  try {
    const file = disk.open(path, { readOnly: true });
    try {
      const previous = readFirstHeader(file)?.previous;
      return previous === undefined ? 0 : previous.offset + previous.bytes;
    } finally {
      file.close();
    }
  } catch (error) {
    if (error instanceof DiskError) return 0;
    throw error;
  }
}

/** Moves the position over intact batches until the budget is spent. */
function verifySome(disk: Disk, path: string, chain: ChainState, end: number): LogFinding | null {
  const damaged = (reason: string, offset = 0): LogFinding => ({
    file: path,
    offset: chain.offset + offset,
    reason,
  });
  const file = disk.open(path, { readOnly: true });
  try {
    const window = new SegmentWindow(file);
    do {
      const at = window.locate(chain.offset, BATCH_HEADER_BYTES);
      const header = at < 0 ? null : readBatchHeader(window.bytes, at);
      if (header === null || (header.flags & FLAG_MARK) !== 0) {
        return damaged("a batch header is corrupt or missing");
      }
      const mismatch = checkPlace(header, chain);
      if (mismatch !== null) return damaged(mismatch);
      const bodyAt = window.locate(chain.offset, header.bytes);
      if (bodyAt < 0) return damaged("the file is truncated");
      const damage = checkBody(window.bytes, bodyAt, header);
      if (damage !== null) return damaged(damage.reason, damage.offset);
      advance(chain, header);
      budget.spendItem(header.bytes);
    } while (chain.offset < end && !budget.isSpent());
    return null;
  } finally {
    file.close();
  }
}
