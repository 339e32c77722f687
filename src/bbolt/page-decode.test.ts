// Pages that etcd wrote have no checksum, so every field is tested on both sides of its limit.
// Each page is page 5 of a file with 9 pages. Its elements begin at offsets 16 and 32.
import { expect, test } from "bun:test";
import { bytesToHex, utf8 } from "../base/bytes.ts";
import {
  decodeBucketValue,
  encodeBucketValue,
  encodeInlineBucketValue,
  fitsInline,
} from "./bucket-value.ts";
import { Node } from "./node.ts";
import { FLAG_BRANCH, FLAG_FREELIST, NO_CHECKSUM, Page } from "./page.ts";
import { storedChecksum, verifyChecksum } from "./page-checksum.ts";
import { decodePage, headProblem, readPageHeader } from "./page-decode.ts";
import { branch, bucketEntry, leaf, PAGE_BYTES, runOf, withWords } from "./testing/built-pages.ts";

function problemOf(node, words) {
  const run = withWords(runOf(node, 5), words);
  const page =
    headProblem(run, readPageHeader(run), 5, 9, PAGE_BYTES) ?? decodePage(5, run.buffer, 1, 9);
  return typeof page === "string" ? page : null;
}

const LEAF = leaf("a", "b");
const BRANCH = branch({ a: 2, b: 8 });
const LONG_LEAF = leaf("a", ["b", new Uint8Array(1991)]);
const LONG_BRANCH = branch({ a: 2, ["b".repeat(1985)]: 8 });
const manyKeys = (count) => leaf(...Array.from({ length: count }, (_, i) => `${1000 + i}`));
const NO_BUCKET = "element 0 is marked as a bucket, but its value is not a valid bucket";

test.each([
  [null, BRANCH, {}],
  ["has the wrong page ID 4294967301", LEAF, { 4: 1 }],
  ["is neither branch nor leaf (flags 0x10)", LEAF, { 8: FLAG_FREELIST }],
  ["has a length of 5 pages, which extends beyond the end of the file", LEAF, { 12: 4 }],
  ["is a branch without children", branch({}), {}],
  ["is empty but has a length of more than one page", leaf(), { 12: 1 }],
  [null, LEAF, { 12: 1 }],
  ["has a length of 3 pages, but its elements need 1", LEAF, { 12: 2 }],
  ...[LONG_LEAF, LONG_BRANCH].map((node) => [
    "has a length of 2 pages, but its elements need 3",
    node,
    { 12: 1 },
  ]),
  [null, LONG_LEAF, { 12: 3 }],
  ["has a length of 4 pages, but its elements need 2", manyKeys(63), { 12: 3 }],
  [null, manyKeys(64), {}],
  ["has fewer pages than its elements need", manyKeys(128), { 12: 1 }],
  ["is too small for 64 elements", LEAF, { 10: 64 }],
  ["element 0 lies outside of the page", LEAF, { 10: 63 }],
  ["element 0 lies outside of the page", LEAF, { 20: 31 }],
  [null, LEAF, { 44: 966 }],
  ["element 1 lies outside of the page", LEAF, { 44: 967 }],
  [null, BRANCH, { 36: 960 }],
  ["element 1 lies outside of the page", BRANCH, { 36: 961 }],
  [null, leaf("k".repeat(32_768)), { 12: 0 }],
  ["element 0 lies outside of the page", leaf("k".repeat(32_769)), { 12: 0 }],
  ["element 1 has unknown flags", LEAF, { 32: 2 }],
  ...[{ 40: 1 }, { 40: 9 }, { 44: 1 }].map((words) => [
    "element 1 points to a page outside the file",
    BRANCH,
    words,
  ]),
  ...[2, 8, leaf()].map((root) => [null, leaf(bucketEntry("a", root)), {}]),
  ...[0, 1, 9, 2 ** 32 + 2].map((root) => [NO_BUCKET, leaf(bucketEntry("a", root)), {}]),
  [NO_BUCKET, leaf(bucketEntry("a", 2)), { 28: 15 }],
  [NO_BUCKET, leaf(bucketEntry("a", leaf())), { 28: 31 }],
  [NO_BUCKET, leaf(bucketEntry("a", leaf())), { 68: FLAG_BRANCH }],
  ...["b", "bb", "ba"].map((key) => ["keys 1 and 2 are out of order", leaf("a", "bb", key), {}]),
])("page %# has the problem %p", (problem, node, words) => {
  expect(problemOf(node, words)).toBe(problem);
});

const inline = (words) => withWords(encodeInlineBucketValue(LEAF, 0), words);

