/** Short forms of the operations of a transaction. */
import { decodeTxnRequest, encoded, encodeTxnRequest } from "../../../api/index.ts";
import { latin1Bytes } from "../../../base/bytes.ts";

export const keys = (key, end = "") => ({ key: latin1Bytes(key), range_end: latin1Bytes(end) });
export const put = (key, fields = {}) => ({ request_put: { key: latin1Bytes(key), ...fields } });
export const range = (key, end = "", fields = {}) => ({
  request_range: { ...keys(key, end), ...fields },
});
export const remove = (key, end = "", fields = {}) => ({
  request_delete_range: { ...keys(key, end), ...fields },
});
export const nested = (success, failure = []) => ({ request_txn: { success, failure } });
export const many = (length, itemOf) => Array.from({ length }, (_, i) => itemOf(i));

/** Returns a transaction as the decoder produces it, with all its fields. */
export function txnOf(success, failure = [], compare = []) {
  return decodeTxnRequest(encoded(encodeTxnRequest, { compare, success, failure }));
}
