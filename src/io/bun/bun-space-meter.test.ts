import { expect, test } from "bun:test";
import { spaceOf } from "./bun-space-meter.ts";

const DISK = {
  bsize: 1 << 20,
  frsize: 4096,
  blocks: 1000,
  bfree: 70,
  bavail: 10,
  files: 9,
  ffree: 0,
};

test("blocks are counted in frsize, and reserved ones only if they can be used", () => {
  expect(spaceOf(DISK, false)).toMatchObject({ freeBytes: 10 * 4096, capacityBytes: 1000 * 4096 });
  expect(spaceOf(DISK, true).freeBytes).toBe(50 * 4096);
});

test("a total of zero means unknown", () => {
  expect(spaceOf(DISK, false).freeInodes).toBe(0);
  expect(spaceOf({ ...DISK, files: 0 }, false).freeInodes).toBe(Infinity);
  expect(spaceOf({ ...DISK, blocks: 0 }, false).freeBytes).toBe(Infinity);
});

test.each([-1, 2 ** 64])("all ones mean unknown too, also if they arrive as %d", (ones) => {
  expect(spaceOf({ ...DISK, ffree: ones }, false).freeInodes).toBe(Infinity);
  expect(spaceOf({ ...DISK, files: ones }, false).freeInodes).toBe(Infinity);
  expect(spaceOf({ ...DISK, blocks: ones }, false).freeBytes).toBe(Infinity);
  expect(spaceOf({ ...DISK, bavail: ones }, false).freeBytes).toBe(Infinity);
});
