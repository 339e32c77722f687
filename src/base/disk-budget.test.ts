import { expect, test } from "bun:test";
import { neededDiskBytes, spareDiskBytes } from "./disk-budget.ts";

const MIB = 1 << 20;
const SIZES = [0, 25e3, 8e6, 64e6, 100e6, 256e6, 512e6, 1e9, 8e9];
const CAPACITIES = [0, 48 * MIB, 200 * MIB, 1e9, 4e9, 1e12, Infinity];

test("a disk with the needed space has room for a restore test, a snapshot and a restore", () => {
  for (const size of SIZES) {
    for (const capacity of CAPACITIES) {
      const needed = neededDiskBytes(size, capacity);
      const spare = Math.max(spareDiskBytes(size), spareDiskBytes(0, capacity));
      expect(needed).toBeGreaterThanOrEqual(neededDiskBytes(size));
      expect(needed).toBeGreaterThanOrEqual(size + spare);
    }
  }
});

test.each(SIZES)("no restore of %i bytes needs more space than in 0.7.0", (size) => {
  const testSpare = Math.min(128 * MIB, Math.max(16 * MIB, size / 4));
  expect(neededDiskBytes(size)).toBeLessThanOrEqual(1.25 * size + testSpare);
  expect(spareDiskBytes(size)).toBeLessThanOrEqual(testSpare);
  expect(spareDiskBytes(size)).toBe(Math.min(64e6, Math.max(2 * MIB, size / 4)));
  expect(spareDiskBytes(size, Infinity)).toBe(64e6);
});

test("the margins follow the size of the disk", () => {
  const margins = (capacity) => [spareDiskBytes(0, capacity), neededDiskBytes(0, capacity)];
  expect([48 * MIB, 800e6, 1e12].map(margins)).toEqual([
    [3 * MIB, 16e6],
    [50e6, 50e6],
    [64e6, 256e6],
  ]);
});
