// Tests the shortcuts for ascending keys, and what a bucket shows between its changes.
import { expect, mock, spyOn, test } from "bun:test";
import { EMPTY_BYTES, utf8 } from "../base/bytes.ts";
import { SeededRandom } from "../io/testing/seeded-random.ts";
import { forEachSeed } from "../io/testing/test-seed.ts";
import { withBudget } from "../io/testing/with-budget.ts";
import { TreeCheck } from "./check.ts";
import { Node } from "./node.ts";
import { LONG_RUN_BYTES } from "./page.ts";
import { branch, bucketEntry, builtTree, leaf } from "./testing/built-pages.ts";

const keyOf = (n) => Uint8Array.of(1, n >> 8, n);
const newWrite = () => builtTree([leaf()]).beginWrite();

test.each([
  ["the only leaf", [leaf("x")], "x", false],
  ["the last leaf", [branch({ a: 4, x: 5 }), leaf("a"), leaf("x")], "x", false],
  ["another leaf", [branch({ a: 4, x: 5 }), leaf("a"), leaf("x")], "a", true],
])("only an append to the whole tree needs no search: %s", (_, nodes, prefix, isSearched) => {
  const root = builtTree(nodes).beginWrite().root();
  root.put(utf8(`${prefix}1`), EMPTY_BYTES);
  using search = spyOn(Node.prototype, "search");
  root.put(utf8(`${prefix}2`), new Uint8Array(100_000), 99_990, 99_999);
  expect(search.mock.calls.length > 0).toBe(isSearched);
});

test.each([
  ["many entries", 1, 1024],
  ["many bytes", 4093, 32],
  ["long values", 50_000, 2],
])(
  "a leaf with %s is written as soon as the next one begins, and can still be changed",
  (_, bytes, perLeaf) => {
    const tree = builtTree([leaf()]);
    const write = tree.beginWrite();
    const root = write.root();
    const value = new Uint8Array(bytes + 9);
    const writtenAt = [];
    for (let n = 0; n <= 2 * perLeaf; n++) {
      const before = write.allocated.length;
      root.put(keyOf(n), value.fill(n), 7, 7 + bytes);
      if (write.allocated.length > before) writtenAt.push(n);
    }
    expect(writtenAt).toEqual([perLeaf, 2 * perLeaf]);
    root.delete(keyOf(0));
    write.commitNow();
    const read = tree.beginRead();
    expect([new TreeCheck(read).run(), read.root().get(keyOf(0))]).toEqual([[], undefined]);
    for (const n of [1, perLeaf - 1, perLeaf, 2 * perLeaf])
      expect(read.root().get(keyOf(n))).toEqual(new Uint8Array(bytes).fill(n));
  },
);

test("a leaf that is written before the commit reuses the pages that the last commit has freed", () => {
  const tree = builtTree([leaf(["a", new Uint8Array(9000)])]);
  const first = tree.beginWrite();
  first.root().delete(utf8("a"));
  first.commitNow();
  const write = tree.beginWrite();
  for (let n = 0; n < 40; n++) write.root().put(keyOf(n), new Uint8Array(4000));
  expect(write.allocated[0].pageId).toBe(2);
});

test.each([
  [LONG_RUN_BYTES, true],
  [LONG_RUN_BYTES + 1, false],
])(
  "an entry of %d bytes behind a full stored leaf makes the commit rewrite that leaf: %p",
  (bytes, isRewritten) => {
    const write = builtTree([
      branch({ a: 4, b: 5 }),
      leaf("a"),
      leaf(["b", new Uint8Array(100_000)]),
    ]).beginWrite();
    write.root().put(utf8("c"), new Uint8Array(bytes - 1));
    write.plan();
    expect(write.dropped.includes(5)).toBe(isRewritten);
  },
);

