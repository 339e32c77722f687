/** Measures puts with `ignore_value`. They store the current value again, so a tiny request can add megabytes. */
import type { PutRequest, RequestOp, TxnRequest } from "../../api/index.ts";
import { budget, type Steps } from "../../base/budget.ts";
import type { Store } from "../../mvcc/index.ts";
import type { Lessor } from "../../state/lease/index.ts";

export interface RewrittenState {
  readonly store: Pick<Store, "bytesOf">;
  readonly leases: Pick<Lessor, "ownLeaseOf">;
}

export function rewrittenByPut({ store, leases }: RewrittenState, request: PutRequest): number {
  if (!request.ignore_value) return 0;
  const isRefresh = request.is_refresh === true && request.ttl_ms !== undefined;
  // Refreshing a key that has its own lease only moves the deadline.
  return isRefresh && leases.ownLeaseOf(request.key) !== 0n ? 0 : store.bytesOf(request.key);
}

/** Returns the bytes that a transaction rewrites in its more expensive branch. */
export function* rewrittenByTxn(state: RewrittenState, request: TxnRequest): Steps<number> {
  const successBytes = yield* rewrittenByBranch(state, request.success);
  return Math.max(successBytes, yield* rewrittenByBranch(state, request.failure));
}

function* rewrittenByBranch(state: RewrittenState, branch: readonly RequestOp[]): Steps<number> {
  let bytes = 0;
  for (const { request_put, request_txn } of branch) {
    if (request_put !== undefined) bytes += rewrittenByPut(state, request_put);
    if (request_txn !== undefined) bytes += yield* rewrittenByTxn(state, request_txn);
    budget.spend(request_put?.ignore_value === true ? 1 : 1 / 16);
    if (budget.isSpent()) yield;
  }
  return bytes;
}
