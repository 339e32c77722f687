/**
 * Summary at the end of each block of the first segment. It is skipped, and only releases up to 0.13.0 filled it in.
 *
 *   2 each  places of the keys that end with a tombstone, counted from 0, ascending
 *   8       the oldest revision of those tombstones, float64; 0 when there are none
 *   4       how many keys have a lease
 *   4       how many end with a tombstone
 */
const PLACE_BYTES = 2;
const FIXED_BYTES = 16;

/**
 * Returns where a block's entries end and its summary begins, or -1 if the payload, bytes[0, end),
 * is too short.
 */
export function entriesEndOf(bytes: Uint8Array, end: number): number {
  if (end < FIXED_BYTES) return -1;
  const tombstones = new DataView(bytes.buffer, bytes.byteOffset, end).getUint32(end - 4, true);
  return Math.max(-1, end - FIXED_BYTES - tombstones * PLACE_BYTES);
}

/** The format requires a summary, although nothing reads its content. */
export const EMPTY_SUMMARY = new Uint8Array(FIXED_BYTES);
