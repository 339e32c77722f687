import { expect, spyOn, test } from "bun:test";
import { utf8 } from "../base/bytes.ts";
import { SeededRandom } from "../io/testing/seeded-random.ts";
import { forEachSeed } from "../io/testing/test-seed.ts";
import { TreeCheck } from "./check.ts";
import { NO_FREELIST } from "./meta.ts";
import { readMetas, readNewestMeta } from "./open-file.ts";
import { KEY_BYTES_MAX } from "./page.ts";
import {
  branch,
  bucketEntry,
  builtFile,
  builtTree,
  leaf,
  PAGE_BYTES,
} from "./testing/built-pages.ts";
import { MemoryFile } from "./testing/memory-file.ts";
import { TreeFile } from "./tree-file.ts";
import { UnwrittenPages } from "./unwritten-pages.ts";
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
])("a bucket (%s) keeps its entries if only its sequence changes", (_, nodes) => {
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
});

test.each([
  [16_382, false],
  [16_384, true],
])("after %d pages were freed at once, another commit may release more: %p", (count, isBehind) => {
  const file = builtFile([leaf()], [], { pageCount: 20_000 });
  file.preallocate(20_000 * PAGE_BYTES);
  const tree = TreeFile.open(file, { pageCacheBytes: 0 });
  const write = tree.beginWrite();
  write.free(4, count);
  write.commitNow();
  tree.beginWrite().releasePages();
  expect(tree.hasPagesToRelease()).toBe(isBehind);
});

test("a freelist and a usage map replace each other without losing a page", () => {
  const file = builtFile([leaf()]);
  for (const freelistBytesMax of [0, 0, PAGE_BYTES, 0, PAGE_BYTES]) {
    const tree = TreeFile.open(file, { pageCacheBytes: 0, freelistBytesMax });
    for (let i = 0; i < 2; i++) {
      expectAccounted(tree);
      commit(tree, KEY);
    }
    // The two meta pages and the root are in use, and either the freelist or a part with its directory.
    expect((tree.sizeBytes() - tree.freeBytes()) / PAGE_BYTES).toBe(freelistBytesMax === 0 ? 5 : 4);
  }
});

test("a provisional commit stores only the tree, and its pages are reused when its last reader closes", () => {
  const tree = builtTree([leaf()]);
  tree.beginRead();
  const [first, second] = [0, 1].map(
    () => commit(tree, KEY, true) ?? [tree.beginProvisionalRead(), tree.beginProvisionalRead()],
  );
  const pendingAfter = (read) => read.close() ?? tree.pendingBytes() / PAGE_BYTES;
  expect([tree.sizeBytes() / PAGE_BYTES, [second[0], ...first].map(pendingAfter)]).toEqual([
    6,
    [3, 3, 2],
  ]);
});

test("a failed commit does not count, and ends its transaction", () => {
  const file = builtFile([leaf()]);
  const tree = TreeFile.open(file, { pageCacheBytes: 0 });
  const write = tree.beginWrite();
  write.commit(() => {});
  expect(() => write.rollback()).toThrow("only an open writer");
  file.failSync = true;
  file.completeSync();
  expect(tree.transactionId()).toBe(1);
  expect(() => write.root()).toThrow("made to fail");
});

test.each([0, 1])(
  "meta page %d counts as lost if it is invalid, whether or not it is the latest",
  (slot) => {
    const file = builtFile([leaf()]);
    const tree = TreeFile.open(file, { pageCacheBytes: 0 });
    const before = file.content();
    tree.rewriteMeta();
    expect(file.content()).toEqual(before);
    file.writeManyAt([new Uint8Array(PAGE_BYTES)], slot * PAGE_BYTES);
    expect(tree.hasIntactMetas()).toBe(false);
  },
);

test.each([
  ["ascending", (n) => n],
  ["descending", (n) => 39 - n],
  ["scattered", (n) => (n * 17) % 40],
])("long %s keys are all found, and no node in memory becomes too large", (order, numberAt) => {
  const tree = builtTree([leaf()]);
  const write = tree.beginWrite();
  const root = write.root();
  const keyOf = (n) => new Uint8Array(KEY_BYTES_MAX).fill(n);
  const isBounded = (node) => node === null || (!node.isTooLarge && node.children.every(isBounded));
  for (let n = 0; n < 40; n++) {
    root.put(keyOf(numberAt(n)), Uint8Array.of(numberAt(n)));
    if (order !== "ascending") expect(isBounded(root.rootUnit())).toBe(true);
  }
  // Full leaves at the end of the tree are written before the commit.
  if (order !== "scattered") expect(write.allocated.length > 0).toBe(order === "ascending");
  const values = Array.from({ length: 40 }, (_, n) => root.get(keyOf(n))?.[0]);
  expect(values).toEqual([...Array(40).keys()]);
});

