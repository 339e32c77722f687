/**
 * Position in the log while it is followed batch by batch, and the ways in which a segment can end.
 */
import { type BatchHeader, type BatchIdentity, NO_BATCH, sameIdentity } from "./batch-header.ts";
import { FLAG_SEGMENT_START } from "./format.ts";

/** Position up to which the log is intact. */
export interface ChainState {
  segment: number;
  /** Offset of the next batch in this segment. */
  offset: number;
  nextNumber: number;
  /** Newest complete batch. Its offset counts in its own segment. */
  previous: BatchIdentity;
  /** 0 until the first header was read. */
  logId: number;
}

export type SegmentEnd =
  | { readonly kind: "end"; readonly closed: boolean }
  | {
      readonly kind: "torn";
      readonly offset: number;
      readonly bytes: number;
      readonly reason: string;
    }
  | { readonly kind: "damage"; readonly offset: number; readonly reason: string };

export function startState(): ChainState {
  return { segment: 0, offset: 0, nextNumber: 0, previous: NO_BATCH, logId: 0 };
}

/** Moves the position over a batch. */
export function advance(chain: ChainState, header: BatchHeader): void {
  const { offset, bytes, crc, recordCount, lastIndex, lastTerm } = header;
  chain.previous = { offset, bytes, crc, recordCount, lastIndex, lastTerm };
  chain.offset += header.bytes;
  chain.nextNumber = header.number + 1;
  chain.logId = header.logId;
}

/** Moves the position to another batch of the same segment. */
export function moveTo(chain: ChainState, header: BatchHeader): void {
  chain.offset = header.offset;
  chain.nextNumber = header.number;
  chain.previous = header.previous;
}

/** Returns why an intact header does not belong at this position, or null. */
export function checkPlace(header: BatchHeader, chain: ChainState): string | null {
  if (header.segment !== chain.segment) return `found a batch from segment ${header.segment}`;
  if (header.offset !== chain.offset)
    return `found a batch that belongs at offset ${header.offset}`;
  const starts = (header.flags & FLAG_SEGMENT_START) !== 0;
  if (starts !== (chain.offset === 0)) return "found a segment start at the wrong position";
  if (chain.logId === 0) return null; // the first batch that is read at all: nothing to compare with
  if (header.logId !== chain.logId) return "found a batch from another member's log";
  if (header.number !== chain.nextNumber) {
    return `found batch ${header.number}, expected batch ${chain.nextNumber}`;
  }
  if (!sameIdentity(header.previous, chain.previous))
    return "the batch does not link to the previous batch";
  return null;
}
