import { expect, test } from "bun:test";
import { utf8 } from "./bytes.ts";
import { goQuote } from "./go-quote.ts";

const PIECES = [
  [utf8("a"), "a"],
  [utf8('"\\\n\x07'), '\\"\\\\\\n\\a'],
  [Uint8Array.of(0, 0x1b, 0x7f, 0xff, 0xe2, 0x82, 0x20), "\\x00\\x1b\\x7f\\xff\\xe2\\x82 "],
  [utf8("é€😀"), "é€😀"],
  [utf8("\u0085\u202e\u{10ffff}"), "\\u0085\\u202e\\U0010ffff"],
];

test.each(PIECES)("bytes are quoted as by Go, however long the value is (%#)", (bytes, text) => {
  expect(goQuote(bytes)).toBe(`"${text}"`);
  expect(goQuote(Buffer.concat(Array(20_000).fill(bytes)))).toBe(`"${text.repeat(20_000)}"`);
});
