import { expect, mock, spyOn, test } from "bun:test";
import { crc32 } from "../base/crc32.ts";
import { DiskError } from "../io/index.ts";
import { FaultDisk } from "../io/testing/fault-disk.ts";
import { TreeCheck } from "./check.ts";
import { decodeMeta, decodeMetaPage, encodeMetaPage, NO_FREELIST } from "./meta.ts";
import { createEmpty, hasInvalidMeta, readMetas, readNewestMeta } from "./open-file.ts";
import { FLAG_META, NO_CHECKSUM } from "./page.ts";
import { readPageHeader } from "./page-decode.ts";
import { builtFile, leaf, metaOf, PAGE_BYTES, withWords } from "./testing/built-pages.ts";
import { MemoryFile } from "./testing/memory-file.ts";
import { TreeFile } from "./tree-file.ts";

/** Returns a meta page as bbolt writes it, with other values in the given words. */
function bboltMeta(words = {}) {
  const page = withWords(encodeMetaPage(metaOf(), 0).fill(0, 80), words);
  const fnv = (hash, byte) => BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100000001b3n);
  new DataView(page.buffer).setBigUint64(
    72,
    page.subarray(16, 72).reduce(fnv, 0xcbf29ce484222325n),
    true,
  );
  return page;
}

test.each([
  ["is truncated", bboltMeta().slice(0, 79)],
  ["is not a bbolt meta page (invalid magic number)", bboltMeta({ 16: 1 })],
  ["has unsupported version 3", bboltMeta({ 20: 3 })],
  ...[72, 76].map((at) => ["has a wrong checksum", withWords(bboltMeta(), { [at]: 0 })]),
  ...[512, 3072, 131_072].map((size) => [
    `has an invalid page size of ${size} bytes`,
    bboltMeta({ 24: size }),
  ]),
  ...[2, 2 ** 31].map((count) => [
    `has an invalid page count of ${count}`,
    bboltMeta({ 56: count }),
  ]),
  ...[1, 9].map((id) => ["has a root page outside the file", bboltMeta({ 32: id })]),
  ...[{ 48: 1 }, { 48: 9 }, { 48: -1 }, { 52: -1 }].map((words) => [
    "has a freelist page outside the file",
    bboltMeta(words),
  ]),
  ["has an invalid transaction ID", bboltMeta({ 64: 0, 68: 2 ** 21 })],
  ["has an invalid sequence number", bboltMeta({ 44: 2 ** 21 })],
])("a meta page is invalid if it %s", (problem, page) => {
  expect(decodeMetaPage(page)).toBe(problem);
});

const EXTENDED = metaOf({
  freelistChecksum: 11,
  rootChecksum: -12,
  label: new Uint8Array(16).fill(3),
  usageMap: { pageId: 4, partCount: 5, checksum: 6 },
});

test.each([
  metaOf({ pageCount: 3, rootPageId: 2, freelistPageId: NO_FREELIST, freelistChecksum: null }),
  metaOf({
    pageBytes: 65_536,
    pageCount: 2 ** 31 - 1,
    transactionId: 2 ** 53 - 1,
    rootSequence: 2 ** 53 - 1,
  }),
  EXTENDED,
])("the smallest, the largest and the optional values are read back (case %#)", (meta) => {
  const page = encodeMetaPage(meta, 1);
  expect(readPageHeader(page)).toEqual({ pageId: 1, flags: FLAG_META, count: 0, overflow: 0 });
  expect(decodeMetaPage(page.slice(0, 196))).toEqual(meta);
});

test.each([
  [0, 80, EXTENDED],
  [80, 152, metaOf({ freelistChecksum: null })],
  [152, 172, { ...EXTENDED, label: undefined }],
  [172, 188, { ...EXTENDED, usageMap: undefined }],
  [188, 196, { ...EXTENDED, rootChecksum: NO_CHECKSUM }],
])(
  "a flipped bit in bytes %d to %d costs only the fields that are stored there",
  (from, to, expected) => {
    const page = encodeMetaPage(EXTENDED, 0);
    for (let at = from; at < to; at++)
      expect(decodeMetaPage(page.with(at, page[at] ^ 1))).toEqual(expected);
  },
);

test("added fields do not count once another writer has replaced bbolt's fields", () => {
  const page = encodeMetaPage(EXTENDED, 0);
  page.set(bboltMeta({ 64: 5 }).subarray(0, 80));
  for (const bytes of [page, page.slice(0, 80)])
    expect(decodeMetaPage(bytes)).toEqual(metaOf({ freelistChecksum: null, transactionId: 5 }));
});

