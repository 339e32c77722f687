import { expect, test } from "bun:test";
import { fileText } from "./file-text.ts";

test("UTF-16 is rejected, also without a byte order mark", () => {
  expect(() => fileText(Buffer.from("name: m1\n", "utf16le"))).toThrow("save it as UTF-8");
});
