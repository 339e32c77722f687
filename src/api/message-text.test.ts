import { expect, test } from "bun:test";
import { utf8 } from "../base/bytes.ts";
import {
  decodeAuthUserAddRequest,
  decodePutRequest,
  decodeTxnRequest,
} from "./generated/messages.ts";
import { messageText } from "./message-text.ts";

const NONE = new Uint8Array(0);

test("values and passwords are never in it, and long keys are cut", () => {
  const put = {
    ...decodePutRequest(NONE),
    key: utf8('a"\u0001é'),
    value: utf8("secret"),
    lease: 7n,
  };
  expect(messageText("PutRequest", put)).toBe('key:"a\\"\\001\\303\\251" value_size:6 lease:7 ');
  const user = { ...decodeAuthUserAddRequest(NONE), name: "u", password: "secret" };
  expect(messageText("AuthUserAddRequest", user)).toBe("name:u");
  const long = messageText("PutRequest", { ...put, key: new Uint8Array(5000).fill(0x61) });
  expect(long).toBe(`key:"${"a".repeat(1024)}"... value_size:6 lease:7 `);
});

test("what a transaction compares with is named, also where it is zero", () => {
  const compare = { result: 0, target: 1, key: utf8("k"), create_revision: 0, range_end: NONE };
  const request = { ...decodeTxnRequest(NONE), compare: [compare] };
  expect(messageText("TxnRequest", request)).toBe(
    'compare:<target:CREATE key:"k" create_revision:0> success:<> failure:<>',
  );
});

test("the text of a huge transaction is cut while it is built", () => {
  const txnOf = (operation: object) => ({
    compare: [],
    success: Array(100).fill(operation),
    failure: [],
  });
  const leaf = txnOf({ request_range: { key: Buffer.from("key") } });
  const text = messageText("TxnRequest", txnOf({ request_txn: txnOf({ request_txn: leaf }) }));
  expect(text.length).toBeLessThan(100_000);
  expect(text).toEndWith("...> failure:<>");
});
