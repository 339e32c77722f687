import { expect, test } from "bun:test";
import { encodeCbor } from "../../base/cbor.ts";
import { FrameWriter } from "./frame.ts";
import { readIntegerArray, writeIntegerArray } from "./integer-array.ts";

const EDGES = [0, 23, 24, 255, 256, 65_535, 65_536, 2 ** 31 - 1, 2 ** 31, 2 ** 32 - 1];

test("arrays of 32-bit integers have the bytes of the general codec", () => {
  for (const values of [[], EDGES, ...EDGES.map((value) => [value]), Array(23).fill(7)]) {
    const writer = new FrameWriter();
    expect(writeIntegerArray(values, writer)).toBe(true);
    expect([...writer.done()]).toEqual([...encodeCbor(values)]);
    expect(readIntegerArray(writer.done())).toEqual(values);
  }
});

test("other arrays are left to the general codec", () => {
  for (const values of [[1, 2 ** 32], [-1], [0.5], [1n], [true], [[1]], Array(24).fill(7)]) {
    const writer = new FrameWriter();
    expect([writeIntegerArray(values, writer), writer.length]).toEqual([false, 0]);
    expect(readIntegerArray(encodeCbor(values))).toBeNull();
  }
});

test("truncated arrays and trailing bytes are not accepted", () => {
  const bytes = encodeCbor(EDGES);
  for (let end = 0; end < bytes.length; end++) {
    expect(readIntegerArray(bytes.subarray(0, end))).toBeNull();
  }
  expect(readIntegerArray(Uint8Array.of(...bytes, 0))).toBeNull();
});
