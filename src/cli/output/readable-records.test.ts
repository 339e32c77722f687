import { expect, test } from "bun:test";
import { utf8 } from "../../base/bytes.ts";
import { readableRecords } from "./readable-records.ts";

test("a terminal gets no escape sequences from a value, and a file gets its text", () => {
  const text = "a\x1b]0;title\x07\n\tb\x9b2J\n";
  const records = [{ key: utf8("k"), value: utf8(text), mod_revision: 1 }];
  expect(readableRecords(records, false, false, true)).toBe("a?]0;title?\n\tb?2J\n");
  expect(readableRecords(records, false, false, false)).toBe(text);
});
