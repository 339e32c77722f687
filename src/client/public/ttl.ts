/** Writes keys that expire. Each write gets a lease of its own, which nobody renews. */
import { type EtcdError, errLeaseExist } from "../../api/index.ts";
import { UnsentError } from "../caller.ts";
import { KvError, LeaseLostError, publicError } from "./errors.ts";
import { secondsOf } from "./lease.ts";
import { tryToRevoke } from "./revocations.ts";
import type { CallOptions, Scope } from "./scope.ts";
import type { Duration } from "./values.ts";

/**
 * Grants a lease and calls `write` with it. The lease is revoked if the write has certainly failed. If the write may
 * have happened, the lease is left to expire, because revoking it would delete the key.
 */
export async function writeWithTtl<Result>(
  scope: Scope,
  ttl: Duration,
  options: CallOptions,
  write: (lease: bigint, options: CallOptions) => Promise<Result>,
): Promise<Result> {
  // Because the client chooses the ID, it can retry or revoke a grant whose response was lost.
  const request = { ID: randomLeaseId(), TTL: secondsOf(ttl), has_deadline: true };
  const remaining = scope.startDeadline(options);
  let mayExist = false;
  try {
    for (;;) {
      await scope.persist(scope.optionsOf(remaining()), async (each) => {
        try {
          await scope.etcd.lease.leaseGrant(request, { ...each, mayRepeat: true });
        } catch (error) {
          mayExist ||= !(error instanceof UnsentError);
          if ((error as EtcdError).message !== errLeaseExist.message) throw error;
        }
      });
      mayExist = true;
      try {
        return await write(request.ID, remaining());
      } catch (error) {
        // A short lease can expire while the write waits for a leader. The write had no effect then.
        if (!(error instanceof LeaseLostError) || error.mayHaveHappened) throw error;
      }
    }
  } catch (failure) {
    const error = publicError(failure, false, options.signal);
    if (mayExist && error instanceof KvError && !error.mayHaveHappened) {
      await scope.cleanUpAfter(error, tryToRevoke(scope.etcd, request.ID));
    }
    throw error;
  }
}

/** Returns a random positive ID. */
function randomLeaseId(): bigint {
  return (crypto.getRandomValues(new BigUint64Array(1))[0]! >> 1n) | 1n;
}
