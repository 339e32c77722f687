import { expect, test } from "bun:test";
import {
  decodeTxnRequest,
  encoded,
  encodeTxnRequest,
  errPermissionDenied,
  ProtoWriter,
} from "../../api/index.ts";
import { utf8, utf8Text } from "../../base/bytes.ts";
import { openTestAuth } from "../auth/testing/test-auth.ts";
import { putNeed, refuse, txnNeed } from "./needs.ts";

const KEY = utf8("a");

function txnOf(...leases: bigint[]) {
  const writer = new ProtoWriter();
  const success = leases.map((lease) => ({ request_put: { key: KEY, lease } }));
  const request_txn = { failure: success };
  encodeTxnRequest(writer, { success: [...success, { request_txn }] });
  return decodeTxnRequest(writer.finish());
}

test("a lease is asked about once, however many puts of a transaction name it", () => {
  const need = txnNeed(txnOf(1n, 2n, 1n, 0n), { areKeysWithin: () => true });
  expect(need.filter((each) => "areWithin" in each)).toHaveLength(2);
});

const RANGE = { key: KEY, range_end: utf8("c") };
const LEASES = { areKeysWithin: (lease) => `lease ${lease}` };

function textsOf(need) {
  return need.map(({ writes, key, rangeEnd, areWithin }) => {
    const keys = areWithin?.() ?? utf8Text(key) + utf8Text(rangeEnd);
    return `${writes ? "write" : "read"} ${keys}`;
  });
}

test.each([
  [["read ac"], { request_range: RANGE }],
  [["read ac"], { request_txn: { compare: [RANGE] } }],
  [["write ac"], { request_delete_range: RANGE }],
  [["write ac", "read ac"], { request_delete_range: { ...RANGE, prev_kv: true } }],
  [["write a"], { request_put: { key: KEY } }],
  [["write a", "read a"], { request_put: { key: KEY, prev_kv: true } }],
  [["write a", "write lease 5"], { request_put: { key: KEY, lease: 5n } }],
])("an operation needs %j in either branch and at any depth (%#)", (expected, operation) => {
  for (const branch of ["success", "failure"]) {
    const flat = { [branch]: [operation] };
    for (const request of [flat, { [branch]: [{}, { request_txn: flat }] }]) {
      const txn = decodeTxnRequest(encoded(encodeTxnRequest, request));
      expect(textsOf(txnNeed(txn, LEASES))).toEqual(expected);
      const put = txn[branch][0].request_put;
      if (put !== undefined) expect(textsOf(putNeed(put, LEASES))).toEqual(expected);
    }
  }
});

test("a command is checked, unless etcd has accepted it", () => {
  const { auth, identityOf } = openTestAuth();
  const check = (isFromEtcd) => refuse(auth, { ...identityOf("ann"), isFromEtcd }, () => "root");
  expect([check(false), check(true)]).toEqual([errPermissionDenied, null]);
});
