/**
 * Serves a call by calls to the member's own services. They carry the context of the client's call, so its user needs
 * the same permissions as for direct requests.
 */
import {
  type CallContext,
  EtcdError,
  errContextCanceled,
  errNoLeader,
  errPermissionDenied,
  errStopped,
  RelayedError,
  type Services,
} from "../../api/index.ts";
import { budget } from "../../base/budget.ts";
import {
  cleanupContext,
  discardLease,
  EtcdClient,
  leavePlace,
  leaveUnlessFirst,
  MemberCaller,
  type Newcomer,
  type Place,
  placeKey,
  takePlace,
} from "../../client/index.ts";
import type { Clock } from "../../io/index.ts";
import { type Access, errPasswordChanged } from "../access/access.ts";

export interface RecipeParts {
  readonly stall: { readonly cause: string | null };
  readonly services: Services;
  readonly clock: Clock;
  readonly access: Pick<Access, "userName" | "whenPasswordChanges">;
  readonly lessor: { keysOf(lease: bigint): Iterable<Uint8Array> };
}

/** The part that unary and streaming calls have in common. */
interface ServedCall {
  readonly context: CallContext;
  keepRequest?(request: object): void;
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

/**
 * Runs `work`, whose signal aborts when the client goes away, its password is changed or the member shuts down. An
 * error is the answer to the call. It is sent after the work has cleaned up, so that the cleanup cannot remove the key
 * of the client's retry.
 */
export function serveRecipe(
  { services, clock, stall, access }: RecipeParts,
  call: ServedCall,
  work: (client: EtcdClient, signal: AbortSignal) => Promise<void>,
): void {
  const left = new AbortController();
  let isClientGone = false;
  call.onAbort(() => {
    isClientGone = true;
    budget.spend(LEAVE_UNITS);
    left.abort(stall.cause === null ? undefined : errNoLeader);
  });
  const { shutdownHooks } = call.context;
  const shutDown = (): void => left.abort();
  shutdownHooks?.add(shutDown);
  const forget = access.whenPasswordChanges(call.context, () => left.abort(errPasswordChanged));
  const client = new EtcdClient(new MemberCaller(services, clock, call.context));
  work(client, left.signal)
    .catch((error) => {
      if (!(error instanceof EtcdError)) throw error;
      if (isClientGone) return;
      if (left.signal.reason === errPasswordChanged) call.fail(errPasswordChanged);
      else if (left.signal.aborted && error === errContextCanceled) call.fail(errStopped);
      else call.fail(new RelayedError(error));
    })
    .finally(() => {
      shutdownHooks?.delete(shutDown);
      forget();
    });
}

/**
 * Serves a call that joins a line and then runs `wait`, which outlasts the caller's token. If the call fails, it leaves
 * the line. But calls with the same lease share one key, and the client's retry through another member may already have
 * succeeded. An interrupted call therefore never removes a key that is first, just as if its response had been lost.
 * A stalled member cannot finish its cleanup before the retry, so it leaves the client's place in the line.
 */
export function serveInLine(
  parts: RecipeParts,
  call: ServedCall,
  { prefix, lease: named, value }: Newcomer,
  wait: (client: EtcdClient, place: Place, signal: AbortSignal) => Promise<void>,
): void {
  call.keepRequest?.({ name: prefix });
  serveRecipe(parts, call, async (client, signal) => {
    const lease = await leaseOr(client, named);
    const { services, clock, lessor, access } = parts;
    let place: Place | undefined;
    try {
      place = await takePlace(client, { prefix, lease, value });
      const name = access.userName(call.context);
      const user = name === "" ? null : { name, passwordHash: null };
      const context = { ...call.context, login: call.context.login ?? { user } };
      await wait(new EtcdClient(new MemberCaller(services, clock, context)), place, signal);
    } catch (error) {
      const cleanup = new EtcdClient(
        new MemberCaller(services, clock, cleanupContext(call.context)),
      );
      if (named === 0n) {
        await discardLease(cleanup, lease, lessor.keysOf(lease), placeKey(prefix, lease));
      } else if (place !== undefined && signal.reason !== errNoLeader) {
        // A canceled watch reports the error only as text.
        if ((error as Error).message.includes(errPermissionDenied.message)) {
          // A key that existed before may belong to another user.
          if (place.isNew) await leavePlace(cleanup, place);
          throw errPermissionDenied;
        }
        await leaveUnlessFirst(cleanup, place);
      }
      throw error;
    }
  });
}

/** Returns the lease that the client named, or grants a new one. Nobody renews the new one yet. */
export async function leaseOr(client: EtcdClient, lease: bigint): Promise<bigint> {
  if (lease !== 0n) return lease;
  const { ID } = await client.lease.leaseGrant({ TTL: LEASE_TTL_SECONDS });
  return ID;
}
