import { expect, test } from "bun:test";
import { ChunkedBytes } from "./chunked-bytes.ts";

const MIB = 1024 * 1024;

test("bytes are read back across chunks, and gaps and cut-off parts are zeros", () => {
  const bytes = new ChunkedBytes();
  const written = new Uint8Array(MIB).map((_, i) => 1 + (i % 251));
  bytes.write(written, 1, MIB - 1, MIB - 3);
  const expected = new Uint8Array(2 * MIB - 4);
  expected.set(written.subarray(1), MIB - 3);
  const readsAsExpected = () => {
    const target = new Uint8Array(3 * MIB).fill(7);
    const count = bytes.read(target, 2, 2 * MIB, 0);
    return Buffer.from(expected).equals(target.subarray(2, 2 + count));
  };
  expect(readsAsExpected()).toBe(true);
  bytes.resize(MIB + 5);
  bytes.resize(expected.length);
  expected.fill(0, MIB + 5);
  expect(readsAsExpected()).toBe(true);
});

test("only written parts take memory, and truncating releases it", () => {
  const bytes = new ChunkedBytes();
  bytes.resize(1000 * MIB);
  expect(bytes.allocatedBytes()).toBe(0);
  bytes.write(new Uint8Array(4 * MIB), 0, 4 * MIB, 0);
  expect(bytes.allocatedBytes()).toBe(4 * MIB);
  bytes.resize(MIB);
  expect(bytes.allocatedBytes()).toBe(MIB);
});
