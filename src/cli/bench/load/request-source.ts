/**
 * Produces the requests of a load run. They differ only in their keys (and, on request, in a
 * sequence number at the start of the value), so the message is encoded once and patched for each
 * request.
 */

import {
  encodePutRequest,
  encodeRangeRequest,
  encodeTxnRequest,
  ProtoWriter,
  type RangeRequestInit,
} from "../../../api/index.ts";
import { assert } from "../../../base/assert.ts";
import { concatBytes, utf8 } from "../../../base/bytes.ts";

export interface RequestSource {
  readonly path: string;
  /**
   * Returns request number `index` with its gRPC envelope. The bytes are valid until the next call.
   */
  next(index: number, startMs: number, slot: number): Uint8Array;
  /** Returns false while the next request depends on a response that has not arrived. */
  isReady?(): boolean;
  /** Receives a part of the response to the request in `slot`. */
  onBytes?(slot: number, bytes: Buffer, from: number, to: number): void;
  /** Called when a request ends. Returns an error if the response is not the expected one. */
  onResponse?(slot: number, isOk: boolean, latencyMs: number): string | null;
}

export interface KeyChoice {
  /** Precedes the `keyBytes` digits of each key. */
  readonly prefix?: string;
  readonly keyBytes: number;
  readonly keySpaceSize: number;
  readonly isSequential: boolean;
  /** Returns a uniform random number in [0, 1). */
  readonly random: () => number;
}

const ENVELOPE_BYTES = 5;
const DIGIT_ZERO = 48;
const VALUE_FILL = 118; // the letter "v"

export function putSource(keys: KeyChoice, valueBytes: number): RequestSource {
  const value = new Uint8Array(valueBytes).fill(VALUE_FILL);
  return keyedSource("/etcdserverpb.KV/Put", keys, (key) =>
    envelope((writer) => encodePutRequest(writer, { key, value })),
  );
}

/** Transactions with `operations` puts to different keys. */
export function txnSource(keys: KeyChoice, valueBytes: number, operations: number): RequestSource {
  const value = new Uint8Array(valueBytes).fill(VALUE_FILL);
  return keyedSource("/etcdserverpb.KV/Txn", keys, (key) => {
    const request_put = { key, value };
    const success = new Array(operations).fill({ request_put });
    return envelope((writer) => encodeTxnRequest(writer, { success }));
  });
}

export function rangeSource(keys: KeyChoice, request: RangeRequestInit): RequestSource {
  return keyedSource(RANGE_PATH, keys, (key) =>
    envelope((writer) => encodeRangeRequest(writer, { ...request, key })),
  );
}

/** Repeats the same range request. */
export function fixedRangeSource(request: RangeRequestInit): RequestSource {
  const bytes = envelope((writer) => encodeRangeRequest(writer, request));
  return { path: RANGE_PATH, next: () => bytes };
}

const RANGE_PATH = "/etcdserverpb.KV/Range";

/** Puts to one key. Each value starts with the number of the request in `digits` decimal digits. */
export function numberedPutSource(
  key: Uint8Array,
  valueBytes: number,
  digits: number,
  onStart: (index: number, startMs: number) => void,
): RequestSource {
  assert(valueBytes >= digits, "a value holds its number");
  const encode = (fill: number) =>
    envelope((writer) =>
      encodePutRequest(writer, {
        key,
        value: new Uint8Array(valueBytes).fill(fill, 0, digits).fill(VALUE_FILL, digits),
      }),
    );
  const bytes = encode(0);
  const [at] = differences(bytes, encode(1));
  return {
    path: "/etcdserverpb.KV/Put",
    next(index, startMs) {
      putDigits(bytes, at!, digits, index);
      onStart(index, startMs);
      return bytes;
    },
  };
}

export function envelope(encode: (writer: ProtoWriter) => void): Uint8Array {
  return envelopeView(new ProtoWriter(), encode).slice();
}

/** Encodes a gRPC message into `writer`. The bytes are valid until the writer is used again. */
export function envelopeView(
  writer: ProtoWriter,
  encode: (writer: ProtoWriter) => void,
): Uint8Array {
  writer.position = ENVELOPE_BYTES;
  encode(writer);
  const { bytes, position } = writer;
  bytes[0] = 0;
  new DataView(bytes.buffer).setUint32(1, position - ENVELOPE_BYTES);
  return bytes.subarray(0, position);
}

function keyedSource(
  path: string,
  keys: KeyChoice,
  encode: (key: Uint8Array) => Uint8Array,
): RequestSource {
  const { keyBytes, keySpaceSize } = keys;
  const prefix = utf8(keys.prefix ?? "");
  const encodeFilled = (fill: number): Uint8Array =>
    encode(concatBytes([prefix, new Uint8Array(keyBytes).fill(fill)]));
  const bytes = encodeFilled(0);
  // Two encodings with different keys differ exactly at the positions of the digits.
  const offsets = differences(bytes, encodeFilled(1));
  return {
    path,
    next(index) {
      const first = keys.isSequential
        ? (index * offsets.length) % keySpaceSize
        : Math.floor(keys.random() * keySpaceSize);
      for (let i = 0; i < offsets.length; i++) {
        putDigits(bytes, offsets[i]!, keyBytes, (first + i) % keySpaceSize);
      }
      return bytes;
    },
  };
}

/** Returns the start of each section in which two byte arrays of equal length differ. */
function differences(one: Uint8Array, other: Uint8Array): number[] {
  const starts: number[] = [];
  for (let i = 0; i < one.length; i++) {
    if (one[i] !== other[i] && (i === 0 || one[i - 1] === other[i - 1])) starts.push(i);
  }
  return starts;
}

/** Writes a number as `count` decimal digits, with leading zeros. */
export function putDigits(bytes: Uint8Array, at: number, count: number, value: number): void {
  let rest = value;
  for (let i = at + count - 1; i >= at; i--) {
    const tens = Math.floor(rest / 10);
    bytes[i] = DIGIT_ZERO + (rest - tens * 10);
    rest = tens;
  }
}

/** Reads a number written by putDigits; returns -1 for anything else. */
export function digitsAt(bytes: Uint8Array, at: number, count: number): number {
  if (bytes.length < at + count) return -1;
  let value = 0;
  for (let i = at; i < at + count; i++) {
    const digit = bytes[i]! - DIGIT_ZERO;
    if (digit < 0 || digit > 9) return -1;
    value = value * 10 + digit;
  }
  return value;
}
