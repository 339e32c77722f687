import { expect, test } from "bun:test";
import { utf8 } from "../base/bytes.ts";
import { BatchWriter } from "./batch-writer.ts";

test("at most one batch stays pending, also after a rejected one", async () => {
  const store = {
    operationsMax: 8,
    commit: async ({ puts }) => (puts.length > 4 ? Promise.reject(new Error("too many")) : 2),
    failureOf: () => "tooManyOperations",
  };
  let written = 0;
  const writer = new BatchWriter(store, () => written++, 1);
  for (let i = 0; i < 20; i++) {
    await writer.add([{ key: utf8(`k${i}`), value: utf8("v"), expected: 0 }]);
  }
  expect(written).toBe(16);
  await writer.flush();
  expect(written).toBe(20);
});
