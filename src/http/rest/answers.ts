/** Answers of the API for people. */
import {
  AppliedWriteError,
  EtcdError,
  errCompacted,
  errRequestTooLarge,
  errTooManyIdempotencyKeys,
  errUserNotFound,
  GrpcCode,
  type KeyValue,
  RESPONSE_TOO_LARGE,
} from "../../api/index.ts";
import { sizedResponse } from "../fetch/sized-response.ts";
import { httpStatus } from "../json/index.ts";

export const JSON_TYPE = "application/json; charset=utf-8";
const PREFIX_QUOTA = /^etcdserver: (?:quota|rate limit) exceeded for prefix /;

/** Fields of an error response that describe what the request has written. */
interface Applied {
  readonly applied: true;
  readonly revision: number;
  readonly succeeded?: boolean | undefined;
  /** True if only the first transactions of a copy, move or import were applied. */
  readonly partial?: true;
}

/** A request that cannot be served as it is. */
export class Refusal extends Error {
  readonly status: number;
  readonly headers: Record<string, string>;
  /** Set if the request has changed the store although it failed. */
  readonly applied: Applied | undefined;

  constructor(
    status: number,
    message: string,
    headers: Record<string, string> = {},
    applied?: Applied,
  ) {
    super(message);
    this.status = status;
    this.headers = headers;
    this.applied = applied;
  }
}

export function jsonAnswer(
  value: object,
  headers: Record<string, string> = {},
  status = 200,
): Response {
  return sizedResponse(`${JSON.stringify(value)}\n`, status, {
    "Content-Type": JSON_TYPE,
    ...headers,
  });
}

export function problemAnswer({ status, message, headers, applied }: Refusal): Response {
  return jsonAnswer({ error: message, ...applied }, headers, status);
}

/** Makes a refusal of an error that the member gave. */
export function refusalOf(error: EtcdError): Refusal {
  const { code, message, retryMs } = error;
  const headers: Record<string, string> = {};
  if (retryMs > 0) headers["Retry-After"] = String(Math.ceil(retryMs / 1000));
  // Other errors with status 503 leave the outcome of a write unknown.
  if (code === GrpcCode.ResourceExhausted) headers["Cairn-Error"] = "resource-exhausted";
  const text = message.replace(/^etcdserver: (?:mvcc: )?/, "");
  const applied: Applied | undefined =
    error instanceof AppliedWriteError
      ? { applied: true, revision: error.revision, succeeded: error.succeeded }
      : undefined;
  return new Refusal(statusOf(code, message), text, headers, applied);
}

/** A status of 500 or above makes load balancers avoid the member, so it is never used for one caller's problem. */
function statusOf(code: number, message: string): number {
  if (message === errCompacted.message) return 410;
  if (message.startsWith(errRequestTooLarge.message)) return 413;
  if (message.startsWith(RESPONSE_TOO_LARGE)) return 400;
  if (PREFIX_QUOTA.test(message) || message === errTooManyIdempotencyKeys.message) return 429;
  // The certificate's common name is not a user.
  if (message === errUserNotFound.message) return 403;
  if (code === GrpcCode.ResourceExhausted) return 503;
  return httpStatus(code);
}

/** The revision of a key's last change, as the tag by which clients ask for a change of just that state. */
export function entityTag(revision: number): string {
  return `"${revision}"`;
}

export function numbersOf(record: KeyValue) {
  const { lease, expires_ms, ttl_ms } = record;
  return {
    revision: record.mod_revision,
    created: record.create_revision,
    version: record.version,
    lease: lease === 0n ? undefined : lease.toString(16),
    expiresAt: expires_ms === undefined ? undefined : new Date(expires_ms).toISOString(),
    ttlMs: ttl_ms,
  };
}

/** Codes of errors after which a write is known not to have been applied. */
const REJECTION_CODES: readonly number[] = [
  GrpcCode.InvalidArgument,
  GrpcCode.NotFound,
  GrpcCode.PermissionDenied,
  GrpcCode.ResourceExhausted,
  GrpcCode.Unauthenticated,
];

/** Returns whether a write that failed with this error was certainly not applied. */
export function isRejection(error: unknown): boolean {
  if (error instanceof Refusal) return error.applied === undefined;
  return error instanceof EtcdError && REJECTION_CODES.includes(error.code);
}
