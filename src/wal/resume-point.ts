/**
 * Finds where the log can be read again after damage. Every batch header tells at which entry the log
 * ended before it, so whoever has applied that entry needs nothing before the header, except for the
 * hard state.
 */
import type { Disk } from "../io/index.ts";
import { type BatchHeader, readBatchHeader } from "./batch-header.ts";
import { type ChainState, checkPlace } from "./chain.ts";
import { BATCH_HEADER_BYTES } from "./format.ts";
import type { SegmentName } from "./segment-name.ts";
import { SegmentWindow } from "./segment-window.ts";
import { findLaterHeader } from "./tail.ts";

export interface ResumePoint {
  /** Last entry of the log before this point. */
  readonly index: number;
  readonly segment: number;
  /** Null at the beginning of the segment. */
  readonly header: BatchHeader | null;
}

/** Returns the first intact header after the batch at the position, or null. */
export function headerAfterDamage(window: SegmentWindow, chain: ChainState): BatchHeader | null {
  const at = window.locate(chain.offset, BATCH_HEADER_BYTES);
  const own = at < 0 ? null : readBatchHeader(window.bytes, at);
  // The values in a batch may look like headers, so they are searched only if its length is unknown.
  const bytes = own !== null && checkPlace(own, chain) === null ? own.bytes : 0;
  return findLaterHeader(window, chain, chain.offset + bytes);
}

/** `path` is the damaged segment, and `chain` the position at which reading ended, if that is known. */
export function findResumePoint(
  disk: Disk,
  directory: string,
  segments: readonly SegmentName[],
  path: string,
  chain: ChainState | null,
): ResumePoint | null {
  const at = segments.findIndex(({ file }) => `${directory}/${file}` === path);
  if (at < 0) return null;
  // The first batch has the metadata, so a segment is useless without it.
  if (chain !== null && chain.segment === segments[at]!.sequence && chain.offset > 0) {
    const file = disk.open(path, { readOnly: true });
    try {
      const header = headerAfterDamage(new SegmentWindow(file), chain);
      if (header !== null)
        return { index: header.previous.lastIndex, segment: chain.segment, header };
    } finally {
      file.close();
    }
  }
  const next = segments[at + 1];
  if (next === undefined) return null;
  return { index: next.firstIndex - 1, segment: next.sequence, header: null };
}

export function isAfter(point: ResumePoint, other: ResumePoint): boolean {
  if (point.segment !== other.segment) return point.segment > other.segment;
  return (point.header?.offset ?? 0) > (other.header?.offset ?? 0);
}