/** Returns a file of `length` bytes with meta pages at the given offsets. */
function fileWith(metas, length = 9 * PAGE_BYTES) {
  const bytes = new Uint8Array(length);
  for (const [at, fields] of Object.entries(metas))
    bytes.set(encodeMetaPage(metaOf(fields), 0), Number(at));
  return new MemoryFile(bytes);
}

test.each([
  ["the later transaction", { 0: {}, 1024: { transactionId: 2, rootPageId: 8 } }, false],
  ["the first of equal transactions", { 0: { rootPageId: 8 }, 1024: {} }, false],
  [
    "the first if the page sizes differ",
    { 0: { rootPageId: 8 }, 1024: { transactionId: 2, pageBytes: 2048 } },
    false,
  ],
  [
    "the only one at the offset of its page size",
    { 2048: {}, 65536: { pageBytes: 65_536, rootPageId: 8 } },
    true,
  ],
])("the meta page that counts is %s", (_, metas, isInvalid) => {
  const file = fileWith(metas, 9 * 65_536);
  expect([readNewestMeta(file).rootPageId, hasInvalidMeta(file)]).toEqual([8, isInvalid]);
});

test.each([
  ["page 8: the file is truncated: it has 9215 bytes but needs 9216", fileWith({ 0: {} }, 9215)],
  ["the other is not a bbolt meta page (invalid magic number) (at offset 4096)", fileWith({})],
  ["the other was not found at any supported page size", fileWith({ 4096: {} })],
])("a file is rejected with: %s", (message, file) => {
  expect(() => readNewestMeta(file)).toThrow(message);
});

test("only a readable file of at most four pages without meta pages is blank", () => {
  const files = [fileWith({}, 16_384), fileWith({}, 16_385), fileWith({ 4096: {} }, 16_384)];
  expect(files.map((file) => TreeFile.isBlank(file))).toEqual([true, false, false]);
  const failing = (code) =>
    Object.assign(files[0], {
      readAt() {
        throw new DiskError("read", "db", code, "failed");
      },
    });
  expect(TreeFile.isBlank(failing("EIO"))).toBe(false);
  expect(readMetas(failing("EIO"))[0]).toBe("cannot be read from the disk: EIO");
  for (const read of [TreeFile.isBlank, readNewestMeta])
    expect(() => read(failing("EACCES"))).toThrow(DiskError);
});

test("a new file gets its meta pages after the others are durable, and its length last", () => {
  const disk = new FaultDisk();
  const file = disk.open("db", { create: true });
  disk.refuse = mock(() => null);
  createEmpty(file, PAGE_BYTES, 4097);
  expect(disk.refuse.mock.calls.map(([operation]) => operation).join(" ")).toBe(
    "write write sync write write sync preallocate",
  );
  expect(new TreeCheck(TreeFile.open(file, { pageCacheBytes: 0 }).beginRead()).run()).toEqual([]);
});

test.each([512, 3072, 131_072])("no file is created with pages of %d bytes", (pageBytes) => {
  expect(() => createEmpty(new MemoryFile(), pageBytes, 0)).toThrow(
    "a page size is a power of two",
  );
});

test("a meta page is truncated if it begins too late in its buffer, and invalid if both copies are", () => {
  expect(decodeMeta(bboltMeta(), PAGE_BYTES - 79)).toBe("is truncated");
  const page = withWords(encodeMetaPage(EXTENDED, 0), { 20: 3, 84: 4 });
  expect(decodeMetaPage(withWords(page, { 148: crc32(page.subarray(80, 148)) }))).toBe(
    "has unsupported version 4",
  );
});

test.each([
  [{}, 1],
  [{ isSynced: true }, 0],
  [{ readOnly: true }, 0],
])("opening with %j takes %d syncs", (options, count) => {
  const file = builtFile([leaf()]);
  const syncs = spyOn(file, "syncNow");
  TreeFile.open(file, { pageCacheBytes: 0, ...options });
  expect(syncs).toHaveBeenCalledTimes(count);
});

test("a new file has the requested length and a valid freelist, which its commits keep", () => {
  const file = new MemoryFile();
  const tree = TreeFile.open(file, { pageCacheBytes: 0, initialBytes: 50_000 });
  expect([file.sizeBytes(), new TreeCheck(tree.beginRead()).run()]).toEqual([50_000, []]);
  tree.beginWrite().commitNow();
  expect(readNewestMeta(file).freelistPageId).toBe(4);
});
