import { expect, spyOn, test } from "bun:test";
import { runSteps } from "../base/budget.ts";
import { utf8 } from "../base/bytes.ts";
import { TreeCheck } from "./check.ts";
import { readFreePages } from "./free-pages.ts";
import { readMetas } from "./open-file.ts";
import {
  branch,
  bucketEntry,
  builtFile,
  builtTree,
  leaf,
  PAGE_BYTES,
  runOf,
} from "./testing/built-pages.ts";
import { MemoryFile } from "./testing/memory-file.ts";
import { TreeFile } from "./tree-file.ts";

const MAIN = utf8("b");

/** The main bucket has the root 4, the branches 5 and 6, and the leaves 7 to 10. Another bucket is just as deep. */
const NODES = [
  leaf(bucketEntry("b", 4), bucketEntry("c", 11)),
  branch({ a: 5, m: 6 }),
  branch({ a: 9, f: 10 }),
  branch({ m: 8, x: 7 }),
  leaf("y"),
  leaf("m"),
  leaf("a"),
  leaf("g"),
  branch({ a: 12 }),
  branch({ a: 13 }),
  leaf("a"),
];

function copying(file, main = MAIN) {
  const tree = TreeFile.open(file, { pageCacheBytes: 0 });
  const read = tree.beginRead();
  const stream = tree.snapshotReader(read, main);
  const reads = spyOn(read.file, "readPage");
  const copy = (bytes = stream.remainingBytes) => {
    const target = new Uint8Array(3 + bytes);
    expect(stream.read(target, 3)).toBe(bytes);
    return target.subarray(3);
  };
  return {
    stream,
    copy,
    pagesRead: () =>
      reads.mock.calls
        .map(([id]) => id)
        .sort((a, b) => a - b)
        .join(" "),
  };
}

test.each([
  ["has three levels", NODES, "3 3 4 4 4 5 5 5 6 6 9 11 12 13"],
  [
    "has two levels",
    [
      leaf(bucketEntry("b", 4), bucketEntry("c", 7)),
      branch({ a: 5, m: 6 }),
      leaf("a"),
      leaf("m"),
      leaf(),
    ],
    "3 3 4 4 4 5 7",
  ],
  ["is an empty leaf", [leaf(bucketEntry("b", 4)), leaf()], "3 3 4 4"],
  ["is missing", [leaf(bucketEntry("c", 4)), branch({ a: 5 }), leaf("a")], "3 3 4 4 5"],
])("if the main bucket %s, the check reads few pages by itself", (_, nodes, expected) => {
  const file = builtFile(nodes);
  const { copy, pagesRead } = copying(file);
  const bytes = copy();
  expect(
    Buffer.compare(bytes.subarray(2 * PAGE_BYTES), file.content().subarray(2 * PAGE_BYTES)),
  ).toBe(0);
  expect(readMetas(new MemoryFile(bytes))).toEqual(readMetas(file).reverse());
  expect(pagesRead()).toBe(expected);
});

test.each([
  ["page 8: its last key overlaps the next page's range", 8, leaf("m", "x")],
  ["page 9: its first key is below the range", 9, leaf("A")],
  ["page 10: its first key is below the range", 10, leaf("b")],
  ["page 8: is not the version that was last written", 8, leaf("b")],
  ["page 7: is not the version that was last written", 7, leaf()],
  ["page 7: is not the version that was last written", 7, branch({ y: 13 })],
  ["page 7: neither in use nor free", 6, leaf("m")],
])("a copy withholds its last bytes because of %s", (message, pageId, node) => {
  expect(copying(builtFile(NODES.with(pageId - 3, node))).copy).toThrow(message);
});

test.each([
  ["has the wrong page ID 9", 0],
  ["does not match its checksum", 40],
])("a copy rejects a leaf that %s", (reason, offset) => {
  const file = builtFile(NODES);
  file.writeAt(Uint8Array.of(9), 0, 1, 7 * PAGE_BYTES + offset);
  expect(copying(file).copy).toThrow(`page 7: ${reason}`);
});

test("the check keeps pace with the copy, in proportion to the pages in use", () => {
  const free = Array.from({ length: 14 }, (_, i) => 14 + i);
  const { copy, pagesRead } = copying(
    builtFile([...NODES, ...free.map(() => leaf("x"))], free),
    null,
  );
  expect(
    [2, 4, 8].map((pages) => copy(pages * PAGE_BYTES) && pagesRead().split(" ").length),
  ).toEqual([1, 3, 7]);
  expect(copy().some(Boolean)).toBe(false);
});