test("a commit caches its branches, and leaves buckets alone that were only read", () => {
  const file = builtFile([branch({ b: 4, k: 5 }), leaf(bucketEntry("b", leaf())), leaf("k")]);
  const tree = TreeFile.open(file, { pageCacheBytes: MIB });
  const write = tree.beginWrite();
  expect(write.root().bucket(utf8("b")).delete(KEY)).toBe(false);
  write.root().put(KEY, KEY);
  write.commitNow();
  const reads = spyOn(file, "readAt");
  const root = tree.beginRead().root();
  expect([root.get(KEY), reads.mock.calls.length, write.dropped]).toEqual([KEY, 1, [5, 3, 2]]);
  expect(root.bucket(utf8("b"))).toBe(root.bucket(utf8("b")));
});

test.each([
  ["a", false],
  ["x", true],
])(
  "a full leaf behind %p is written before the commit only at the end of the tree: %p",
  (prefix, isWritten) => {
    const write = builtTree([branch({ a: 4, x: 5 }), leaf("a"), leaf("x")]).beginWrite();
    const keys = [1, 2, 3, 4, 5, 6].map((n) => utf8(`${prefix}${n}`));
    for (const key of keys)
      write.root().put(key, new Uint8Array(60_000).fill(key[1]), 30_000, 60_000);
    expect(write.allocated.length > 0).toBe(isWritten);
    expect(keys.map((key) => write.root().get(key).at(29_999))).toEqual(keys.map((key) => key[1]));
  },
);

test("the commit after a provisional one does not overwrite the durable meta page", () => {
  const file = builtFile([leaf()]);
  const tree = TreeFile.open(file, { pageCacheBytes: 0 });
  for (const isProvisional of [true, false]) commit(tree, KEY, isProvisional);
  expect(readMetas(file).map(({ transactionId }) => transactionId)).toEqual([4, 1]);
});

test("a freelist has room for all of its pages, on both sides of a full page", () => {
  for (let count = 122; count <= 130; count++) {
    const file = builtFile([leaf(["k", new Uint8Array((count - 0.5) * PAGE_BYTES)])]);
    TreeFile.open(file, { pageCacheBytes: 0, freelistBytesMax: 0 }).beginWrite().commitNow();
    const tree = TreeFile.open(file, { pageCacheBytes: 0 });
    commit(tree, KEY);
    expect(readNewestMeta(file).freelistPageId).not.toBe(NO_FREELIST);
    expectAccounted(tree);
  }
});

test.each([0, PAGE_BYTES])(
  "a long free tail is cut and not listed, with a freelist of at most %d bytes",
  (freelistBytesMax) => {
    const file = builtFile([leaf()], [], { pageCount: 300, freelistPageId: NO_FREELIST });
    file.preallocate(300 * PAGE_BYTES);
    const tree = TreeFile.open(file, { pageCacheBytes: 0, freelistBytesMax });
    tree.beginWrite().commitNow();
    expect(tree.sizeBytes() / PAGE_BYTES).toBe(freelistBytesMax === 0 ? 5 : 4);
    expectAccounted(tree);
  },
);

test("a commit returns the memory of its pages once they are written, and a rollback ends all planning", () => {
  const tree = builtTree([leaf()]);
  using cleared = spyOn(UnwrittenPages.prototype, "clear");
  commit(tree, KEY);
  expect(cleared).toHaveBeenCalledTimes(1);
  const write = tree.beginWrite();
  write.rollback();
  expect(() => write.plan()).toThrow("takes changes");
});

test.each([
  [32_766, false],
  [32_767, true],
])("by default, %d free pages are stored in a usage map: %p", (count, isMap) => {
  const file = builtFile([leaf()], [], { pageCount: 40_000 });
  file.preallocate(40_000 * PAGE_BYTES);
  const write = TreeFile.open(file, { pageCacheBytes: 0 }).beginWrite();
  // The page of the previous freelist becomes free too.
  write.free(4, count - 1);
  write.plan();
  expect(write.usageMap !== null).toBe(isMap);
});
