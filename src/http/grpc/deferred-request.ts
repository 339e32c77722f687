/**
 * Request that is too expensive to decode while its connection is read, because it is compressed or
 * has many fields. It is decoded in steps, and its memory counts as that of an unfinished request.
 */
import {
  type CallContext,
  countFields,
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

/** Returns whether a message may be decoded at once. If so, that work is charged to the budget. */
export function admitsDecode(
  { requestType }: GrpcMethod,
  bytes: Uint8Array,
  start: number,
  end: number,
  background: Background,
): boolean {
  if (end - start <= UNCOUNTED_BYTES_MAX) return true;
  if (requestType === undefined) return false;
  const count = countFields(requestType, bytes, start, end, STEP_FIELDS_MAX);
  if (count > STEP_FIELDS_MAX || (count > FEW_FIELDS && !background.mayStart())) return false;
  budget.spend(count * FIELD_UNITS);
  return true;
}

export class DeferredRequest {
  /** Size of the message, which is that after decompression once it has been decoded. */
  byteCount: number;
  /** Bytes that are counted for this request. */
  heldBytes: number;
  readonly #bytes: Uint8Array;
  readonly #isCompressed: boolean;

  /** The caller has copied the bytes and counted them. */
  constructor(bytes: Uint8Array, isCompressed: boolean) {
    this.#bytes = bytes;
    this.#isCompressed = isCompressed;
    this.byteCount = bytes.length;
    this.heldBytes = bytes.length;
  }

  /** Returns the message. Throws a ProtoError if it is malformed, or else an EtcdError. */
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
    let bytes = this.#bytes;
    if (this.#isCompressed) {
      bytes = inflated(bytes, options);
      this.byteCount = bytes.length;
      if (!reserve(bytes.length)) throw errUnfinishedRequests;
      if (budget.isSpent()) yield;
    }
    if (admitsDecode(method, bytes, 0, bytes.length, options.background)) {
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
