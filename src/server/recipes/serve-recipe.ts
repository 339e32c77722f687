/**
 * Serves a call by calls to the member's own services. They carry the context of the client's call, so its user needs
 * the same permissions as for direct requests.
 */
import { type CallContext, EtcdError, GrpcCode, type Services } from "../../api/index.ts";
import { budget } from "../../base/budget.ts";
import { EtcdClient, MemberCaller } from "../../client/index.ts";
import type { Clock } from "../../io/index.ts";

export interface RecipeParts {
  readonly services: Services;
  readonly clock: Clock;
}

/** The part that unary and streaming calls have in common. */
interface ServedCall {
  readonly context: CallContext;
  fail(error: EtcdError): void;
  onAbort(listener: () => void): void;
}

/**
 * Time to live of a lease made for a client that named none. Without renewals, its lock or
 * candidacy ends with it.
 */
const LEASE_TTL_SECONDS = 60;

/** Units of the budget for leaving a line, which runs after the step that aborts the call. */
const LEAVE_UNITS = 100;

/** Runs `work`, whose signal aborts when the client goes away. An error is the answer to the call. */
export function serveRecipe(
  { services, clock }: RecipeParts,
  call: ServedCall,
  work: (client: EtcdClient, signal: AbortSignal) => Promise<void>,
): void {
  const left = new AbortController();
  call.onAbort(() => {
    budget.spend(LEAVE_UNITS);
    left.abort();
  });
  const client = new EtcdClient(new MemberCaller(services, clock, call.context));
  work(client, left.signal).catch((error) => {
    if (!(error instanceof EtcdError)) throw error;
    if (left.signal.aborted) return;
    // etcd passes these errors through a client of its own, which leaves only their text.
    call.fail(new EtcdError(GrpcCode.Unknown, error.message));
  });
}

/** Returns the lease that the client named, or grants a new one. Nobody renews the new one yet. */
export async function leaseOr(client: EtcdClient, lease: bigint): Promise<bigint> {
  if (lease !== 0n) return lease;
  const { ID } = await client.lease.leaseGrant({ TTL: LEASE_TTL_SECONDS });
  return ID;
}