test("a bucket and its cursor match a sorted list, whatever changes between two moves", () => {
  forEachSeed(4, (seed) => {
    const random = new SeededRandom(seed);
    const tree = builtTree([leaf()]);
    const model = new Map();
    for (let round = 0; round < 3; round++) {
      const write = tree.beginWrite();
      const root = write.root();
      const cursor = root.cursor();
      let at;
      for (let step = 0; step < 40; step++) {
        const last = Math.max(0, ...model.keys());
        const n = random.pick([last, last + 1, last + 2, random.below(last), at ?? 0]);
        if (random.chance(0.7)) {
          model.set(n, random.pick([0, 1, 300, 300, 300, 45_000]));
          root.put(keyOf(n), new Uint8Array(model.get(n) + 2), 1, model.get(n) + 1);
        } else expect(root.delete(keyOf(n))).toBe(model.delete(n));
        if (step === 39) write.plan();
        const keys = [...model.keys()].sort((a, b) => a - b);
        const targets = {
          seek: keys.find((key) => key >= n),
          last: keys.at(-1),
          next: keys.find((key) => key > at),
          previous: keys.findLast((key) => key < at),
        };
        const move = random.pick(Object.keys(targets));
        at = targets[move];
        expect(cursor[move](keyOf(n)) && [cursor.key(), cursor.value().length]).toEqual(
          at !== undefined && [keyOf(at), model.get(at)],
        );
      }
      write.commitNow();
      expect(new TreeCheck(tree.beginRead()).run()).toEqual([]);
    }
  });
});

test("a commit reports the stages of each changed bucket, and then the write", () => {
  const write = newWrite();
  write.root().createBucket(utf8("b")).put(keyOf(1), EMPTY_BYTES);
  write.onStage = mock();
  write.commitNow();
  expect(write.onStage.mock.calls.join(" ")).toBe("rebalance spill rebalance spill write");
});

test("the caller may reuse the memory of a bucket's name", () => {
  const tree = builtTree([leaf()]);
  const [write, name] = [tree.beginWrite(), utf8("b")];
  write.root().createBucket(name).setSequence(7);
  name.fill(1);
  write.commitNow();
  expect(tree.beginRead().root().bucket(utf8("b")).sequence()).toBe(7);
});

test("a new sequence does not rewrite the pages of its bucket", () => {
  const write = builtTree([leaf(bucketEntry("b", 4)), leaf("k")]).beginWrite();
  write.root().bucket(utf8("b")).setSequence(1);
  write.plan();
  expect(write.dropped).toEqual([3, 2]);
});

test.each([
  ["a sweep", (root) => root.sweep(EMPTY_BYTES, 9, () => "keep")],
  ["a move", (root) => root.moveFrom(99, null)],
])("the key at which %s resumes does not keep its page in memory", (_, step) => {
  const root = builtTree([branch({ a: 4, x: 5 }), leaf("a"), leaf("x")])
    .beginWrite()
    .root();
  expect(new Uint8Array(withBudget(0, () => step(root)).buffer)).toEqual(utf8("x"));
});

test.each([0, 3, 5, 7])(
  "a full leaf with the keys 2, 4 and 6 takes the key %d in order",
  (added) => {
    const root = newWrite().root();
    const numbers = [2, 4, 6, added];
    for (const n of numbers) root.put(keyOf(n), new Uint8Array(40_000));
    const [cursor, keys] = [root.cursor(), []];
    for (let more = cursor.first(); more; more = cursor.next()) keys.push(cursor.key());
    expect(keys).toEqual(numbers.sort().map(keyOf));
  },
);

test("a lower key is put into its own leaf after the last leaf was emptied", () => {
  const root = builtTree([branch({ a: 4, x: 5 }), leaf("a"), leaf("x")])
    .beginWrite()
    .root();
  root.delete(utf8("x"));
  root.put(utf8("b"), keyOf(1));
  expect(root.get(utf8("b"))).toEqual(keyOf(1));
});

test("a commit keeps the checksums of the buckets and leaves that it does not change", () => {
  const tree = builtTree([leaf()]);
  for (const [name, count] of [
    ["a", 3],
    ["b", 3],
    ["b", 1],
  ]) {
    const write = tree.beginWrite();
    const bucket = write.root().createBucketIfMissing(utf8(name));
    for (let n = 0; n < count; n++) bucket.put(keyOf(n), new Uint8Array(600));
    write.commitNow();
  }
  const check = new TreeCheck(tree.beginRead());
  expect([check.run(), check.hasAllChecksums]).toEqual([[], true]);
});
