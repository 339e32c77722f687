import { expect, test } from "bun:test";
import { Readable } from "node:stream";
import { readPasswordLine } from "./password-prompt.ts";

test.each([
  [["secret\n"], "secret"],
  [["secret\r\n"], "secret"],
  [["secret"], "secret"],
  [["sec", "ret"], "secret"],
  [["secret\nmore"], "secret"],
  [[], ""],
])("the piped input %j is the password %j", async (chunks, password) => {
  expect(await readPasswordLine({ stdin: Readable.from(chunks) })).toBe(password);
});
