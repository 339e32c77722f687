import { expect, test } from "bun:test";
import { budget } from "../../base/budget.ts";
import { latin1Bytes, latin1Text } from "../../base/bytes.ts";
import { SeededRandom } from "../../io/testing/seeded-random.ts";
import { PackedSet } from "./packed-set.ts";

const current = (set: PackedSet) => latin1Text(set.bytes.subarray(set.start, set.end));

test.each([0, 48])("a set of width %d follows a sorted array and frees its memory", (width) => {
  const random = new SeededRandom(width + 1);
  const set = new PackedSet(width);
  const model: string[] = [];
  const newItem = (): string => {
    const text = Array.from({ length: random.below(9) }, () => random.pick(["\0", "a", "\xff"]));
    const length = width || (random.chance(0.01) ? 9000 : 0);
    return text.join("").padEnd(length, "z");
  };
  for (let step = 0; step < 3000 || model.length > 0; step++) {
    const text = step < 3000 ? newItem() : random.pick(model);
    const item = latin1Bytes(text);
    const found = model.findIndex((each) => each >= text);
    expect(set.seek(item, item.length) ? current(set) : undefined).toBe(model[found]);
    if (step < 3000 && random.chance(0.8)) {
      set.add(item, item.length);
      model.splice(found < 0 ? model.length : found, 0, text);
    } else if (found >= 0) {
      set.remove();
      model.splice(found, 1);
    }
    if (step % 500 !== 0) continue;
    const items: string[] = [];
    for (let more = set.seek(item, 0); more; more = set.next()) items.push(current(set));
    expect([items, set.count]).toEqual([model, model.length]);
    expect(set.allocatedBytes()).toBeLessThanOrEqual(4 * model.join("").length);
  }
  expect(set.allocatedBytes()).toBe(0);
});

const itemOf = (number, length) => new Uint8Array(length).fill(number >> 8).with(1, number);

function filled(width, length, count) {
  const set = new PackedSet(width);
  for (let number = 0; number < count; number++) set.add(itemOf(number, length), length);
  return set;
}

function leafCounts(set) {
  const counts = new Map();
  for (let more = set.seek(null, 0); more; more = set.next())
    counts.set(set.bytes, 1 + (counts.get(set.bytes) ?? 0));
  return [...counts.values()];
}

test.each([
  [16, 16, 255, [255]],
  [16, 16, 256, [128, 128]],
  [0, 2, 127, [127]],
  [0, 2, 128, [64, 64]],
  [0, 1024, 4, [2, 2]],
  [0, 5000, 2, [1, 1]],
])(
  "with width %i, items of %i bytes are split at 4 KiB or 128 items: %i make %j",
  (width, length, count, counts) => {
    const set = filled(width, length, count);
    expect(leafCounts(set)).toEqual(counts);
    expect(set.allocatedBytes() / (length * count)).toBeWithin(1, 1.26);
    const before = budget.total;
    expect(set.find(new Uint8Array(length + 1), length + 1)).toBe(false);
    expect(budget.total - before).toBeCloseTo(1);
  },
);

test("leaves merge when they are half full together, and shrink below a quarter", () => {
  const set = filled(512, 512, 8);
  const states = [0, 7, 6, 5, 4, 3, 2].map((number) => {
    set.find(itemOf(number, 512), 512);
    set.remove();
    return `${leafCounts(set)} in ${set.allocatedBytes()}`;
  });
  expect(states).toEqual([
    "3,4 in 5120",
    "3,3 in 5120",
    "3,2 in 5120",
    "4 in 2560",
    "3 in 2560",
    "2 in 2560",
    "1 in 640",
  ]);
});

test("a prefix does not match across the end of an item", () => {
  const set = new PackedSet(0);
  for (const letter of "abc") set.add(latin1Bytes(letter), 1);
  set.seek(latin1Bytes("b"), 1);
  expect([1, 2].map((length) => set.startsWith(latin1Bytes("bc"), length))).toEqual([true, false]);
});

test("a search in the leaf of the previous one takes the same work however many leaves there are", () => {
  const bytesComparedAmong = (count) => {
    const [set, item] = [filled(1024, 1024, count), itemOf(3, 1024)];
    let compared = 0;
    set.seek(item, 2);
    expect(set.find(new Proxy(item, { get: (bytes, at) => ++compared && bytes[at] }), 2)).toBe(
      true,
    );
    return compared;
  };
  expect(bytesComparedAmong(200)).toBe(bytesComparedAmong(12));
});

test.each([0, 4])(
  "appended items of width %d start a new leaf when the last one is full",
  (width) => {
    const set = new PackedSet(width);
    const items = Array.from({ length: 3000 }, (_, at) => Uint8Array.of(0, 0, at >> 8, at));
    for (const item of items) set.append(item, 4);
    expect(items.filter((item) => !set.find(item, 4))).toEqual([]);
    expect(set.bytes.length).toBeLessThanOrEqual(4096);
  },
);
