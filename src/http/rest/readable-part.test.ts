import { expect, test } from "bun:test";
import { utf8 } from "../../base/bytes.ts";
import { isInSpans } from "./readable-part.ts";

test("a span includes its first key, but not its range end", () => {
  const spans = [
    { key: utf8("b"), range_end: utf8("d") },
    { key: utf8("f"), range_end: utf8("\0") },
  ];
  const included = [..."abcdefg"].filter((key) => isInSpans(utf8(key), spans));
  expect(included).toEqual([..."bcfg"]);
});
