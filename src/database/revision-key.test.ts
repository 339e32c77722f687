import { expect, test } from "bun:test";
import { bytesToHex, utf8 } from "../base/bytes.ts";
import {
  isRevisionKey,
  numberOf,
  revisionKey,
  revisionKeyMain,
  revisionKeySub,
  uint64Bytes,
  writeRevisionKey,
} from "./revision-key.ts";

test.each([
  [false, ""],
  [true, "74"],
])("a key with tombstone %p has etcd's bytes, and is read at any offset", (tombstone, suffix) => {
  const [main, sub] = [0x11_2233_c455_6677, 0x01_8203_8405_0607];
  const key = revisionKey(main, sub, tombstone);
  expect(bytesToHex(key)).toBe(`00112233c45566775f0001820384050607${suffix}`);
  const page = Uint8Array.of(9, 9, 9, ...key, 9);
  expect([
    isRevisionKey(page, 3, key.length),
    revisionKeyMain(page, 3),
    revisionKeySub(page, 3),
  ]).toEqual([true, main, sub]);
  expect(writeRevisionKey(page, main, sub, tombstone)).toBe(key.length);
  expect(page.subarray(0, key.length)).toEqual(key);
});

test.each([
  "",
  "12345678_1234567",
  "12345678-12345678",
  "12345678_12345678x",
  "12345678_12345678tt",
])("%p is not the key of a revision", (text) => {
  expect(isRevisionKey(utf8(text))).toBe(false);
});

test("only eight bytes are a number", () => {
  const values = [uint64Bytes(2 ** 53 - 1), undefined, utf8("1234567"), utf8("123456789")];
  expect(values.map((value) => numberOf(value))).toEqual([2 ** 53 - 1, 0, 0, 0]);
});
