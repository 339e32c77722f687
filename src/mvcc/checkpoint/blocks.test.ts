// Blocks at the limits of their buffers, and the work of loading them.
import { expect, spyOn, test } from "bun:test";
import { concatBytes, utf8 } from "../../base/bytes.ts";
import { KeyIndex } from "../key-index/index.ts";
import { checkpointSource } from "../testing/checkpoint-bytes.ts";
import { BlockDecoder } from "./block-decoder.ts";
import { BlockWriter } from "./block-writer.ts";
import { BLOCK_HEADER_BYTES, BLOCK_PAYLOAD_BYTES, FLAG_SUB, SLACK_BYTES } from "./format.ts";
import { Numbers } from "./numbers.ts";
import { readBlock } from "./read-block.ts";

function blockOf(keys) {
  const block = new BlockWriter("changed");
  for (const [sub, key] of keys.entries()) {
    block.key(key, key.length);
    for (const number of [...(sub === 0 ? [0, 0] : [FLAG_SUB, 0, sub]), 0, 1, 0])
      block.number(number);
  }
  return block.take();
}

/** Leaves 16 bytes in the first chunk of keys. */
const FILLER = "a".repeat(2 ** 20 - 30);

test.each([
  ["up to 1,022 bytes", ["a", "ab".padEnd(1022), "ac"], []],
  ["after a longer one", ["a".repeat(1023), "ab".padEnd(1022), "ac"], [1023, 1022]],
  ["that share nothing with a longer one", ["a".repeat(1023), "b"], [1023]],
  ["at the end of a chunk", [FILLER, "b", "bc", "bcd", "bcde"], [FILLER.length, 3]],
])("keys %s are loaded whole, and most of them without a call", (_, names, separateLengths) => {
  const [index, keys] = [new KeyIndex({ hashSeed: 0 }), names.map((name) => utf8(name))];
  const load = index.beginLoad();
  const [addKey, entryChunk] = [spyOn(load, "addKey"), spyOn(load, "entryChunk")];
  const payload = blockOf(keys).subarray(BLOCK_HEADER_BYTES);
  expect(new BlockDecoder(load, 2, new Map()).decode(payload, payload.length, keys.length)).toBe(
    true,
  );
  expect(keys.map((_, at) => index.copyKey(at + 1))).toEqual(keys);
  expect(addKey.mock.calls.map(([key]) => key.length)).toEqual(separateLengths);
  expect(entryChunk).toHaveBeenCalledTimes(2);
});

test("a shared prefix of any length is stored once", () => {
  const keys = ["a", "b"].map((end) => utf8(end.padStart(5000)));
  expect(blockOf(keys).length).toBeWithin(5000, 5040);
});

test.each([3, 4, 5])(
  "a key that is %i bytes shorter than a block is written whole",
  (spareBytes) => {
    const key = new Uint8Array(BLOCK_PAYLOAD_BYTES - spareBytes).fill(7);
    expect(blockOf([key]).subarray(20)).toEqual(concatBytes([key, Uint8Array.of(0, 0, 0, 1, 0)]));
  },
);

test.each([
  ["a number", (block) => block.number(2 ** 49), 8],
  ["a count", (block) => block.endCount(0, 2 ** 21), 3],
  ["the summary", () => {}, 0],
])("the buffer of numbers grows for %s", (_, write, extraBytes) => {
  const block = new BlockWriter("whole");
  block.beginCount();
  block.number(2 ** 28);
  // These numbers have eight bytes each, end with a 1, and leave two bytes of the buffer.
  for (let i = 1; i < BLOCK_PAYLOAD_BYTES / 8; i++) block.number(2 ** 49);
  write(block);
  const numbers = block.take().subarray(16, -16);
  expect([numbers.length, numbers.at(-1)]).toEqual([BLOCK_PAYLOAD_BYTES - 2 + extraBytes, 1]);
});

test("a block has no more entries than its summary can address", () => {
  const [block, key] = [new BlockWriter("whole"), utf8("a")];
  let count = 0;
  for (; !block.isFull; count++) block.key(key, 1);
  expect(count).toBe(2 ** 16);
});

test("a block is read into the given memory if it fits, and not at all if it claims over 64 MiB", () => {
  const bytes = blockOf([utf8("a")]);
  const source = checkpointSource(bytes);
  const neededBytes = bytes.length - BLOCK_HEADER_BYTES + SLACK_BYTES;
  const buffers = [neededBytes, neededBytes - 1].map((length) => new Uint8Array(length));
  expect(buffers.map((each) => readBlock(source, 0, each).payload === each)).toEqual([true, false]);
  new DataView(bytes.buffer).setUint32(0, 2 ** 26 + 1, true);
  const reads = spyOn(source, "readAt");
  expect([readBlock(source, 0), reads.mock.calls.length]).toEqual([null, 1]);
});

test("numbers never include the bytes after their end", () => {
  const numbers = new Numbers(Uint8Array.of(5, 6, 7), 0, 1);
  expect([numbers.next(), numbers.isOver, numbers.next(), numbers.lease()]).toEqual([
    5,
    true,
    0,
    0n,
  ]);
});
