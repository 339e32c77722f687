import { expect, test } from "bun:test";
import { VERSION_DEADLINE_BYTES } from "../../mvcc/index.ts";
import { deletionBytes } from "./deletion-bytes.ts";

test("the deadlines of deleted keys take memory only if the database is in memory", () => {
  const store = { keyCount: () => 10, indexBytes: () => 500, indexSize: () => ({ entries: 10 }) };
  const extraBytes = (isInMemory) =>
    deletionBytes(store, 4, isInMemory) - deletionBytes(store, 0, isInMemory);
  expect([extraBytes(true), extraBytes(false)]).toEqual([4 * VERSION_DEADLINE_BYTES, 0]);
});
