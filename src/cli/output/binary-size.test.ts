import { expect, test } from "bun:test";
import { parseByteSize } from "../../base/parse-byte-size.ts";
import { binarySizeText } from "./binary-size.ts";

test("every printed size can be read again", () => {
  for (let bytes = 1; bytes < 2 ** 48; bytes = Math.ceil(bytes * 1.1)) {
    const text = binarySizeText(bytes);
    expect(binarySizeText(parseByteSize(text))).toBe(text);
  }
});

test("sizes are told in the unit that fits", () => {
  const texts = [0, 1023, 1024, 1536, 500 * 1024 ** 2, 1024 ** 3 - 1].map(binarySizeText);
  expect(texts).toEqual(["0", "1023", "1K", "1.5K", "500M", "1023.9M"]);
});
