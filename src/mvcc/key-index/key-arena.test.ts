import { expect, test } from "bun:test";
import { KeyArena } from "./key-arena.ts";
import { MemorySearch } from "./memory-search.ts";

const MIB = 2 ** 20;

test.each([2, 6, 7, 255, 65_534, 65_535, 65_538, 65_539])(
  "a key of %i bytes differs from its closest neighbors",
  (length) => {
    const arena = new KeyArena();
    const key = new Uint8Array(length).fill(5).with(-1, 6);
    const others = [
      key,
      key.subarray(0, -1),
      new Uint8Array(Buffer.concat([key, Uint8Array.of(0)])),
      key.with(0, 4),
      key.with(-1, 7),
    ];
    const [, reference] = [others[4], key, others[4]].map((each) => arena.add(each));
    expect(arena.copy(reference)).toEqual(key);
    expect(others.map((other) => arena.equals(reference, other))).toEqual([
      true,
      false,
      false,
      false,
      false,
    ]);
    expect(others.map((other) => Math.sign(arena.compareFrom(reference, other, 0)))).toEqual([
      0, 1, -1, 1, -1,
    ]);
    expect(
      [
        [5, 6],
        [5, 7],
      ].map((bytes) => arena.contains(reference, new MemorySearch(Uint8Array.from(bytes)))),
    ).toEqual([true, false]);
  },
);

test.each([65_534, 65_535, 65_539, MIB - 6, MIB + 2])(
  "the chunks of freed keys of %i bytes are released and reused",
  (length) => {
    const arena = new KeyArena();
    const key = new Uint8Array(length);
    for (let round = 0; round < 4; round++) {
      const references = Array.from({ length: Math.ceil(MIB / length) }, () => arena.add(key));
      for (const reference of references) {
        expect(reference).toBeWithin(1, 4 << 17);
        arena.free(reference);
      }
      expect(arena.allocatedBytes()).toBe(MIB);
    }
  },
);

test.each([
  [[2, 2], []],
  [[2, 3], [1]],
  [[0, 4], []],
  [
    [7, 8, 8, 8, 8, 8, 8, 8, 8],
    [1, 2, 3, 4, 5, 6, 7, 8],
  ],
])("of chunks with %j sixteenths freed, one pass drains %j", (holes, drained) => {
  const arena = new KeyArena();
  const key = new Uint8Array(65_534);
  arena.free(arena.add(new Uint8Array(MIB - 14)));
  const chunks = holes.map(() => Array.from({ length: 16 }, () => arena.add(key)));
  arena.free(arena.add(key));
  for (const [at, count] of holes.entries())
    for (const reference of chunks[at].splice(0, count)) arena.free(reference);
  expect([arena.drainSparseChunks(), arena.isDraining()]).toEqual([
    drained.length > 0,
    drained.length > 0,
  ]);
  const moved = [...chunks.keys()].filter((at) =>
    chunks[at].every((reference) => arena.relocate(reference) !== reference),
  );
  expect([moved, arena.isDraining(), arena.drainSparseChunks()]).toEqual([drained, false, false]);
});

test("keys that were loaded in bulk keep their chunk until they are freed", () => {
  const arena = new KeyArena();
  arena.openChunk().set([1, 0, 97], 8 * arena.openUnit);
  arena.noteLoaded(2);
  const long = arena.add(new Uint8Array(MIB + 1).fill(7));
  arena.add(new Uint8Array(MIB - 6));
  expect([arena.copy(1)[0], arena.copy(long).at(-1), arena.openChunkIndex]).toEqual([97, 7, 2]);
  arena.free(1);
  expect(arena.allocatedBytes()).toBe(2 * MIB + 8);
});
