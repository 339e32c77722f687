import { expect, test } from "bun:test";
import { parseInt64 } from "./go-number.ts";
import { parseByteSize, parseIntegerOrSize, SIZE_EXPECTED } from "./parse-byte-size.ts";

test.each([
  ["0 0K", 0],
  ["17 17B 017 17.0", 17],
  ["8G 8g 8GB 8Gi 8GiB 8gib 8192M", 8 * 2 ** 30],
  ["1.5G 1536m", 1.5 * 2 ** 30],
  ["3T 3Ti", 3 * 2 ** 40],
  ["1.1K", 1127],
  ["0.00001K", 1],
  [" M -1 1.3 5X 5i 1e3 1,5G 99999999999T", null],
])("the sizes %s are %p bytes", (texts, bytes) => {
  for (const text of texts.split(" ")) expect([text, parseByteSize(text)]).toEqual([text, bytes]);
});

test.each([
  ["8Gi", { value: 2n ** 33n }],
  ["-1", { value: -1n }],
  ["010", { value: 8n }],
  ["0x1b", { value: 27n }],
  ["8 GiB", { failure: SIZE_EXPECTED }],
  ["08", parseInt64("08", 0)],
])("an integer flag reads %s", (text, result) => {
  expect(parseIntegerOrSize(text, (digits) => parseInt64(digits, 0))).toEqual(result);
});
