// No two allocations overlap, freed memory is reused first, and empty chunks are released.
import { expect, test } from "bun:test";
import { SeededRandom } from "../../io/testing/seeded-random.ts";
import { testSeed } from "../../io/testing/test-seed.ts";
import { CHUNK_BITS, CHUNK_MASK, HistoryBlocks } from "./history-blocks.ts";
import { KeyHash } from "./key-hash.ts";
import { SlotChunks } from "./slot-chunks.ts";

/** Grows and shrinks a list of allocations at random, and finally frees all of them. */
function churn(allocate, free, check) {
  const random = new SeededRandom(testSeed);
  const held = [];
  for (const target of [30, 3, 25, 12, 40, 0, 40, 0]) {
    while (held.length !== target) {
      if (held.length < target) held.push(allocate(held));
      else free(held.splice(random.below(held.length), 1)[0]);
      check(held);
    }
  }
}

test("slots come from the lowest chunk with room", () => {
  const slots = new SlotChunks(2, 3, (words, at) => (words[at + 1] = 999));
  const wordsOf = (slot) => slots.chunks[slot >> 2].subarray(3 * (slot & 3), 3 * (slot & 3) + 3);
  const all = () => Array.from({ length: slots.limit - 1 }, (_, i) => i + 1);
  const allocate = (held) => {
    const lowest = all().find((each) => !held.includes(each)) ?? slots.limit;
    const slot = slots.allocate();
    expect(slot >> 2).toBe(lowest >> 2);
    wordsOf(slot).fill(slot);
    return slot;
  };
  churn(
    allocate,
    (slot) => slots.free(slot),
    (held) => {
      expect(slots.count).toBe(new Set(held).size);
      expect(all().map((slot) => wordsOf(slot)[1])).toEqual(
        all().map((slot) => (held.includes(slot) ? slot : 999)),
      );
    },
  );
  // The first and the last chunk have slots that were never used, and the others share one.
  expect(slots.allocatedBytes()).toBe(3 * 48);
  expect(() => slots.noteLoaded(50)).toThrow("without gaps");
  expect(() => slots.reserve(2 ** 31)).toThrow("is full");
});

test.each([
  [4096, 4],
  [4097, 3],
])("history blocks of %i words share a chunk by %i", (words, perChunk) => {
  const blocks = new HistoryBlocks([1, words]);
  const chunksOf = (held) => new Set(held.map((block) => block >>> CHUNK_BITS));
  const allocate = (held) => {
    const block = blocks.allocate(1);
    expect([held.includes(block), (block & CHUNK_MASK) % words, blocks.sizeClass(block)]).toEqual([
      false,
      0,
      1,
    ]);
    expect(chunksOf(held).has(block >>> CHUNK_BITS)).toBe(
      held.length < chunksOf(held).size * perChunk,
    );
    return block;
  };
  churn(
    allocate,
    (block) => blocks.free(block),
    (held) => expect(blocks.allocatedBytes() / 65_536 - chunksOf(held).size).toBeWithin(0, 3),
  );
  expect([blocks.allocatedBytes(), blocks.words.length]).toEqual([
    2 * 65_536,
    1 + Math.ceil(40 / perChunk),
  ]);
});

test("a segment of the hash grows above three quarters, and shrinks below three sixteenths", () => {
  // All entries have the same hash, and the entry that is searched is told apart by its ID.
  const keyOf = (id) => Object.assign(Uint8Array.of(1), { id });
  const hash = new KeyHash({ hasKey: (id, key) => id === key.id }, 1);
  const resizes = [];
  for (const method of ["insert", "remove", "remove"]) {
    for (let id = 1; id <= 30; id++) {
      const before = hash.allocatedBytes();
      hash[method](keyOf(id), id);
      if (hash.allocatedBytes() !== before)
        resizes.push([hash.count(), hash.allocatedBytes() - before]);
      expect(hash.find(keyOf(id))).toBe(method === "insert" ? id : 0);
    }
  }
  expect(resizes).toEqual([
    [13, 128],
    [25, 256],
    [11, -256],
    [5, -128],
  ]);
  expect([hash.count(), hash.allocatedBytes()]).toEqual([0, 32_768]);
});
