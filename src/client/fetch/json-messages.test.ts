import { expect, test } from "bun:test";
import { fromJson, toJson } from "./json-messages.ts";

test.each([
  ["7", 7],
  ["9007199254740993", 2n ** 53n + 1n],
])("the watch ID %s keeps all its digits", (text, id) => {
  const response = fromJson("WatchResponse", { watch_id: text });
  expect(response.watch_id).toBe(id);
  expect(toJson("WatchCancelRequest", { watch_id: id })).toEqual({ watch_id: text });
});
