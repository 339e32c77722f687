import { expect, test } from "bun:test";
import { logLimits } from "./log-limits.ts";
import { neededAfter } from "./log-readers.ts";
import { unloadedBytesMax } from "./log-retention.ts";

const MIB = 2 ** 20;

test.each([
  ["backlogBytes", 8, 512],
  ["resumeBytes", 4, 256],
  ["pendingBytes", 4, 256],
  ["commitBytes", 2, 128],
  ["windowBytes", 2, 64],
  ["heldBytes", 4, 64],
  ["bytesKept", 4, 16],
  ["bytesMax", 8, 256],
])("%s is %d MiB with 64 MiB of memory, and %d MiB without a limit", (name, ...expected) => {
  expect([64 * MIB, Infinity].map((limit) => logLimits(limit)[name] / MIB)).toEqual(expected);
});

test("the disk keeps twice the size of the database for followers, and at least 512 MiB", () => {
  expect([1, 300].map((mib) => unloadedBytesMax(mib * MIB) / MIB)).toEqual([512, 600]);
});

test("the log is kept for the slowest of its readers", () => {
  const readers = [9, 4, Infinity].map((index) => ({ neededAfter: () => index }));
  expect([neededAfter(readers), neededAfter([])]).toEqual([4, Infinity]);
});
