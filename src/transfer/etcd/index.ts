/** Converts between the types of a transfer and the messages of etcd's API. This file does not run in a browser. */
import {
  CompareCompareResult,
  CompareCompareTarget,
  type KeyValue,
  type TxnRequestInit,
} from "../../api/index.ts";
import { concatBytes, type KeyRange, rangeOfPrefix } from "../../base/bytes.ts";
import type { PageRequest, StoredRecord, Transaction } from "../store.ts";

const NUL = Uint8Array.of(0);

export function rangeOfPage({ key, isPrefix, after }: PageRequest): KeyRange {
  const whole = isPrefix ? rangeOfPrefix(key) : { key, range_end: concatBytes([key, NUL]) };
  return after === undefined ? whole : { ...whole, key: concatBytes([after, NUL]) };
}

export function txnRequestOf({ guards, puts, deletes }: Transaction): TxnRequestInit {
  const [target, result] = [CompareCompareTarget.MOD, CompareCompareResult.EQUAL];
  return {
    compare: guards.map(({ key, revision }) => ({ key, target, result, mod_revision: revision })),
    success: [
      ...puts.map(({ key, value, lease }) => ({
        request_put: { key, value, lease: leaseIdOf(lease) },
      })),
      ...deletes.map((key) => ({ request_delete_range: { key } })),
    ],
  };
}

export function recordOf(kv: KeyValue): StoredRecord {
  return {
    key: kv.key,
    value: kv.value,
    lease: kv.lease === 0n ? undefined : kv.lease.toString(16),
    revision: kv.mod_revision,
    created: kv.create_revision,
    version: kv.version,
  };
}

export function leaseIdOf(lease = "0"): bigint {
  return lease.startsWith("-") ? -BigInt(`0x${lease.slice(1)}`) : BigInt(`0x${lease}`);
}
