/** Makes the JSON body of a large transaction wait for its turn. */
import { type EtcdError, errContextCanceled, errContextDeadlineExceeded } from "../../api/index.ts";
import type { Clock } from "../../io/index.ts";
import { COUNTED_OPERATIONS_MAX, type Ticket } from "../large-transactions.ts";
import { watchDeadline } from "./deadline.ts";
import { BODY_TIMEOUT_MS } from "./request-body.ts";

const OPEN_OBJECT = 0x7b;
const BACKSLASH = 0x5c;
/** Size up to which the operations of a body are not counted, because there cannot be many. */
const UNCOUNTED_BYTES_MAX = 1024;

/**
 * Estimates the operations of a transaction from its opening braces, of which each operation has `objectsPerOperation`.
 * A brace before a backslash belongs to a value that is JSON itself.
 */
export function estimateOperations(body: Uint8Array, objectsPerOperation: number): number {
  if (body.length <= UNCOUNTED_BYTES_MAX) return 0;
  let objectCount = 0;
  // The first brace opens the transaction.
  let at = body.indexOf(OPEN_OBJECT);
  for (let left = COUNTED_OPERATIONS_MAX * objectsPerOperation; left > 0; left--) {
    at = body.indexOf(OPEN_OBJECT, at + 1);
    if (at < 0) break;
    if (body[at + 1] !== BACKSLASH) objectCount++;
  }
  return objectCount / objectsPerOperation;
}

/** Resolves to null when a waiting ticket is admitted, or to the error that ends its wait. */
export async function awaitTurn(
  ticket: Ticket,
  clock: Clock,
  deadlineMs: number,
  signal: AbortSignal,
): Promise<EtcdError | null> {
  if (signal.aborted) return errContextCanceled;
  const { promise, resolve } = Promise.withResolvers<EtcdError | null>();
  const onAbort = (): void => resolve(errContextCanceled);
  const endMs = Math.min(deadlineMs, clock.monotonicMs() + BODY_TIMEOUT_MS);
  const timer = watchDeadline(clock, endMs, () => resolve(errContextDeadlineExceeded));
  signal.addEventListener("abort", onAbort);
  ticket.onTurn = resolve;
  const error = await promise;
  timer?.cancel();
  signal.removeEventListener("abort", onAbort);
  return error;
}
