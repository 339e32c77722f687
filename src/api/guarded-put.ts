/**
 * Transactions that compare one number of one key, and then either put a key or read one, like
 * kube-apiserver's updates. Their parts are found without creating objects, and decoded only if
 * needed.
 */
import { decodeTxnRequest, encodeTxnRequest, type TxnRequest } from "./generated/messages.ts";
import { PlainPut } from "./plain-put.ts";
import { FieldSpan, isNumber } from "./protobuf/field-span.ts";
import { ProtoReader } from "./protobuf/reader.ts";
import type { ProtoWriter } from "./protobuf/writer.ts";
import { ReceivedWrite } from "./received-write.ts";

const TAG_COMPARE = 0x0a;
const TAG_SUCCESS = 0x12;
const TAG_FAILURE = 0x1a;
const TAG_RESULT = 0x08;
const TAG_TARGET = 0x10;
const TAG_COMPARED_KEY = 0x1a;
/** Tag of the version; the tags of both revisions follow it, in the order of the targets. */
const TAG_NUMBER = 0x20;
const TAG_GET = 0x0a;
const TAG_PUT = 0x12;
const TAG_RANGE_KEY = 0x0a;
const RESULT_LAST = 3;
const TARGET_LAST = 2;

/** Finds the parts of one transaction after the other. */
export class GuardedPut {
  /** Expected relation of the target's number to `number`, as in a compare. */
  result = 0;
  target = 0;
  number = 0;
  readonly comparedKey = new FieldSpan();
  readonly put = new PlainPut();
  readonly #numbers = new ProtoReader();
  readonly #compare = new FieldSpan();
  readonly #branch = new FieldSpan();
  readonly #operation = new FieldSpan();

  /** Reads bytes[start, end). Returns false for any other transaction. */
  read(bytes: Uint8Array, start: number, end: number): boolean {
    const compare = this.#compare;
    const branch = this.#branch;
    const operation = this.#operation;
    return (
      compare.find(bytes, start, end, TAG_COMPARE) &&
      this.#readCompare(bytes, compare.start, compare.end) &&
      branch.find(bytes, compare.end, end, TAG_SUCCESS) &&
      operation.findLast(bytes, branch.start, branch.end, TAG_PUT) &&
      this.put.read(bytes, operation.start, operation.end) &&
      (branch.end === end || this.#isGet(bytes, branch.end, end))
    );
  }

  #readCompare(bytes: Uint8Array, start: number, end: number): boolean {
    let at = start;
    this.result = 0;
    this.target = 0;
    this.number = 0;
    if (at + 1 < end && bytes[at] === TAG_RESULT) {
      this.result = bytes[at + 1]!;
      at += 2;
    }
    if (at + 1 < end && bytes[at] === TAG_TARGET) {
      this.target = bytes[at + 1]!;
      at += 2;
    }
    if (this.result > RESULT_LAST || this.target > TARGET_LAST) return false;
    const key = this.comparedKey;
    if (!key.find(bytes, at, end, TAG_COMPARED_KEY) || key.start === key.end) return false;
    if (key.end === end) return true;
    if (bytes[key.end] !== TAG_NUMBER + 8 * this.target) return false;
    if (!isNumber(bytes, key.end + 1, end)) return false;
    this.#numbers.reset(bytes, key.end + 1);
    this.number = this.#numbers.int64(end);
    return true;
  }

  /** Returns whether the rest is a branch that reads one key without other options. */
  #isGet(bytes: Uint8Array, start: number, end: number): boolean {
    const field = this.#branch;
    return (
      field.findLast(bytes, start, end, TAG_FAILURE) &&
      field.findLast(bytes, field.start, end, TAG_GET) &&
      field.findLast(bytes, field.start, end, TAG_RANGE_KEY) &&
      field.start < end
    );
  }
}

const reader = new GuardedPut();

/** Request in the bytes that an edge received. */
export class ReceivedGuardedPut extends ReceivedWrite<TxnRequest> implements TxnRequest {
  /** Lease of the put. */
  readonly lease: bigint;
  #decoded: TxnRequest | null = null;

  constructor(bytes: Uint8Array, start: number, end: number, put: PlainPut) {
    super(bytes, start, end, put);
    this.lease = put.lease;
  }

  override decoded(): TxnRequest {
    this.#decoded ??= decodeTxnRequest(this.bytes, this.start, this.end);
    return this.#decoded;
  }

  get compare(): TxnRequest["compare"] {
    return this.decoded().compare;
  }

  get success(): TxnRequest["success"] {
    return this.decoded().success;
  }

  get failure(): TxnRequest["failure"] {
    return this.decoded().failure;
  }
}

/** Decodes a transaction, if possible without creating objects for its parts. */
export function receiveTxn(bytes: Uint8Array, start: number, end: number): TxnRequest {
  if (reader.read(bytes, start, end)) {
    return new ReceivedGuardedPut(bytes, start, end, reader.put);
  }
  return decodeTxnRequest(bytes, start, end);
}

/** Encodes a transaction, or copies its received bytes. */
export function forwardTxn(writer: ProtoWriter, request: TxnRequest): void {
  if (request instanceof ReceivedGuardedPut) request.writeTo(writer);
  else encodeTxnRequest(writer, request);
}
