import { expect, test } from "bun:test";
import { decodeTxnRequest, encoded, encodeTxnRequest } from "../../../api/index.ts";
import { utf8 } from "../../../base/bytes.ts";
import { Namespace } from "./namespace.ts";

/** Returns a transaction with every kind of operation in both branches, down to a depth. */
function transaction(prefix, depth) {
  const range = { key: utf8(`${prefix}a`), range_end: utf8(`${prefix}b`) };
  const branch = [
    { request_range: range },
    { request_put: { key: range.key } },
    { request_delete_range: range },
    ...(depth > 0 ? [{ request_txn: transaction(prefix, depth - 1) }] : []),
  ];
  return { compare: [range], success: branch, failure: branch };
}

const onWire = (request) => decodeTxnRequest(encoded(encodeTxnRequest, request));

test("every key of a transaction is in the namespace, in both branches and at any depth", () => {
  const namespace = new Namespace(utf8("ns/"));
  const request = namespace.request("/etcdserverpb.KV/Txn", onWire(transaction("", 2)));
  expect(onWire(request)).toEqual(onWire(transaction("ns/", 2)));
});
