/** Lets a member remove what it created for a request that then failed. */
import { type CallContext, CompareCompareTarget, EtcdError } from "../../api/index.ts";
import { equalBytes } from "../../base/bytes.ts";
import type { EtcdClient } from "../etcd-client.ts";

/** Returns the context for a request's cleanup, which outlasts its credentials and its deadline. */
export function cleanupContext(context: CallContext): CallContext {
  const deadlineMs = Number.POSITIVE_INFINITY;
  return {
    ...context,
    isCleanup: true,
    requireLeader: false,
    idempotencyKey: undefined,
    deadlineMs,
  };
}

/**
 * Revokes a lease that was granted for a failed request, along with the request's `ownKey`. If anyone has attached
 * another key, only `ownKey` is deleted. A lease that is not revoked expires by itself.
 */
export async function discardLease(
  cleanup: EtcdClient,
  ID: bigint,
  attachedKeys: Iterable<Uint8Array>,
  ownKey?: Uint8Array,
): Promise<void> {
  const [first, second] = attachedKeys;
  const isOwn = first === undefined || (ownKey !== undefined && equalBytes(first, ownKey));
  try {
    if (isOwn && second === undefined) await cleanup.lease.leaseRevoke({ ID });
    else if (ownKey !== undefined) {
      const compare = [{ key: ownKey, target: CompareCompareTarget.LEASE, lease: ID }];
      await cleanup.kv.txn({ compare, success: [{ request_delete_range: { key: ownKey } }] });
    }
  } catch (error) {
    if (!(error instanceof EtcdError)) throw error;
  }
}
