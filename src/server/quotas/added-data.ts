/** Tells the writes that add live data from those that a full store of `open` must still accept. */
import { type PutRequest, ReceivedWrite, type TxnRequest } from "../../api/index.ts";
import { latin1Text } from "../../base/bytes.ts";
import { isLargeTxn } from "../../state/machine/index.ts";
import type { RewrittenState } from "./rewritten-bytes.ts";

/** Size up to which an existing value may grow, so that a counter can gain digits. */
const COUNTER_BYTES = 20;
/** Maximum size of the key and value of a lock or an election. */
const LOCK_BYTES_MAX = 1024;

/** `request` is a put, a transaction or the grant of a lease. */
export function addsData(state: RewrittenState, request: object): boolean {
  if (request instanceof ReceivedWrite) return addsData(state, request.decoded());
  if ("key" in request) return isGrowingPut(state, request as PutRequest);
  if (!("compare" in request)) return false;
  const txn = request as TxnRequest;
  // The keys of a large transaction cannot be looked up in one turn.
  if (isLargeTxn(txn)) return true;
  return [...txn.success, ...txn.failure].some((operation) =>
    addsData(state, operation.request_put ?? operation.request_txn ?? {}),
  );
}

function isGrowingPut({ store }: RewrittenState, { key, value, lease }: PutRequest): boolean {
  const bytes = key.length + value.length;
  const storedBytes = store.bytesOf(key);
  if (bytes <= storedBytes || (storedBytes > 0 && value.length <= COUNTER_BYTES)) return false;
  // The key of a lock is named after its lease, and is deleted with it.
  return lease === 0n || bytes > LOCK_BYTES_MAX || !latin1Text(key).endsWith(lease.toString(16));
}
