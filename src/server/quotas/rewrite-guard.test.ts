import { expect, test } from "bun:test";
import {
  EtcdError,
  errNoSpace,
  errPermissionDenied,
  errRequestTooManyRequests,
  type PutRequest,
  type TxnRequest,
} from "../../api/index.ts";
import { utf8 } from "../../base/bytes.ts";
import { openMemoryGuard } from "../testing/stand-ins.ts";
import { newTestCall } from "../testing/test-call.ts";
import { RewriteGuard } from "./rewrite-guard.ts";

const ROOM_BYTES = 2500;

/** Every key has 1,000 bytes, so there is room to rewrite two of them. */
function setup(isAllowed = true): RewriteGuard {
  const hasRoom = (bytes: number) => bytes < ROOM_BYTES;
  return new RewriteGuard({
    store: { bytesOf: () => 1000 },
    quota: { hasRoom, refuse: (bytes) => (hasRoom(bytes) ? null : errNoSpace) },
    memory: openMemoryGuard(),
    access: { isOn: () => true, refuse: () => (isAllowed ? null : errPermissionDenied) },
    leases: {} as never,
  });
}

function put(ignore_value = true): PutRequest {
  const [key, value] = [utf8("k"), utf8("")];
  return { key, value, lease: 0n, prev_kv: false, ignore_value, ignore_lease: false };
}

function txn(successPuts: number, failurePuts: number): TxnRequest {
  const puts = (length: number) => Array.from({ length }, () => ({ request_put: put() }));
  return { compare: [], success: puts(successPuts), failure: puts(failurePuts) } as TxnRequest;
}

test("a transaction needs room for the values that its larger branch rewrites", () => {
  expect(setup().admitTxn(txn(2, 2), newTestCall())).not.toBeInstanceOf(EtcdError);
  expect(setup().admitTxn(txn(1, 3), newTestCall())).toBe(errNoSpace);
  const nested = { compare: [], success: [{ request_txn: txn(3, 0) }], failure: [] };
  expect(setup().admitTxn(nested as TxnRequest, newTestCall())).toBe(errNoSpace);
});

test("rewrites count until their outcome is known, and other puts pass unchanged", () => {
  const guard = setup();
  const first = guard.admitPut(put(), newTestCall());
  guard.admitPut(put(), newTestCall());
  expect(guard.admitPut(put(), newTestCall())).toBe(errRequestTooManyRequests);
  const plain = newTestCall();
  expect(guard.admitPut(put(false), plain)).toBe(plain);
  if (first instanceof EtcdError) throw new Error(first.message);
  first.fail(errNoSpace);
  expect(guard.admitPut(put(), newTestCall())).not.toBeInstanceOf(EtcdError);
});

test("a caller without permission cannot raise the alarm", () => {
  const call = newTestCall();
  expect(setup(false).admitTxn(txn(3, 0), call)).toBe(call);
});
