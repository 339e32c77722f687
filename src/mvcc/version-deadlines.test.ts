import { expect, test } from "bun:test";
import { utf8 } from "../base/bytes.ts";
import { newTestStore, numbered } from "./testing/test-store.ts";
import {
  getVersionDeadline,
  hasVersionDeadlines,
  putVersionDeadline,
  removeVersionDeadlines,
} from "./version-deadlines.ts";

const EXPIRY = { deadlineMs: 0x0a0000000b0c, ttlMs: 0x0d0e };

test("a row has the documented format, and its neighbors are left alone", () => {
  const { database } = newTestStore();
  database.put("meta", utf8("cairnExq"), utf8("other"));
  putVersionDeadline(database, 0x010000000002, 0x0304, 0x05000006, EXPIRY);
  const key = Buffer.concat([
    utf8("cairnExp"),
    Buffer.from("01000000000200000000030405000006", "hex"),
  ]);
  expect(Buffer.from(database.get("meta", key)).toString("hex")).toBe("0a0000000b0c000000000d0e");
  expect(getVersionDeadline(database, 0x010000000002, 0x0304, 0x05000006)).toEqual(EXPIRY);
  expect([removeVersionDeadlines(database, Infinity), hasVersionDeadlines(database, 0)]).toEqual([
    true,
    false,
  ]);
  expect(database.get("meta", utf8("cairnExq"))).toBeDefined();
});

test("only versions that become history get a row, which their compaction removes", () => {
  const { database, store, change, put, remove, compact } = newTestStore();
  const replace = (names) =>
    change(names, (transaction, key) => {
      transaction.recordExpiry(key, EXPIRY);
      transaction.put(key, key, 0n);
    });
  put([...numbered(200), "gone"]);
  remove("gone");
  replace(["gone", "new", "new"]);
  expect([hasVersionDeadlines(database, 0), store.view(2).hasRecordedExpiries()]).toEqual([
    false,
    false,
  ]);
  const before = store.recordSizes().supersededBytes;
  const revision = replace(numbered(200));
  expect(store.recordSizes().supersededBytes - before).toBe(200 * (100 + 56));
  const rowsLeft = () =>
    numbered(200).filter((_, sub) => getVersionDeadline(database, revision, 2, sub)).length;
  compact(revision - 1);
  expect([rowsLeft(), removeVersionDeadlines(database, revision), rowsLeft()]).toEqual([
    200,
    false,
    136,
  ]);
  compact(revision);
  expect(rowsLeft()).toBe(0);
});
