import { expect, spyOn, test } from "bun:test";
import { TreeCheck } from "../bbolt/index.ts";
import { FaultDisk } from "../io/testing/fault-disk.ts";
import { LONG_ROW_BYTES } from "./index.ts";
import { revisionKey } from "./revision-key.ts";
import { openTestDatabase } from "./testing/open-test-database.ts";

const SIZES = [0, 300, 5000, LONG_ROW_BYTES - 1, LONG_ROW_BYTES, 40_000];
const value = (main: number) => new Uint8Array(SIZES[main % SIZES.length]).fill(main);

test("bytes that were read stay the same while later batches reuse the memory", () => {
  const database = openTestDatabase();
  const read: [number, Uint8Array][] = [];
  for (let main = 1; main <= 400; main++) {
    database.appendRevision(main, 0, false, value(main));
    read.push([main, database.getRevision(main, 0)]);
    // These come from the leaf that is being filled, and from a page that waits to be written.
    for (const each of main % 31 === 0 ? [main, main - 20] : []) {
      read.push([each, database.get("key", revisionKey(each, 0, false))]);
    }
    if (main % 100 === 0) database.commitNow();
  }
  for (let main = 1; main <= 400; main++) read.push([main, database.getRevision(main, 0)]);
  const changed = read.filter(([main, bytes]) => Buffer.compare(bytes, value(main)) !== 0);
  expect(changed.map(([main]) => main)).toEqual([]);
  expect(new TreeCheck(database.openSnapshot().transaction).run()).toEqual([]);
});

test("the unused part of a page holds nothing of earlier batches", () => {
  const busy = openTestDatabase();
  const append = (main: number) => busy.appendRevision(main, 0, false, Buffer.alloc(900, "secret"));
  for (let main = 1; main <= 300; main++) append(main);
  // This batch keeps the free chunks from being collected.
  openTestDatabase().appendRevision(1, 0, false, value(1));
  busy.commitNow();
  const other = openTestDatabase();
  other.appendRevision(1, 0, false, value(2));
  other.commitNow();
  const snapshot = other.openSnapshot();
  const content = Buffer.alloc(snapshot.totalBytes);
  snapshot.read(content);
  expect(content.includes("secret")).toBe(false);
});

test("a long value is neither read nor written again when the next commit appends one", () => {
  const disk = new FaultDisk();
  const database = openTestDatabase(disk);
  const long = new Uint8Array(200_000);
  const append = (main: number) => {
    database.appendRevision(main, 0, false, long);
    database.commitNow();
  };
  append(1);
  append(2);
  const file = Object.getPrototypeOf(disk.open("other", { create: true }));
  using reads = spyOn(file, "readAt");
  using writes = spyOn(file, "writeAt");
  append(3);
  const bytesOf = ({ mock }) => mock.calls.reduce((sum, [, , length]) => sum + length, 0);
  expect(bytesOf(reads)).toBeLessThan(long.length / 2);
  expect(bytesOf(writes)).toBeLessThan(long.length * 1.5);
  expect(new TreeCheck(database.openSnapshot().transaction).run()).toEqual([]);
});
