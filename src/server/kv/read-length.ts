/**
 * Tells short reads from long ones by the number of keys that they visit. The number is estimated
 * from the latest keys, which is enough because it only decides where a read waits.
 */
import type { RangeRequest, TxnRequest } from "../../api/index.ts";
import type { Store } from "../../mvcc/index.ts";
import { hasFilter, isSorted, type PendingResponse } from "../../state/machine/index.ts";

/** Reads of fewer keys are short. This includes the pages of 500 keys in which Kubernetes lists. */
const LONG_KEY_COUNT = 1000;

export function isShortRange(store: Store, request: RangeRequest): boolean {
  return keysOfRange(store, request) < LONG_KEY_COUNT;
}

/** Judges a read-only transaction by its compares and both of its branches. A nested one counts as long. */
export function isShortTxn(store: Store, { compare, success, failure }: TxnRequest): boolean {
  let count = 0;
  for (const { key, range_end } of compare) {
    count += keysBetween(store, key, range_end);
    if (count >= LONG_KEY_COUNT) return false;
  }
  for (const { request_range } of success.concat(failure)) {
    count += request_range === undefined ? LONG_KEY_COUNT : keysOfRange(store, request_range);
    if (count >= LONG_KEY_COUNT) return false;
  }
  return true;
}

export function isShortWrite(store: Store, { reads, hasManyOperations }: PendingResponse): boolean {
  if (hasManyOperations) return false;
  let count = 0;
  for (const { target, request } of reads) {
    count +=
      target.field === "prev_kvs" ? Number(target.response.deleted) : keysOfRange(store, request);
    if (count >= LONG_KEY_COUNT) return false;
  }
  return true;
}

function keysOfRange(store: Store, request: RangeRequest): number {
  const count = keysBetween(store, request.key, request.range_end);
  const stopsAtLimit = request.limit > 0 && !isSorted(request) && !hasFilter(request);
  return stopsAtLimit ? Math.min(count, request.limit) : count;
}

function keysBetween(store: Store, key: Uint8Array, rangeEnd: Uint8Array): number {
  return rangeEnd.length === 0 ? 1 : store.survey().estimateCount(key, rangeEnd);
}
