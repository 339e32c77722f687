/**
 * Request that is too expensive to decode while its connection is read, because it is compressed or
 * has many fields. It is decoded in steps, and its memory counts as that of an unfinished request.
 */
import {
  type CallContext,
  countFields,
  countOuterFields,
  decodeInSteps,
  EtcdError,
  errTooLargeForMemory,
  errUnfinishedRequests,
  FIELD_UNITS,
  GrpcCode,
  oversizedError,
  RequestMeter,
  type RequestPolicy,
} from "../../api/index.ts";
import { budget, type Steps } from "../../base/budget.ts";
import type { Background } from "../../io/index.ts";
import { COUNTED_OPERATIONS_MAX, SMALL_OPERATIONS_MAX } from "../large-transactions.ts";
import type { GrpcPeer } from "./grpc-peer.ts";
import type { GrpcMethod } from "./method-table.ts";

/** Returns null if the bytes are corrupt, or "too-large" if the result would exceed `bytesMax`. */
export type Inflate = (bytes: Uint8Array, bytesMax: number) => Uint8Array | null | "too-large";

export interface DecodeOptions {
  readonly messageBytesMax: number;
  /** Decompresses gzip. */
  readonly inflate: Inflate;
  readonly policy: RequestPolicy;
  readonly background: Background;
}

/** Size up to which the fields of a message are not counted, because there cannot be many. */
const UNCOUNTED_BYTES_MAX = 512;
/** Number of fields up to which a message is decoded even in a turn that has no room left. */
const FEW_FIELDS = 256;
/** Maximum number of fields that are decoded in one step. */
const STEP_FIELDS_MAX = 2048;
/** Maximum size of a request whose type has no table, so that it cannot be decoded in steps. */
const UNTYPED_BYTES_MAX = 8192;
const INFLATED_BYTES_PER_UNIT = 512;
/** Number of fields that an ordinary operation has at most. */
const OPERATION_FIELDS_MAX = 8;

/** Returns the number of fields in a message, as far as that decides how it is decoded. */
export function fieldCountOf(
  { requestType }: GrpcMethod,
  bytes: Uint8Array,
  start: number,
  end: number,
): number {
  if (end - start <= UNCOUNTED_BYTES_MAX) return 0;
  if (requestType === undefined) return Number.POSITIVE_INFINITY;
  return countFields(requestType, bytes, start, end, STEP_FIELDS_MAX);
}

/** Returns whether a message may be decoded at once. If so, that work is charged to the budget. */
export function admitsDecode(fieldCount: number, background: Background): boolean {
  if (fieldCount > STEP_FIELDS_MAX) return false;
  if (fieldCount > FEW_FIELDS && !background.mayStart()) return false;
  budget.spend(fieldCount * FIELD_UNITS);
  return true;
}

/** Estimates the comparisons and operations of a transaction. Its fields reveal nested ones. */
export function estimateOperations(
  bytes: Uint8Array,
  start: number,
  end: number,
  fieldCount: number,
): number {
  if (fieldCount <= 2 * SMALL_OPERATIONS_MAX) return 0;
  const nestedCount = Math.min(fieldCount, STEP_FIELDS_MAX) / OPERATION_FIELDS_MAX;
  return Math.max(countOuterFields(bytes, start, end, COUNTED_OPERATIONS_MAX), nestedCount);
}

export class DeferredRequest {
  /** Bytes that are counted for this request. */
  heldBytes: number;
  bytes: Uint8Array;
  /** Result of `fieldCountOf`, or null if the message is compressed. */
  fieldCount: number | null;

  /** The caller has copied the bytes, and has counted `heldBytes` for them. */
  constructor(bytes: Uint8Array, fieldCount: number | null, heldBytes: number) {
    this.bytes = bytes;
    this.fieldCount = fieldCount;
    this.heldBytes = heldBytes;
  }

  /**
   * Returns the message, or this request if it has only been decompressed. Throws a ProtoError if it is malformed, or
   * else an EtcdError.
   */
  *decode(
    method: GrpcMethod,
    context: CallContext,
    options: DecodeOptions,
    memory: Pick<GrpcPeer, "take" | "exceedsAlone">,
  ): Steps<unknown> {
    const reserve = (bytes: number): boolean => {
      if (memory.take(bytes) !== null) {
        if (memory.exceedsAlone(this.heldBytes + bytes)) throw errTooLargeForMemory;
        return false;
      }
      this.heldBytes += bytes;
      return true;
    };
    const { bytes, fieldCount } = this;
    if (fieldCount === null) {
      this.bytes = inflated(bytes, options);
      if (!reserve(this.bytes.length)) throw errUnfinishedRequests;
      if (budget.isSpent()) yield;
      this.fieldCount = fieldCountOf(method, this.bytes, 0, this.bytes.length);
      return this;
    }
    if (fieldCount <= STEP_FIELDS_MAX) {
      budget.spend(fieldCount * FIELD_UNITS);
      return method.decode(bytes, 0, bytes.length);
    }
    if (method.requestType !== undefined) {
      const meter = new RequestMeter(options.policy, context, reserve);
      return yield* decodeInSteps(method.requestType, bytes, meter);
    }
    if (bytes.length > UNTYPED_BYTES_MAX) {
      const text = `grpc: received message larger than max (${bytes.length} vs. ${UNTYPED_BYTES_MAX})`;
      throw new EtcdError(GrpcCode.ResourceExhausted, text);
    }
    budget.spend(bytes.length * FIELD_UNITS);
    return method.decode(bytes, 0, bytes.length);
  }
}

function inflated(bytes: Uint8Array, { inflate, messageBytesMax }: DecodeOptions): Uint8Array {
  const result = inflate(bytes, messageBytesMax);
  // A failure may come at the very end of the largest message.
  const producedBytes = result instanceof Uint8Array ? result.length : messageBytesMax;
  budget.spend(10 + (bytes.length + producedBytes) / INFLATED_BYTES_PER_UNIT);
  if (result === null) {
    const text = "grpc: failed to decompress the message: unexpected EOF";
    throw new EtcdError(GrpcCode.Internal, text);
  }
  if (result === "too-large") {
    const text = `grpc: received message after decompression larger than max ${messageBytesMax}`;
    throw oversizedError(GrpcCode.ResourceExhausted, text);
  }
  return result;
}
