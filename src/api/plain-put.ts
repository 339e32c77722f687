/**
 * Puts of a key and a value, maybe with a lease, and without other options, like most puts. Their
 * parts are found without creating an object for the request, and copied only if needed.
 */
import { copyPart, readablePart } from "../base/bytes.ts";
import { decodePutRequest, encodePutRequest, type PutRequest } from "./generated/messages.ts";
import { FieldSpan, isNumber } from "./protobuf/field-span.ts";
import { ProtoReader } from "./protobuf/reader.ts";
import type { ProtoWriter } from "./protobuf/writer.ts";
import { ReceivedWrite } from "./received-write.ts";

const TAG_KEY = 0x0a;
const TAG_VALUE = 0x12;
const TAG_LEASE = 0x18;

/** Finds the parts of one request after the other. */
export class PlainPut {
  readonly key = new FieldSpan();
  readonly value = new FieldSpan();
  lease = 0n;
  readonly #numbers = new ProtoReader();

  /** Reads bytes[start, end). Returns false for any other request. */
  read(bytes: Uint8Array, start: number, end: number): boolean {
    const { key, value } = this;
    if (!key.find(bytes, start, end, TAG_KEY) || key.start === key.end) return false;
    if (!value.find(bytes, key.end, end, TAG_VALUE)) return false;
    this.lease = 0n;
    return value.end === end || this.#readLease(bytes, value.end, end);
  }

  #readLease(bytes: Uint8Array, start: number, end: number): boolean {
    if (bytes[start] !== TAG_LEASE || !isNumber(bytes, start + 1, end)) return false;
    this.#numbers.reset(bytes, start + 1);
    this.lease = this.#numbers.bigInt64(end);
    return true;
  }
}

const reader = new PlainPut();

/** Request in the bytes that an edge received. */
export class ReceivedPut extends ReceivedWrite<PutRequest> implements PutRequest {
  readonly lease: bigint;
  readonly #valueStart: number;
  readonly #valueEnd: number;

  constructor(bytes: Uint8Array, start: number, end: number, put: PlainPut) {
    super(bytes, start, end, put);
    this.lease = put.lease;
    this.#valueStart = put.value.start;
    this.#valueEnd = put.value.end;
  }

  override decoded(): PutRequest {
    return decodePutRequest(this.bytes, this.start, this.end);
  }

  get key(): Uint8Array {
    return copyPart(this.bytes, this.keyStart, this.keyEnd);
  }

  get value(): Uint8Array {
    return readablePart(this.bytes, this.#valueStart, this.#valueEnd);
  }

  get prev_kv(): boolean {
    return false;
  }

  get ignore_value(): boolean {
    return false;
  }

  get ignore_lease(): boolean {
    return false;
  }
}

/** Decodes a put, if possible without creating objects for its parts. */
export function receivePut(bytes: Uint8Array, start: number, end: number): PutRequest {
  if (reader.read(bytes, start, end)) return new ReceivedPut(bytes, start, end, reader);
  return decodePutRequest(bytes, start, end);
}

/** Encodes a put, or copies its received bytes. */
export function forwardPut(writer: ProtoWriter, request: PutRequest): void {
  if (request instanceof ReceivedPut) request.writeTo(writer);
  else encodePutRequest(writer, request);
}