test.each([
  ["holds a bucket shorter than its header", new Uint8Array(15)],
  ["holds a bucket with an invalid sequence number", encodeBucketValue(2, 2 ** 53)],
  [
    { rootPageId: 2, rootChecksum: 7, sequence: 2 ** 53 - 1, inline: null },
    encodeBucketValue(2, 2 ** 53 - 1),
  ],
  ["an inline bucket is shorter than a page header", new Uint8Array(31)],
  ["an inline bucket's page is not a leaf", inline({ 24: FLAG_BRANCH })],
  ["an inline bucket has a length of more than one page", inline({ 28: 1 })],
  ["element 1 lies outside of the page", inline({ 60: 2 })],
])("the value of a bucket is decoded as %j", (expected, value) => {
  expect(decodeBucketValue(value, 7)).toEqual(expected);
});

test("a bucket is inline if it is one leaf of at most a quarter page without buckets", () => {
  const roots = [
    leaf(["a", new Uint8Array(223)]),
    leaf(["a", new Uint8Array(224)]),
    BRANCH,
    leaf("a", bucketEntry("b", 2)),
  ];
  expect(roots.map((root) => fitsInline(root, PAGE_BYTES))).toEqual([true, false, false, false]);
});

test.each([
  ["an empty leaf", leaf(), 23],
  ["a leaf", LEAF, 59],
  ["a branch", BRANCH, 65],
  ["a full leaf", leaf(["a", new Uint8Array(984)]), 1024],
])("the checksum of %s covers exactly its used bytes", (_, node, usedBytes) => {
  const run = runOf(node, 5);
  expect(verifyChecksum(run)).toBe(true);
  const unnoticed = [...run.keys()].filter((at) => verifyChecksum(run.with(at, run[at] ^ 0x80)));
  expect([unnoticed[0] ?? PAGE_BYTES, unnoticed.length]).toEqual([
    usedBytes,
    PAGE_BYTES - usedBytes,
  ]);
});

test("an empty leaf has no checksum only if both its tag and the sum are zero", () => {
  const changes = [{ 16: 0 }, { 20: 0 }, { 16: 0, 20: 0 }];
  expect(changes.map((words) => verifyChecksum(withWords(runOf(leaf(), 5), words)))).toEqual([
    false,
    false,
    true,
  ]);
});

test.each([0, 1, 31, 32, 40])(
  "a search among %d keys with a common prefix finds each key or its place",
  (count) => {
    const keys = Array.from({ length: count }, (_, i) => (i === 0 ? "key" : `key${10 + 2 * i}`));
    const node = leaf(...keys);
    const page = new Page(5, 1, runOf(node, 5).buffer);
    for (const key of ["", "a", "ke", "kex50", "kez", "key1", "key13", "key120", "z", ...keys]) {
      const before = keys.filter((each) => each < key).length;
      for (const unit of [page, node])
        expect(unit.search(utf8(key))).toBe(keys.includes(key) ? before : ~before);
    }
  },
);

test("the tag, the page's checksum and those of its buckets lie between the elements and the first key", () => {
  const node = leaf(bucketEntry("a", 2), "b", bucketEntry("c", 3));
  node.setChildChecksum(0, 0x11);
  node.setChildChecksum(2, 0x22);
  const copy = new Node(true);
  copy.absorb(node, 0, 3);
  const run = runOf(copy, 5);
  expect(bytesToHex(run.subarray(64, 80))).toMatch(/^637263.{8}110000002200000061$/);
  expect([0, 2].map((index) => new Page(5, 1, run.buffer).childChecksum(index))).toEqual([
    0x11, 0x22,
  ]);
  // With the first key in that place, the checksums are missing.
  const without = (keyAt) =>
    new Page(5, 1, withWords(run, { 20: keyAt - 16 }).buffer).childChecksum(0);
  expect([without(71), without(64), storedChecksum(run)]).toEqual(Array(3).fill(NO_CHECKSUM));
});

test.each([
  [31, 0],
  [32, 2],
  [101, 1],
])("%d keys from 1000 on have a known common prefix of %d bytes", (count, bytes) => {
  expect(new Page(5, 1, runOf(manyKeys(count), 5).buffer).prefixBytes).toBe(bytes);
});

test("a value is never compared as a part of its key", () => {
  const keys = ["k", ...Array.from({ length: 31 }, (_, i) => `kk${10 + i}`)];
  const page = new Page(5, 1, runOf(leaf(...keys.map((key) => [key, utf8("k")])), 5).buffer);
  expect([page.prefixBytes, page.search(utf8("k")), page.search(utf8("ka"))]).toEqual([1, 0, ~1]);
});
