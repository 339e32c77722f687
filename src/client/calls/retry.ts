/** The retry policy of connections, watches, leases, locks and elections. */
import {
  EtcdError,
  errContextCanceled,
  errContextDeadlineExceeded,
  errNotPrimary,
  errRequestTooManyRequests,
  GrpcCode,
} from "../../api/index.ts";
import { Backoff, pause } from "../../io/index.ts";
import { type Caller, isBucketOutage, isTemporary, isTokenError } from "./caller.ts";
import type { CallOptions } from "./options.ts";

const DELAY_MS_MIN = 100;
export const RETRY_DELAY_MS_MAX = 3000;
const LOG_IN_TIMEOUT_MS = 5000;

export function newBackoff(): Backoff {
  return new Backoff(DELAY_MS_MIN, { uint32: () => Math.floor(Math.random() * 2 ** 32) });
}

/** Transient errors that members report with the code Unknown, mostly while the leader changes. */
const TRANSIENT_MESSAGES: readonly string[] = [
  errNotPrimary.message,
  errRequestTooManyRequests.message,
  errContextDeadlineExceeded.message,
];

/** Whether a step that is safe to repeat may succeed later or on another member. */
export function isRetriable(error: EtcdError): boolean {
  const { code, message } = error;
  if (code === GrpcCode.Unknown && message === errContextCanceled.message) return true;
  if (code === GrpcCode.DeadlineExceeded) return true;
  return isTemporary(error) || TRANSIENT_MESSAGES.includes(message);
}

/**
 * Returns if a failed step should be retried, and throws otherwise. A stream cannot log in again by itself, so
 * an expired token is renewed here.
 */
export async function prepareRetry(
  caller: Caller,
  failure: unknown,
  options: CallOptions,
): Promise<void> {
  if (!(failure instanceof EtcdError) || options.signal?.aborted) throw failure;
  const error = withoutCode(failure);
  if (isRetriable(error)) return;
  if (!isTokenError(error)) throw error;
  try {
    // A unary call renews the token if necessary. The user need not be allowed to read this key.
    const request = { key: new Uint8Array(1), count_only: true };
    const timeoutMs = Math.min(options.timeoutMs ?? LOG_IN_TIMEOUT_MS, LOG_IN_TIMEOUT_MS);
    await caller.unary("/etcdserverpb.KV/Range", request, { ...options, timeoutMs });
  } catch (next) {
    if (!(next instanceof EtcdError)) throw next;
    if (next.code !== GrpcCode.PermissionDenied && !isRetriable(next)) throw next;
  }
}

/** Members cancel a watch with a reason that includes the gRPC code. */
export function withoutCode(error: EtcdError): EtcdError {
  const [, name, text] = /^rpc error: code = (\w+) desc = (.*)$/s.exec(error.message) ?? [];
  if (text === undefined) return error;
  return new EtcdError(GrpcCode[name as keyof typeof GrpcCode] ?? error.code, text);
}

/** Retries a step that is safe to repeat, on members that have a leader, until the signal or the timeout ends it. */
export async function retry<Result>(
  caller: Caller,
  options: CallOptions,
  step: (options: CallOptions) => Promise<Result>,
): Promise<Result> {
  const { clock } = caller;
  const endMs = clock.monotonicMs() + (options.timeoutMs ?? Number.POSITIVE_INFINITY);
  const leftMs = () => Math.max(0, endMs - clock.monotonicMs());
  const current = (): CallOptions => ({
    ...options,
    timeoutMs: options.timeoutMs === undefined ? undefined : leftMs(),
    awaitsLeader: true,
    isRetried: true,
  });
  const backoff = newBackoff();
  for (;;) {
    const startMs = clock.monotonicMs();
    try {
      return await step(current());
    } catch (error) {
      const isOutage = error instanceof EtcdError && isBucketOutage(error.message);
      if (leftMs() === 0 || (isOutage && options.timeoutMs !== undefined)) throw error;
      await prepareRetry(caller, error, current());
    }
    // A step that has waited for a long time, as for a lock, does not inherit earlier failures.
    if (clock.monotonicMs() - startMs > RETRY_DELAY_MS_MAX) backoff.reset();
    await pause(clock, Math.min(backoff.nextMs(RETRY_DELAY_MS_MAX), leftMs()), options.signal);
  }
}
