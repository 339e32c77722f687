import { expect, test } from "bun:test";
import { utf8 } from "../base/bytes.ts";
import { SeededRandom } from "../io/testing/seeded-random.ts";
import { forEachSeed } from "../io/testing/test-seed.ts";
import { TreeCheck } from "./check.ts";
import { NO_FREELIST } from "./meta.ts";
import { readNewestMeta } from "./open-file.ts";
import { bucketEntry, builtFile, builtTree, leaf, PAGE_BYTES } from "./testing/built-pages.ts";
import { MemoryFile } from "./testing/memory-file.ts";
import { TreeFile } from "./tree-file.ts";
import { growthStepBytes } from "./write-transaction.ts";

const MIB = 2 ** 20;
const KEY = utf8("k");

function commit(tree, value, isProvisional = false) {
  const write = tree.beginWrite();
  write.root().put(KEY, value);
  if (isProvisional) write.makeProvisional();
  write.commitNow();
}

/** Checks the durable state against the stored freelist, and against the one in memory. */
function expectAccounted(tree) {
  const read = tree.beginRead();
  expect(new TreeCheck(read).run()).toEqual([]);
  const copy = new Uint8Array(read.meta.pageCount * PAGE_BYTES);
  tree.snapshotReader(read).read(copy);
  expect(
    new TreeCheck(
      TreeFile.open(new MemoryFile(copy), { pageCacheBytes: 0, readOnly: true }).beginRead(),
    ).run(),
  ).toEqual([]);
  read.close();
}

test("a file grows by an eighth in whole pages, but by 1 to 16 MiB", () => {
  expect([4, 4097, 1e6].map((pages) => growthStepBytes(pages, 4096))).toEqual([
    MIB,
    2 * MIB + 4096,
    16 * MIB,
  ]);
});

test.each([
  ["grows if it lacks a byte", [], -1, MIB, null],
  ["does not grow if it is just long enough", [], 0, 0, null],
  ["is not cut while its pages grow", [], 9 * MIB, 0, null],
  ["is not cut while its pages stay", [4], 9 * MIB, 0, null],
  ["is not cut for less than a step", [4, 5], 2 * MIB - 1, 0, null],
  ["keeps one step when it is cut", [4, 5], 2 * MIB, 0, MIB],
])("a file %s", (_, free, spareBytes, growth, cut) => {
  const neededBytes = 5 * PAGE_BYTES;
  const file = builtFile([leaf(), ...free.map(() => leaf())], free);
  file.sizeBytes = () => neededBytes + spareBytes;
  const tree = TreeFile.open(file, { pageCacheBytes: 0 });
  expect([tree.hasPagesToRelease(), tree.growthStepBytes()]).toEqual([free.length > 0, MIB]);
  expect(tree.beginWrite().plan()).toMatchObject({
    neededBytes,
    growToBytes: growth && neededBytes + growth,
    truncateToBytes: cut && neededBytes + cut,
  });
});

test.each([0, 1500, 2500, 9000])(
  "the rollback of a planned value of %d bytes restores the free pages",
  (bytes) => {
    const tree = builtTree(Array(5).fill(leaf()), [4, 5, 6, 7]);
    const write = tree.beginWrite();
    write.root().put(KEY, new Uint8Array(bytes));
    write.plan();
    write.rollback();
    expect([tree.freeBytes(), tree.pendingBytes()]).toEqual([4 * PAGE_BYTES, 0]);
    expect(() => write.root()).toThrow("has not ended");
    commit(tree, KEY);
    expectAccounted(tree);
  },
);

test.each([
  "put",
  "delete",
  "sweep",
  "createBucket",
  "deleteBucket",
  "setSequence",
  "rewritePath",
  "recordChecksum",
])("%s is rejected once the commit is planned", (method) => {
  const write = builtTree([leaf()]).beginWrite();
  write.plan();
  expect(() => write.root()[method](KEY, KEY)).toThrow("takes changes");
  expect(() => write.makeProvisional()).toThrow("takes changes");
});

test.each([0, PAGE_BYTES])(
  "with a freelist of at most %d bytes, readers keep their state over any mix of commits",
  (freelistBytesMax) => {
    forEachSeed(2, (seed) => {
      const random = new SeededRandom(seed);
      const file = builtFile([leaf("k")]);
      const tree = TreeFile.open(file, {
        pageCacheBytes: seed % 2 === 0 ? 0 : MIB,
        freelistBytesMax,
      });
      const readers = [];
      let durable = utf8("v");
      for (let step = 0; step < 25; step++) {
        const [value, isProvisional] = [
          new Uint8Array(random.pick([1, 1500])).fill(step),
          random.chance(0.6),
        ];
        commit(tree, value, isProvisional);
        if (!isProvisional) durable = value;
        readers.push([tree.beginProvisionalRead(), value], [tree.beginRead(), durable]);
        while (readers.length > 1 + random.below(4))
          readers.splice(random.below(readers.length), 1)[0][0].close();
        for (const [read, expected] of readers) expect(read.root().get(KEY)).toEqual(expected);
        expectAccounted(tree);
        const { freelistPageId, transactionId } = readNewestMeta(file);
        expect([transactionId, tree.hasIntactMetas()]).toEqual([tree.transactionId(), true]);
        if (!isProvisional) expect(freelistPageId === NO_FREELIST).toBe(freelistBytesMax === 0);
      }
    });
  },
);

test("a lost write of the meta page is noticed", () => {
  const file = builtFile([leaf()]);
  const before = file.content();
  const tree = TreeFile.open(file, { pageCacheBytes: 0 });
  expect(tree.hasIntactMetas()).toBe(true);
  commit(tree, KEY);
  file.writeAt(before, 0, PAGE_BYTES, 0);
  expect(tree.hasIntactMetas()).toBe(false);
});

test.each([
  ["inline", [leaf(bucketEntry("b", leaf("k")))]],
  ["with pages", [leaf(bucketEntry("b", 4)), leaf("k")]],
])(
  "a bucket (%s) keeps its entries if only its sequence changes, and none if it is recreated",
  (_, nodes) => {
    const tree = builtTree(nodes);
    const name = utf8("b");
    const after = (change) => {
      const write = tree.beginWrite();
      change(write.root());
      write.commitNow();
      expectAccounted(tree);
      const bucket = tree.beginRead().root().bucket(name);
      return bucket && [bucket.sequence(), bucket.get(KEY)];
    };
    expect(after((root) => root.bucket(name).setSequence(7))).toEqual([7, utf8("v")]);
    expect(
      after((root) => {
        root.deleteBucket(name);
        root.createBucketIfMissing(name);
      }),
    ).toEqual([0, undefined]);
  },
);
