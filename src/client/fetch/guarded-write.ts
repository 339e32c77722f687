/**
 * Applies a write at most once although its request may be sent twice, as browsers do with `fetch`.
 *
 * The write is nested in a transaction that requires some of its keys to be unchanged since a read just before. A
 * second copy of the request fails that condition, because the first one has changed them.
 */
import {
  CompareCompareResult,
  CompareCompareTarget,
  type CompareInit,
  type RangeRequestInit,
  type RequestOpInit,
  type TxnRequestInit,
  type TxnResponse,
} from "../../api/index.ts";

/** Names that the writes have as operations of a transaction. */
export const OPERATION_NAMES: Readonly<Record<string, string>> = {
  put: "put",
  deleteRange: "delete_range",
  txn: "txn",
};

/** Returns ranges of which at least one changes if these operations change anything. One put is enough for that. */
function witnessesOf(operations: readonly RequestOpInit[] = []): RangeRequestInit[] {
  const put = operations.find(({ request_put }) => request_put)?.request_put;
  if (put) return [{ key: put.key }];
  return operations.flatMap(({ request_delete_range: range, request_txn: txn }) =>
    range
      ? { key: range.key, range_end: range.range_end }
      : [...witnessesOf(txn?.success), ...witnessesOf(txn?.failure)],
  );
}

/** Returns the transaction that reads the state before the write. */
export function readBefore(write: RequestOpInit): TxnRequestInit {
  const success = witnessesOf([write]).map((range) => ({
    request_range: { ...range, keys_only: true, limit: 1 },
  }));
  return { success };
}

export function guardedWrite(write: RequestOpInit, before: TxnResponse): TxnRequestInit {
  const target = CompareCompareTarget.MOD;
  const compare = witnessesOf([write]).flatMap((range, i): CompareInit[] => {
    const { kvs } = before.responses[i]!.response_range!;
    // An upper bound notices new writes, but only an exact revision notices a deletion.
    const exact = kvs.map(({ key, mod_revision }) => ({ target, key, mod_revision }));
    if (exact.length > 0 && !range.range_end?.length) return exact;
    const mod_revision = before.header!.revision + 1;
    return [{ ...range, target, result: CompareCompareResult.LESS, mod_revision }, ...exact];
  });
  return { compare, success: [write] };
}
