/**
 * Requests with which a member fetches the database of a peer. All numbers are little-endian u64.
 *
 *   database-begin  nothing; sent to all peers        →  nothing; a leader keeps its log for the sender
 *   database-open   lowest acceptable applied index   →  id of the copy, its size
 *   database-read   id of the copy, offset            →  up to CHUNK_BYTES of the copy
 *   database-keep   nothing                           →  nothing; the copy stays open
 */
export const BEGIN_REQUEST = "database-begin";
export const OPEN_REQUEST = "database-open";
export const READ_REQUEST = "database-read";
export const KEEP_REQUEST = "database-keep";
export const CHUNK_BYTES = 256 * 1024;
/** Status of a rejected request. Its body is the reason. */
export const STATUS_REJECTED = 409;

export function encodeNumbers(...numbers: readonly number[]): Uint8Array {
  const view = new DataView(new ArrayBuffer(8 * numbers.length));
  for (const [i, number] of numbers.entries()) view.setBigUint64(8 * i, BigInt(number), true);
  return new Uint8Array(view.buffer);
}

/** Returns null unless the body consists of exactly `count` numbers. */
export function decodeNumbers(body: Uint8Array, count: number): number[] | null {
  if (body.length !== 8 * count) return null;
  const view = new DataView(body.buffer, body.byteOffset, body.length);
  const numbers = Array.from({ length: count }, (_, i) => Number(view.getBigUint64(8 * i, true)));
  return numbers.every(Number.isSafeInteger) ? numbers : null;
}
