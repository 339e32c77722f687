/**
 * Stores and verifies the checksum of a branch or leaf page. It lies between the element table and
 * the first key, where bbolt never looks, because each element states the position of its key:
 *
 *   header | elements | "crc" | CRC-32 (4 bytes) | children's checksums | keys and values | unused
 *
 * The checksum covers the run from its first byte to the end of its last value, with the checksum
 * field itself read as zeros. An earlier version of a page matches its own checksum too, so a page
 * also stores the checksum of each page that it refers to (`Page.childChecksum`).
 *
 * bbolt and cairn before 0.3.0 put the first key directly behind the table. Such a page has no
 * checksum, and every other page must have a valid one. The gap is at least 7 bytes long and its
 * length is 3 modulo 4, so no single bit flip makes a page with a checksum look like one without.
 * No stored key or value can cause the opposite.
 */
import { crc32 } from "../base/crc32.ts";
import {
  CHECKSUM_BYTES,
  ELEMENT_BYTES,
  FLAG_LEAF,
  NO_CHECKSUM,
  PAGE_HEADER_BYTES,
  readInt32,
  writeUint32,
} from "./page.ts";

const TAG: readonly number[] = [0x63, 0x72, 0x63];

/** Writes the checksum into an encoded run, which must have left room for it, and returns it. */
export function writeChecksum(run: Uint8Array): number {
  const at = tableEnd(run);
  for (let i = 0; i < TAG.length; i++) run[at + i] = TAG[i]!;
  const checksum = crc32(run.subarray(0, usedBytes(run))) | 0;
  writeUint32(run, at + TAG.length, checksum);
  return checksum;
}

/** Returns the checksum of a run that has passed `verifyChecksum`, or NO_CHECKSUM. */
export function storedChecksum(run: Uint8Array): number {
  return hasChecksum(run) ? readInt32(run, tableEnd(run) + TAG.length) : NO_CHECKSUM;
}

/** Returns whether the page was written with a checksum. Its element table must lie in `run`. */
export function hasChecksum(run: Uint8Array): boolean {
  const end = tableEnd(run);
  // The other writers fill an empty page with zeros.
  if (end === PAGE_HEADER_BYTES) {
    return readUint32(run, end) !== 0 || readUint32(run, end + 4) !== 0;
  }
  return PAGE_HEADER_BYTES + readUint32(run, PAGE_HEADER_BYTES + positionField(run)) !== end;
}

/** Returns false if the run has a checksum that does not match its content. */
export function verifyChecksum(run: Uint8Array): boolean {
  const end = tableEnd(run);
  if (end > run.length) return false;
  if (!hasChecksum(run)) return true;
  const used = usedBytes(run);
  if (used < end + CHECKSUM_BYTES || used > run.length) return false;
  const at = end + TAG.length;
  const stored = readUint32(run, at);
  writeUint32(run, at, 0);
  const computed = crc32(run.subarray(0, used));
  writeUint32(run, at, stored);
  return computed === stored;
}

function tableEnd(run: Uint8Array): number {
  return PAGE_HEADER_BYTES + (run[10]! | (run[11]! << 8)) * ELEMENT_BYTES;
}

/** Returns the offset of the key's position within an element. */
function positionField(run: Uint8Array): number {
  return run[8] === FLAG_LEAF ? 4 : 0;
}

function usedBytes(run: Uint8Array): number {
  const last = tableEnd(run) - ELEMENT_BYTES;
  if (last < PAGE_HEADER_BYTES) return PAGE_HEADER_BYTES + CHECKSUM_BYTES;
  const field = last + positionField(run);
  const keyEnd = last + readUint32(run, field) + readUint32(run, field + 4);
  return run[8] === FLAG_LEAF ? keyEnd + readUint32(run, field + 8) : keyEnd;
}

function readUint32(bytes: Uint8Array, at: number): number {
  return readInt32(bytes, at) >>> 0;
}
