/**
 * Cursors of `kv.list`. A cursor is base64url of a checksum (4 bytes), a kind (1 byte) and the last key without the
 * prefix of the list. Programs accept cursors from their web clients, so even a forged one must not reach more than the
 * list itself. That is why a cursor has neither the prefix nor a revision, which would expose deleted values.
 */
import { concatBytes, type KeyRange } from "../../base/bytes.ts";
import { CursorError } from "./errors.ts";

const CHECKSUM_BYTES = 4;
const AT_START = 0;
const AFTER_KEY = 1;

/** Identifies a list. The prefix includes the namespace. */
export interface ListIdentity {
  readonly prefix: Uint8Array;
  readonly reverse: boolean;
}

/** Returns the cursor that continues after a key, or from the start if the key is null. */
export function encodeCursor(list: ListIdentity, lastKey: Uint8Array | null): string {
  const position =
    lastKey === null
      ? Uint8Array.of(AT_START)
      : concatBytes([Uint8Array.of(AFTER_KEY), lastKey.subarray(list.prefix.length)]);
  const bytes = concatBytes([checksumOf(list, position), position]);
  return bytes.toBase64({ alphabet: "base64url", omitPadding: true });
}

/** Returns the key after which a cursor continues, or null for the start. */
export function decodeCursor(list: ListIdentity, cursor: string): Uint8Array | null {
  if (/^[\w-]+$/.test(cursor) && cursor.length % 4 !== 1) {
    const bytes = Uint8Array.fromBase64(cursor, { alphabet: "base64url" });
    const suffix = bytes.subarray(CHECKSUM_BYTES + 1);
    const lastKey = bytes[CHECKSUM_BYTES] === AT_START ? null : concatBytes([list.prefix, suffix]);
    if (encodeCursor(list, lastKey) === cursor && !(lastKey && isEndOfList(list, lastKey))) {
      return lastKey;
    }
  }
  throw new CursorError();
}

/** No key is smaller than "\0". As the end of a range, such a key would mean "no end" or "a single key". */
function isEndOfList({ reverse }: ListIdentity, key: Uint8Array): boolean {
  return reverse && key.length <= 1 && !key[0];
}

/** Returns the part of a range that a list reads after this key. */
export function rangeAfter(range: KeyRange, lastKey: Uint8Array, reverse: boolean): KeyRange {
  if (reverse) return { key: range.key, range_end: lastKey };
  return { key: concatBytes([lastKey, new Uint8Array(1)]), range_end: range.range_end };
}

/** FNV-1a, which detects a truncated cursor and one of another list. It is not a signature. */
function checksumOf({ prefix, reverse }: ListIdentity, position: Uint8Array): Uint8Array {
  let hash = 0x811c9dc5;
  for (const byte of concatBytes([Uint8Array.of(Number(reverse)), prefix, position])) {
    hash = Math.imul(hash ^ byte, 0x01000193);
  }
  return Uint8Array.of(hash >>> 24, hash >>> 16, hash >>> 8, hash);
}
