import { expect, spyOn, test } from "bun:test";
import { DiskError } from "../io/index.ts";
import { findLostCommit } from "./lost-commit.ts";
import { encodeMetaPage, NO_FREELIST } from "./meta.ts";
import { readMetas, readNewestMeta } from "./open-file.ts";
import { PagedFile } from "./paged-file.ts";
import { builtFile, leaf, PAGE_BYTES } from "./testing/built-pages.ts";
import { MemoryFile } from "./testing/memory-file.ts";
import { TreeFile } from "./tree-file.ts";

const LABEL = new Uint8Array(16).fill(1);

/** Returns a file whose last commit has lost its root page. `before` and `last` change the two meta pages. */
function withLostRoot({ commits = 2, before = {}, last = {} } = {}) {
  const file = new MemoryFile();
  const tree = TreeFile.open(file, { pageCacheBytes: 0, pageBytes: PAGE_BYTES });
  tree.setLabel(LABEL);
  // The reader keeps pages from being reused, so that each root is the first page behind the previous state.
  tree.beginRead();
  for (let i = 1; i <= commits; i++) {
    const write = tree.beginWrite();
    write.root().put(LABEL, Uint8Array.of(i));
    write.commitNow();
  }
  const { rootPageId, transactionId } = readNewestMeta(file);
  file.writeManyAt([new Uint8Array(PAGE_BYTES)], rootPageId * PAGE_BYTES);
  for (const [slot, meta] of readMetas(file).entries()) {
    const fields = meta.transactionId === transactionId ? last : before;
    file.writeAt(
      fields === null ? new Uint8Array(PAGE_BYTES) : encodeMetaPage({ ...meta, ...fields }, slot),
      0,
      PAGE_BYTES,
      slot * PAGE_BYTES,
    );
  }
  return file;
}

test.each([
  [2, [2, 1]],
  [3, [2, 3]],
])("discarding commit %d durably leaves the transactions %j", (commits, ids) => {
  const file = withLostRoot({ commits });
  const syncs = spyOn(file, "syncNow");
  const lost = findLostCommit(file);
  expect(lost.previous.get(LABEL)).toEqual(Uint8Array.of(commits - 1));
  lost.discard();
  expect([
    readMetas(file).map(({ transactionId }) => transactionId),
    syncs.mock.calls.length,
  ]).toEqual([ids, 1]);
});

test.each([
  ["the previous meta page is invalid", { before: null }],
  ["the last meta page is invalid", { last: null }],
  ["a tool wrote the previous state", { before: { label: undefined } }],
  ["a tool wrote the last state", { last: { label: undefined } }],
  ["the file had another owner", { before: { label: new Uint8Array(16) } }],
  ["the page sizes differ", { last: { pageBytes: 2048 } }],
  ["the previous freelist is missing", { before: { freelistPageId: NO_FREELIST } }],
  ["the previous freelist is corrupt", { before: { freelistChecksum: 1 } }],
])("no commit is discarded if %s", (_, changes) => {
  expect(findLostCommit(withLostRoot(changes))).toBeNull();
});

test("the file must still be as long as the previous state, and readable", () => {
  const file = withLostRoot();
  const isLostAt = (bytes) => file.truncate(bytes) ?? findLostCommit(file) !== null;
  expect([6 * PAGE_BYTES, 6 * PAGE_BYTES - 1].map(isLostAt)).toEqual([true, false]);
  const other = withLostRoot();
  using _reads = spyOn(PagedFile.prototype, "readPage").mockImplementationOnce(() => {
    throw new DiskError("read", "db", "EBADF", "closed");
  });
  expect(() => findLostCommit(other)).toThrow(DiskError);
});

test("pages that the last commit did not write are not read", () => {
  const file = builtFile([leaf()], [], { label: LABEL });
  using reads = spyOn(PagedFile.prototype, "readPage");
  expect([findLostCommit(file), reads.mock.calls]).toEqual([null, []]);
});
