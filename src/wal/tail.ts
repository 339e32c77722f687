/**
 * Judges the place where the newest segment stops being intact. It is the plain end, a batch torn
 * by a crash (never synced, so nobody was told that it is durable), or damage to synced data.
 *
 * It is damage if
 *   - an intact header of a later batch stands anywhere behind: it was written after this place was synced; or
 *   - no sector of the batch is as it was before the write. A crash leaves each 512-byte sector either written
 *     or not; if all were written and it still does not verify, the bytes changed afterwards.
 * One case cannot be decided: a newest batch without a mark behind it, in which a sector became
 * zeros.
 */
import { equalBytes } from "../base/bytes.ts";
import type { BodyDamage } from "./batch-body.ts";
import { type BatchHeader, readBatchHeader, writeBatchHeader } from "./batch-header.ts";
import type { ChainState, SegmentEnd } from "./chain.ts";
import { BATCH_HEADER_BYTES, FLAG_CLOSED, FLAG_MARK, SECTOR_BYTES } from "./format.ts";
import type { SegmentWindow } from "./segment-window.ts";

export type TailFinding =
  | { readonly kind: "no-header" }
  | { readonly kind: "mark"; readonly closed: boolean }
  | { readonly kind: "bad-body"; readonly header: BatchHeader; readonly damage: BodyDamage };

/**
 * Distance behind the end in which a start looks for other bytes. Reading a whole segment takes
 * some 100 ms. Batches behind a longer hole of zeros are found by `verifyLog`, or because the
 * commit index is above the last entry.
 */
export const LOOK_BEHIND_BYTES = 4 << 20;

const MAGIC_FIRST_BYTE = 0x43;

export function judgeTail(
  window: SegmentWindow,
  chain: ChainState,
  finding: TailFinding,
  thorough: boolean,
): SegmentEnd {
  const start = chain.offset;
  const end: SegmentEnd = { kind: "end", closed: finding.kind === "mark" && finding.closed };
  const contentFrom = finding.kind === "mark" ? start + BATCH_HEADER_BYTES : start;
  const lookTo = thorough ? window.sizeBytes : contentFrom + LOOK_BEHIND_BYTES;
  if (finding.kind !== "bad-body" && window.firstNonZero(contentFrom, lookTo) < 0) {
    // Whether the file is too short is checked by the size in the segment's start.
    return end;
  }
  const later = findLaterHeader(window, chain, chain.offset + 8);
  if (later !== null) {
    const what = finding.kind === "bad-body" ? finding.damage.reason : "a batch is missing";
    const proof = `batch ${later.number} at offset ${later.offset} was written after this part of the log was synced`;
    const lost =
      `the affected entries begin after index ${chain.previous.lastIndex} ` +
      `and end at ${later.previous.lastIndex}`;
    return { kind: "damage", offset: start, reason: `${what}; ${proof}; ${lost}` };
  }
  return tornOrChanged(window, chain, finding);
}

function tornOrChanged(window: SegmentWindow, chain: ChainState, finding: TailFinding): SegmentEnd {
  const start = chain.offset;
  const bytes = window.endOfNonZero(start) - start;
  const torn = (reason: string): SegmentEnd => ({ kind: "torn", offset: start, bytes, reason });
  if (finding.kind === "mark")
    return torn("the last batch, which follows an earlier end marker, was only partially written");
  if (finding.kind === "no-header") {
    if (bytes <= BATCH_HEADER_BYTES) return torn("an end marker was only partially written");
    if (hasUnwrittenSector(window, chain, start + BATCH_HEADER_BYTES)) {
      return torn("the header of the last batch was not written");
    }
    return {
      kind: "damage",
      offset: start,
      reason: "the header of the last batch changed after it was written",
    };
  }
  const { header, damage } = finding;
  const batchEnd = start + header.bytes;
  if (batchEnd > window.sizeBytes) return torn(damage.reason);
  if (hasUnwrittenSector(window, chain, batchEnd)) return torn(damage.reason);
  return { kind: "damage", offset: start + damage.offset, reason: damage.reason };
}

/**
 * Returns an intact header behind the end, of this segment and log, with a higher number than the
 * next batch. The search begins at `first`, which is a multiple of 8 like the offset of every batch.
 */
export function findLaterHeader(
  window: SegmentWindow,
  chain: ChainState,
  first: number,
): BatchHeader | null {
  let at = first;
  for (;;) {
    const nonZero = window.firstNonZero(at, window.sizeBytes);
    if (nonZero < 0) return null;
    at = nonZero - ((nonZero - first) % 8);
    const local = window.locate(at, BATCH_HEADER_BYTES);
    if (local < 0) return null;
    // Searches the whole window before looking for the next byte that is not zero.
    const last = window.bytes.length - BATCH_HEADER_BYTES;
    for (let i = local; i <= last; i += 8) {
      if (window.bytes[i] !== MAGIC_FIRST_BYTE) continue;
      const header = readBatchHeader(window.bytes, i);
      if (header !== null && isLater(header, window.start + i, chain)) return header;
    }
    at = window.start + last + 8 - ((last - local) % 8);
  }
}

function isLater(header: BatchHeader, at: number, chain: ChainState): boolean {
  return (
    header.offset === at &&
    header.segment === chain.segment &&
    header.logId === chain.logId &&
    header.number > chain.nextNumber
  );
}

/** Returns whether any sector of the batch is as it was before: zeros or a mark. */
function hasUnwrittenSector(window: SegmentWindow, chain: ChainState, end: number): boolean {
  const start = chain.offset;
  const local = window.locate(start, Math.min(end, window.sizeBytes) - start);
  if (local < 0) return true;
  const present = window.bytes.subarray(local, local + end - start);
  for (const before of imagesBefore(chain, end - start)) {
    let from = 0;
    while (from < present.length) {
      const to = Math.min(nextSector(start + from) - start, present.length);
      if (equalBytes(present.subarray(from, to), before.subarray(from, to))) return true;
      from = to;
    }
  }
  return false;
}

function nextSector(position: number): number {
  return (Math.floor(position / SECTOR_BYTES) + 1) * SECTOR_BYTES;
}

/**
 * Returns the bytes that may have been in the place of a batch before it was written: zeros, an
 * idle mark, a closing mark.
 */
function imagesBefore(chain: ChainState, length: number): Uint8Array[] {
  const images = [new Uint8Array(length)];
  for (const flags of [FLAG_MARK, FLAG_MARK | FLAG_CLOSED]) {
    const image = new Uint8Array(Math.max(length, BATCH_HEADER_BYTES));
    writeMark(image, chain, flags);
    images.push(image);
  }
  return images;
}

/** Writes the mark for this position at the start of `bytes`. */
export function writeMark(bytes: Uint8Array, chain: ChainState, flags: number): void {
  writeBatchHeader(bytes, 0, {
    offset: chain.offset,
    bytes: BATCH_HEADER_BYTES,
    crc: 0,
    recordCount: 0,
    lastIndex: chain.previous.lastIndex,
    lastTerm: chain.previous.lastTerm,
    number: chain.nextNumber,
    segment: chain.segment,
    flags,
    directoryCrc: 0,
    logId: chain.logId,
    previous: chain.previous,
  });
}
