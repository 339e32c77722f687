// A guarded write that a real member gets twice takes effect once, and its second copy fails the guard.
import { expect, test } from "bun:test";
import {
  decodeTxnRequest,
  decodeTxnResponse,
  encoded,
  encodeTxnRequest,
  encodeTxnResponse,
} from "../../api/index.ts";
import { utf8 } from "../../base/bytes.ts";
import { MemberWorld } from "../../server/testing/member-world.ts";
import { newTestCall } from "../../server/testing/test-call.ts";
import { guardedWrite, readBefore } from "./guarded-write.ts";

const put = (key) => ({ request_put: { key: utf8(key) } });
const remove = (key, end = "") => ({
  request_delete_range: { key: utf8(key), range_end: utf8(end) },
});
const ifTrue = (operation) => ({ request_txn: { success: [operation], failure: [put("other")] } });
/** Compares the version of a key that does not exist with 1. */
const ifFalse = (operation) => ({
  request_txn: {
    compare: [{ key: utf8("missing"), version: 1 }],
    success: [put("other")],
    failure: [operation],
  },
});

const WRITES = [
  ["a put of an existing key", put("a")],
  ["a put of a new key", put("new")],
  ["the deletion of a key", remove("a")],
  ["the deletion of a range", remove("a", "c")],
];
const PLACES = [
  ["alone", (write) => write],
  ["in the success branch", ifTrue],
  ["in the failure branch", ifFalse],
  ["in a nested transaction", (write) => ({ request_txn: { success: [ifFalse(write)] } })],
];

const world = new MemberWorld().start();

function txn(request) {
  const call = newTestCall();
  world.member.services.kv.txn(decodeTxnRequest(encoded(encodeTxnRequest, request)), call);
  world.run();
  expect(call.error).toBeNull();
  return decodeTxnResponse(encoded(encodeTxnResponse, call.response));
}

for (const [name, operation] of WRITES) {
  test.each(PLACES)(`${name} is applied once %s`, (_, place) => {
    txn({ success: [put("a"), put("b"), remove("new")] });
    const write = place(operation);
    const before = txn(readBefore(write));
    const guarded = guardedWrite(write, before);
    const header = { revision: before.header.revision + 1 };
    expect([txn(guarded), txn(guarded)]).toMatchObject([
      { succeeded: true, header },
      { succeeded: false, header },
    ]);
  });
}
