/**
 * Encodes and decodes commands as CBOR arrays. This is done by hand, because it runs for every
 * write.
 *
 * | bytes | meaning |
 * |---|---|
 * | 0x86 | array of six |
 * | unsigned | kind |
 * | unsigned | origin |
 * | unsigned | request id |
 * | text | user name |
 * | unsigned | auth revision |
 * | byte string | the protobuf request |
 *
 * Logs of earlier versions have arrays of five, without the origin, because nobody waits for them.
 *
 * The request of an `idempotentWrite` is the kind of the write in one byte, the hashes of the user,
 * the key and the request, a flag, a tick count (idempotency-records.ts), and then the write's protobuf request.
 *
 * The request of an `expiringWrite` begins with three CBOR integers: the start time, the shortest TTL, and the kind
 * of the command whose request follows. That is a put, a transaction or an `idempotentWrite`. A `deadlineWrite` has
 * the same form, and may also contain a `deadlineGrant` or a request of its own kind.
 */
import { assert } from "../../base/assert.ts";
import { copyRange, EMPTY_BYTES, TWO_32, utf8, utf8Text } from "../../base/bytes.ts";
import { Command, CommandKind } from "./command.ts";
import { IDEMPOTENCY_BYTES } from "./idempotency-records.ts";

const ARRAY_OF_FIVE = 0x85;
const ARRAY_OF_SIX = 0x86;
const MAJOR_UNSIGNED = 0;
const MAJOR_BYTES = 2;
const MAJOR_TEXT = 3;

/** Returns the length of a CBOR head with this value. */
function headBytes(value: number): number {
  if (value < 24) return 1;
  if (value < 0x100) return 2;
  if (value < 0x10000) return 3;
  return value < TWO_32 ? 5 : 9;
}

/** Writes a CBOR head and returns where it ends. */
function putHead(out: Uint8Array, at: number, major: number, value: number): number {
  const lead = major << 5;
  const size = headBytes(value) - 1;
  if (size === 0) {
    out[at] = lead | value;
    return at + 1;
  }
  out[at] = lead | (size === 1 ? 24 : size === 2 ? 25 : size === 4 ? 26 : 27);
  // These are shifts of whole numbers, because the remainder of a double takes many times as long.
  if (size === 8) putWord(out, at + 1, Math.floor(value / TWO_32));
  if (size >= 4) {
    putWord(out, at + size - 3, value >>> 0);
  } else {
    if (size === 2) out[at + 1] = value >>> 8;
    out[at + size] = value;
  }
  return at + 1 + size;
}

function putWord(out: Uint8Array, at: number, word: number): void {
  out[at] = word >>> 24;
  out[at + 1] = word >>> 16;
  out[at + 2] = word >>> 8;
  out[at + 3] = word;
}

/**
 * Encodes a command into new memory. The request is the first `requestBytes` of `request`. Short
 * commands are applied without making views of it, see api/protobuf/reader.ts and api/plain-put.ts.
 */
export function encodeCommand(
  kind: number,
  origin: number,
  requestId: number,
  userName: string,
  authRevision: number,
  request: Uint8Array,
  requestBytes: number = request.length,
): Uint8Array {
  assert(kind > 0 && Number.isSafeInteger(requestId), "a command has a kind and a safe id");
  // A command that `decodeCommand` refuses would end every member.
  assert(
    authRevision >= 0 && Number.isSafeInteger(authRevision),
    "the auth revision must not be negative",
  );
  const name = userName === "" ? EMPTY_BYTES : utf8(userName);
  const heads =
    1 +
    headBytes(kind) +
    headBytes(origin) +
    headBytes(requestId) +
    headBytes(name.length) +
    headBytes(authRevision) +
    headBytes(requestBytes);
  const out = new Uint8Array(heads + name.length + requestBytes);
  out[0] = ARRAY_OF_SIX;
  let at = putHead(out, 1, MAJOR_UNSIGNED, kind);
  at = putHead(out, at, MAJOR_UNSIGNED, origin);
  at = putHead(out, at, MAJOR_UNSIGNED, requestId);
  at = putHead(out, at, MAJOR_TEXT, name.length);
  if (name.length > 0) out.set(name, at);
  at = putHead(out, at + name.length, MAJOR_UNSIGNED, authRevision);
  at = putHead(out, at, MAJOR_BYTES, requestBytes);
  copyRange(request, 0, requestBytes, out, at);
  return out;
}

/** Returns the request of an `expiringWrite` or a `deadlineWrite` that contains a command of the given kind. */
export function encodeExpiringWrite(
  startMs: number,
  shortestTtlMs: number,
  kind: number,
  request: Uint8Array,
): Uint8Array {
  const heads = headBytes(startMs) + headBytes(shortestTtlMs) + headBytes(kind);
  const out = new Uint8Array(heads + request.length);
  let at = putHead(out, 0, MAJOR_UNSIGNED, startMs);
  at = putHead(out, at, MAJOR_UNSIGNED, shortestTtlMs);
  out.set(request, putHead(out, at, MAJOR_UNSIGNED, kind));
  return out;
}

/** Position of `decodeCommand` in the bytes. */
let readPosition = 0;

