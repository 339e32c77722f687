/**
 * Reads one segment batch by batch and says how it ends. Called by recovery and by the read-only
 * check.
 *
 * A batch is written only after the one before it was synced. So an intact header of batch n, or a
 * mark, proves that all batches before it were synced, and anything wrong in them is damage. Only
 * the newest batch can be torn by a crash; tail.ts judges it.
 */
import type { DiskFile } from "../io/index.ts";
import { type BodyDamage, checkBody, type RecordSink, visitRecords } from "./batch-body.ts";
import { type BatchHeader, readBatchHeader, sameIdentity } from "./batch-header.ts";
import { advance, type ChainState, checkPlace, type SegmentEnd } from "./chain.ts";
import { BATCH_HEADER_BYTES, FLAG_CLOSED, FLAG_MARK, FLAG_SEGMENT_START } from "./format.ts";
import type { SegmentName } from "./segment-name.ts";
import { SegmentWindow } from "./segment-window.ts";
import { judgeTail } from "./tail.ts";

export interface SegmentInput {
  readonly file: DiskFile;
  readonly name: SegmentName;
  /**
   * First header of the next segment, which tells how this one must end. Null for the newest
   * segment.
   */
  readonly next: BatchHeader | null;
  /** Reads every byte behind the end too, not only the next few MB. */
  readonly thorough: boolean;
  /** Called after the first batch. May move the position over batches that need not be read. */
  readonly afterStart?: ((chain: ChainState) => void) | undefined;
}

/** Returns the first header of a segment, or null if it is not intact. */
export function readFirstHeader(file: DiskFile): BatchHeader | null {
  const bytes = new Uint8Array(BATCH_HEADER_BYTES);
  if (file.readAt(bytes, 0, bytes.length, 0) < bytes.length) return null;
  return readBatchHeader(bytes, 0);
}

/** Reads the segment from its first batch on, and moves `chain` over every intact batch. */
export function readSegment(input: SegmentInput, chain: ChainState, sink: RecordSink): SegmentEnd {
  const window = new SegmentWindow(input.file);
  chain.segment = input.name.sequence;
  chain.offset = 0;
  for (;;) {
    const at = window.locate(chain.offset, BATCH_HEADER_BYTES);
    const header = at < 0 ? null : readBatchHeader(window.bytes, at);
    if (header === null) return endWithoutHeader(input, window, chain);
    const mismatch = checkPlace(header, chain);
    if (mismatch !== null) return { kind: "damage", offset: chain.offset, reason: mismatch };
    if ((header.flags & FLAG_MARK) !== 0) return endWithMark(input, window, chain, header);
    const bodyAt = window.locate(chain.offset, header.bytes);
    const damage =
      bodyAt < 0
        ? {
            offset: 0,
            reason: `a batch of ${header.bytes} bytes reaches beyond the end of the file`,
          }
        : checkBody(window.bytes, bodyAt, header);
    if (damage !== null) return endInBatch(input, window, chain, header, damage);
    const problem = visitRecords(window.bytes, bodyAt, header, sink);
    if (problem !== null) {
      return { kind: "damage", offset: chain.offset + problem.offset, reason: problem.reason };
    }
    advance(chain, header);
    if ((header.flags & FLAG_SEGMENT_START) !== 0) input.afterStart?.(chain);
  }
}

function endWithMark(
  input: SegmentInput,
  window: SegmentWindow,
  chain: ChainState,
  mark: BatchHeader,
): SegmentEnd {
  const closed = (mark.flags & FLAG_CLOSED) !== 0;
  if (input.next !== null) return endOfOlderSegment(input.next, chain, "");
  return judgeTail(window, chain, { kind: "mark", closed }, input.thorough);
}

function endWithoutHeader(
  input: SegmentInput,
  window: SegmentWindow,
  chain: ChainState,
): SegmentEnd {
  if (chain.offset === 0) {
    return { kind: "damage", offset: 0, reason: "the segment's first batch has no intact header" };
  }
  if (input.next !== null) {
    return endOfOlderSegment(input.next, chain, "a batch header is corrupt or missing");
  }
  return judgeTail(window, chain, { kind: "no-header" }, input.thorough);
}

function endInBatch(
  input: SegmentInput,
  window: SegmentWindow,
  chain: ChainState,
  header: BatchHeader,
  damage: BodyDamage,
): SegmentEnd {
  const { offset, reason } = damage;
  if (input.next !== null || chain.offset === 0) {
    return { kind: "damage", offset: chain.offset + offset, reason };
  }
  return judgeTail(window, chain, { kind: "bad-body", header, damage }, input.thorough);
}

/**
 * Checks that a segment with a successor ends with the batch that the successor's first header
 * names.
 */
function endOfOlderSegment(next: BatchHeader, chain: ChainState, reason: string): SegmentEnd {
  const whole = next.number === chain.nextNumber && sameIdentity(next.previous, chain.previous);
  if (whole) return { kind: "end", closed: false };
  const lost = `batches ${chain.nextNumber} to ${next.number - 1}, entries up to index ${next.lastIndex}`;
  return {
    kind: "damage",
    offset: chain.offset,
    reason: `${reason === "" ? "found a premature end marker" : reason}; missing: ${lost}`,
  };
}
