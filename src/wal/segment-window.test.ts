import { expect, test } from "bun:test";
import { SegmentWindow } from "./segment-window.ts";

const KIB = 1024;

/** Returns a window over zeros with ones at the given positions. The file shrinks to `readableBytes` after that. */
function windowOver(sizeBytes, ones = [], readableBytes = sizeBytes) {
  const reads = [];
  const readAt = (target, offset, length, position) => {
    reads.push(length / KIB);
    const part = target
      .subarray(offset, offset + Math.max(0, Math.min(length, readableBytes - position)))
      .fill(0);
    for (const at of ones) part[at - position] = 1;
    return part.length;
  };
  return { reads, window: new SegmentWindow({ sizeBytes: () => sizeBytes, readAt }) };
}

test("a window moves only if it must, and doubles as far as the file allows", () => {
  const { reads, window } = windowOver(1000 * KIB);
  const ranges = [
    [1, 1],
    [1, 64],
    [64, 1],
    [64, 2],
    [63, 300],
    [900, 100],
    [900, 101],
    [-1, 1],
  ];
  expect(ranges.map(([at, length]) => window.locate(at * KIB, length * KIB))).toEqual([
    0,
    0,
    63 * KIB,
    0,
    0,
    0,
    -1,
    -1,
  ]);
  expect(reads).toEqual([64, 128, 300, 100]);
});

test("a file that has shrunk ends where it can no longer be read", () => {
  const { window } = windowOver(1000, [], 500);
  expect([window.locate(0, 500), window.locate(1, 500), window.firstNonZero(0, 1000)]).toEqual([
    0, -1, -1,
  ]);
});

test.each([0, 5, 128 * KIB - 1, 128 * KIB, 300 * KIB - 1])(
  "a byte at %d is found in exactly the ranges that include it",
  (at) => {
    const { window, reads } = windowOver(300 * KIB, [at]);
    expect(
      [
        [0, at],
        [0, at + 1],
        [at, 1e9],
        [at + 1, 1e9],
      ].map((range) => window.firstNonZero(...range)),
    ).toEqual([-1, at, at, -1]);
    expect([0, at, at + 2].map((from) => window.endOfNonZero(from))).toEqual([
      at + 1,
      at + 1,
      at + 2,
    ]);
    expect(windowOver(300 * KIB, [0, at]).window.endOfNonZero(0)).toBe(at + 1);
    expect(Math.max(...reads)).toBe(128);
  },
);

test("a window moves back for an earlier position", () => {
  const { window } = windowOver(1000, [10]);
  window.locate(11, 1);
  expect([window.locate(10, 1), window.bytes[0]]).toEqual([0, 1]);
});
