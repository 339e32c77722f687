/** Counters are keys that hold a decimal integer. etcd's API cannot add, so they are changed by compare-and-swap. */
import {
  CompareCompareResult,
  CompareCompareTarget,
  type KeyValue,
  type TxnRequestInit,
} from "../../api/index.ts";
import { latin1Text, utf8 } from "../../base/bytes.ts";
import { expiryAfter } from "./expiring-write.ts";

const COUNTER_BYTES_MAX = 32;

/** Returns the value of a counter, which is 0 if the key does not exist, and NaN if it holds anything else. */
export function counterValue(current: KeyValue | undefined): number {
  if (current === undefined) return 0;
  const text = current.value.length > COUNTER_BYTES_MAX ? "" : latin1Text(current.value);
  return /^\s*-?\d+\s*$/.test(text) ? Number(text) : Number.NaN;
}

/** Returns why an amount cannot be added to a counter's value, or null if it can. */
export function additionProblem(value: number, amount: number): string | null {
  if (Number.isSafeInteger(value) && Number.isSafeInteger(value + amount)) return null;
  return Number.isNaN(value)
    ? "the key's value is not an integer"
    : "the counter would be outside the range from -(2^53 - 1) to 2^53 - 1";
}

/** Returns a transaction that sets a counter unless it has changed. `ttlMs` is used only if the key is created. */
export function counterWrite(
  key: Uint8Array,
  current: KeyValue | undefined,
  value: number,
  ttlMs?: number,
): TxnRequestInit {
  const mod_revision = current?.mod_revision ?? 0;
  const exists = current !== undefined;
  const expiry = exists || ttlMs === undefined ? { ignore_lease: exists } : expiryAfter(ttlMs);
  return {
    compare: [{ key, target: CompareCompareTarget.MOD, mod_revision }],
    success: [{ request_put: { key, value: utf8(String(value)), ...expiry } }],
  };
}

/** Returns a transaction that sets a counter to `sum` if it holds `value`, whoever wrote that. */
export function counterStep(key: Uint8Array, value: number, sum: number): TxnRequestInit {
  return {
    compare: [{ key, target: CompareCompareTarget.VALUE, value: utf8(String(value)) }],
    success: [{ request_put: { key, value: utf8(String(sum)), ignore_lease: true } }],
  };
}

/**
 * Returns a transaction that adds to a counter if it holds any of the values, so that clients that have read the same
 * value can all succeed. It is a binary search, because etcd limits the depth of nested transactions.
 */
export function counterSearch(
  key: Uint8Array,
  values: readonly number[],
  amount: number,
): TxnRequestInit {
  const target = CompareCompareTarget.VALUE;
  const search = (texts: readonly string[]): TxnRequestInit => {
    const half = texts.length >> 1;
    const middle = texts[half]!;
    if (half === 0) return counterStep(key, Number(middle), Number(middle) + amount);
    return {
      compare: [{ key, target, result: CompareCompareResult.LESS, value: utf8(middle) }],
      success: [{ request_txn: search(texts.slice(0, half)) }],
      failure: [{ request_txn: search(texts.slice(half)) }],
    };
  };
  // The cluster compares values as bytes.
  return search(values.map(String).sort());
}