test("a part can be read again, unless one of its pages has changed", () => {
  const file = builtFile(NODES);
  const { stream } = copying(file);
  const readAt = (pageId) => stream.readAt(pageId * PAGE_BYTES, new Uint8Array(PAGE_BYTES + 1), 1);
  expect([3, 0, 3, 13, 14, 0].map(readAt)).toEqual([1024, 1024, 1024, 1024, 0, 1024]);
  file.writeManyAt([runOf(leaf("z"), 7)], 7 * PAGE_BYTES);
  expect(() => readAt(3)).toThrow("page 3: or a page after it changed between two reads");
});

test("a range that has only free pages is not read", () => {
  const file = builtFile([leaf(["a", new Uint8Array(255.5 * PAGE_BYTES)]), leaf("x")], [259]);
  const { copy } = copying(file, null);
  copy(259 * PAGE_BYTES);
  const reads = spyOn(file, "readAt");
  expect([copy().some(Boolean), reads.mock.calls.length]).toEqual([false, 0]);
});

test("a file that was opened read-only cannot be copied, and a closed reader cannot be used", () => {
  const tree = TreeFile.open(builtFile(NODES), { pageCacheBytes: 0, readOnly: true });
  const read = tree.beginRead();
  expect(() => tree.snapshotReader(read).read(new Uint8Array(1))).toThrow("opened for writing");
  read.close();
  for (const use of [() => read.root(), () => read.file, () => read.close()])
    expect(use).toThrow("the read transaction is open");
});

test.each([
  ["freelist", PAGE_BYTES],
  ["usage map", 0],
])("a copy has an intact %s, even if the stored one is corrupt", (_, freelistBytesMax) => {
  const file = builtFile(NODES);
  const tree = TreeFile.open(file, { pageCacheBytes: 0, freelistBytesMax });
  tree.beginWrite().commitNow();
  const read = tree.beginRead();
  const freePagesOf = ({ file, meta }) => runSteps(readFreePages(file, meta)).free.count;
  const expected = freePagesOf(read);
  file.writeManyAt([new Uint8Array(2 * PAGE_BYTES)], 14 * PAGE_BYTES);
  const bytes = new Uint8Array(tree.sizeBytes());
  tree.snapshotReader(read).read(bytes);
  expect(
    freePagesOf(
      TreeFile.open(new MemoryFile(bytes), { pageCacheBytes: 0, readOnly: true }).beginRead(),
    ),
  ).toBe(expected);
});

test("a copy rejects a leaked page by the free pages in memory, if the stored list is lost", () => {
  const file = builtFile([leaf(), leaf()]);
  const { copy } = copying(file);
  file.writeManyAt([new Uint8Array(PAGE_BYTES)], 2 * PAGE_BYTES);
  expect(copy).toThrow("page 4: neither in use nor free");
});

test("a copy has the transaction of its state, and the one before it", () => {
  const bytes = copying(builtFile(NODES, [], { transactionId: 7 })).copy();
  expect(readMetas(new MemoryFile(bytes)).map(({ transactionId }) => transactionId)).toEqual([
    7, 6,
  ]);
});

test("bytes that failed their verification are not served in place of earlier ones", () => {
  const file = builtFile([
    leaf(bucketEntry("b", 4)),
    branch({ a: 5, x: 259 }),
    leaf(["a", new Uint8Array(253.5 * PAGE_BYTES)]),
    leaf("x"),
  ]);
  file.writeAt(Uint8Array.of(9), 0, 1, 259 * PAGE_BYTES + 40);
  const { stream, copy } = copying(file);
  const root = copy(4 * PAGE_BYTES).subarray(3 * PAGE_BYTES);
  expect(copy).toThrow("page 259: does not match its checksum");
  const again = new Uint8Array(PAGE_BYTES);
  stream.readAt(3 * PAGE_BYTES, again);
  expect(again).toEqual(root);
});

test("a check with deferred leaves does not end before the offers do", () => {
  const check = new TreeCheck(builtTree(NODES).beginRead());
  check.deferLeaves(MAIN);
  for (let i = 0; i < 20; i++) expect(check.advance()).toBe(false);
  check.endOffers();
  expect(check.run()[0]).toStartWith("page 7: is not the version");
});

test("the search for the main bucket passes the buckets before it", () => {
  const nodes = [
    leaf(bucketEntry("a", 4), bucketEntry("b", 5)),
    leaf("a"),
    branch({ a: 6, x: 7 }),
    leaf("a"),
    leaf("x"),
  ];
  const { copy, pagesRead } = copying(builtFile(nodes));
  copy();
  expect(pagesRead()).not.toContain("7");
});

test("the leaves of the main bucket are not read twice if the bucket of buckets has a branch", () => {
  const nodes = [
    branch({ b: 4 }),
    leaf(bucketEntry("b", 5)),
    branch({ a: 6, x: 7 }),
    leaf("a"),
    leaf("x"),
  ];
  const { copy, pagesRead } = copying(builtFile(nodes));
  copy();
  expect(pagesRead()).not.toContain("7");
});
