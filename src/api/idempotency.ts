/**
 * The idempotency key of a request. A member applies a write with a key only once, and echoes the
 * key in the response to show that it does so.
 */
import { KV_WRITE_PATHS } from "./applied-write.ts";
import { EtcdError, GrpcCode } from "./errors.ts";

/** Name of the HTTP header and of the gRPC metadata. */
export const IDEMPOTENCY_KEY = "idempotency-key";

export const errInvalidIdempotencyKey = new EtcdError(
  GrpcCode.InvalidArgument,
  "etcdserver: an idempotency key must have 1 to 255 printable ASCII characters",
);
export const errIdempotencyKeyReused = new EtcdError(
  GrpcCode.InvalidArgument,
  "etcdserver: the idempotency key was already used for a different request",
);
export const errTooManyIdempotencyKeys = new EtcdError(
  GrpcCode.ResourceExhausted,
  "etcdserver: this user has sent too many writes with idempotency keys; retry in a minute",
);

/** A repeat gets the same response as the first attempt, so only this tells the two apart. */
const repeatedResponses = new WeakSet<object>();

export function markRepeatedResponse(outline: object): void {
  repeatedResponses.add(outline);
}

export function isRepeatedResponse(outline: object): boolean {
  return repeatedResponses.has(outline);
}

export function isValidIdempotencyKey(key: string): boolean {
  return /^[ -~]{1,255}$/.test(key);
}

/**
 * Returns whether a method takes a key. A read does, so that a client can get an echo before its
 * first write.
 */
export function takesIdempotencyKey(method: {
  readonly path: string;
  readonly isRead?: boolean;
}): boolean {
  return method.isRead === true || KV_WRITE_PATHS.includes(method.path);
}