/** Returns the value of a head of the wanted type, or -1 if there is none. */
function readHead(bytes: Uint8Array, major: number): number {
  if (readPosition >= bytes.length) return -1;
  const first = bytes[readPosition++]!;
  if (first >> 5 !== major) return -1;
  const info = first & 31;
  if (info < 24) return info;
  if (info > 27) return -1;
  const size = 1 << (info - 24);
  const at = readPosition;
  readPosition += size;
  if (readPosition > bytes.length) return -1;
  if (size === 1) return bytes[at]!;
  if (size === 2) return (bytes[at]! << 8) | bytes[at + 1]!;
  const low = wordAt(bytes, readPosition - 4);
  if (size === 4) return low;
  const value = wordAt(bytes, at) * TWO_32 + low;
  return Number.isSafeInteger(value) ? value : -1;
}

function wordAt(bytes: Uint8Array, at: number): number {
  return (
    ((bytes[at]! << 24) | (bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!) >>> 0
  );
}

/** Skips a string and returns where it begins, or -1. */
function skipBytes(bytes: Uint8Array, major: number): number {
  const length = readHead(bytes, major);
  if (length < 0 || length > bytes.length - readPosition) return -1;
  readPosition += length;
  return readPosition - length;
}

/** Returns the kind of an encoded command without decoding the rest, or -1 if there is none. */
export function kindOf(bytes: Uint8Array): number {
  readPosition = 1;
  return readHead(bytes, MAJOR_UNSIGNED);
}

/** Returns the request ID of an encoded command if it comes from `origin`, and otherwise 0. */
export function requestIdOf(bytes: Uint8Array, origin: number): number {
  if (bytes[0] !== ARRAY_OF_SIX) return 0;
  readPosition = 1;
  readHead(bytes, MAJOR_UNSIGNED);
  return readHead(bytes, MAJOR_UNSIGNED) === origin ? readHead(bytes, MAJOR_UNSIGNED) : 0;
}

/** Returns the earliest deadline that an encoded command may set through a put or a grant, or Infinity. */
export function firstDeadlineOf(bytes: Uint8Array): number {
  if (!hasStartTime(kindOf(bytes))) return Number.POSITIVE_INFINITY;
  readHead(bytes, MAJOR_UNSIGNED);
  readHead(bytes, MAJOR_UNSIGNED);
  skipBytes(bytes, MAJOR_TEXT);
  readHead(bytes, MAJOR_UNSIGNED);
  readHead(bytes, MAJOR_BYTES);
  return readHead(bytes, MAJOR_UNSIGNED) + readHead(bytes, MAJOR_UNSIGNED);
}

/** Returns null for damaged bytes, or for those of a newer version. */
export function decodeCommand(bytes: Uint8Array): Command | null {
  readPosition = 0;
  const shape = bytes[readPosition++];
  if (shape !== ARRAY_OF_SIX && shape !== ARRAY_OF_FIVE) return null;
  let kind = readHead(bytes, MAJOR_UNSIGNED);
  const origin = shape === ARRAY_OF_SIX ? readHead(bytes, MAJOR_UNSIGNED) : 0;
  const requestId = readHead(bytes, MAJOR_UNSIGNED);
  const nameStart = skipBytes(bytes, MAJOR_TEXT);
  const nameEnd = readPosition;
  const authRevision = readHead(bytes, MAJOR_UNSIGNED);
  const requestStart = skipBytes(bytes, MAJOR_BYTES);
  if (
    kind <= 0 ||
    origin < 0 ||
    requestId < 0 ||
    authRevision < 0 ||
    nameStart < 0 ||
    requestStart < 0 ||
    readPosition !== bytes.length
  ) {
    return null;
  }
  const name = nameStart === nameEnd ? "" : utf8Text(bytes.subarray(nameStart, nameEnd));
  let at = requestStart;
  let startMs = 0;
  let hashes: Uint8Array | null = null;
  const recordsDeadlines = kind === CommandKind.deadlineWrite;
  if (hasStartTime(kind)) {
    readPosition = at;
    startMs = readHead(bytes, MAJOR_UNSIGNED);
    if (startMs <= 0 || readHead(bytes, MAJOR_UNSIGNED) <= 0) return null;
    kind = readHead(bytes, MAJOR_UNSIGNED);
    at = readPosition;
  }
  if (kind === CommandKind.idempotentWrite) {
    kind = bytes[at++]!;
    hashes = bytes.subarray(at, at + IDEMPOTENCY_BYTES);
    at += IDEMPOTENCY_BYTES;
  }
  if (at > requestStart) {
    const isOfLeases = kind === CommandKind.deadlineGrant || kind === CommandKind.deadlineWrite;
    const isAllowed = isKvWrite(kind) || (isOfLeases && recordsDeadlines && hashes === null);
    if (at > bytes.length || !isAllowed) return null;
  }
  return new Command(
    kind,
    origin,
    requestId,
    name,
    authRevision,
    bytes,
    at,
    hashes,
    startMs,
    recordsDeadlines,
  );
}

function hasStartTime(kind: number): boolean {
  return kind === CommandKind.expiringWrite || kind === CommandKind.deadlineWrite;
}

export function isKvWrite(kind: number): boolean {
  return kind === CommandKind.put || kind === CommandKind.deleteRange || kind === CommandKind.txn;
}

export function isExpiry(kind: number): boolean {
  return kind === CommandKind.deadlineUpdate || kind === CommandKind.boundedExpiry;
}
