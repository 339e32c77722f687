// Each page of these trees is valid by itself, but the pages do not fit together. The root is page 3.
import { describe, expect, mock, test } from "bun:test";
import { budget } from "../base/budget.ts";
import { utf8, utf8Text } from "../base/bytes.ts";
import { DiskError } from "../io/index.ts";
import { TreeCheck } from "./check.ts";
import { TreeCompact } from "./compact.ts";
import { NO_FREELIST } from "./meta.ts";
import { TailMove } from "./move-tail.ts";
import { NO_CHECKSUM } from "./page.ts";
import { PagedFile } from "./paged-file.ts";
import { TreeScrub } from "./scrub.ts";
import {
  branch,
  bucketEntry,
  builtFile,
  builtTree,
  leaf,
  PAGE_BYTES,
} from "./testing/built-pages.ts";
import { DAMAGE_ADVICE } from "./tree-damage.ts";
import { TreeFile } from "./tree-file.ts";
import { walkTree } from "./tree-walk.ts";

const reader = (tree) => tree.beginRead().root();
const writer = (tree) => tree.beginWrite().root();
const committing = (change) => (tree, key) => {
  const write = tree.beginWrite();
  change(write.root(), key);
  write.commitNow();
};

function walk(cursor, first, next) {
  for (let more = cursor[first](); more; more = cursor[next]());
}

const OPERATIONS = {
  get: (tree, key) => reader(tree).get(key),
  seek: (tree, key) => reader(tree).cursor().seek(key),
  scan: (tree) => walk(reader(tree).scan(), "first", "next"),
  reverse: (tree) => walk(reader(tree).cursor(), "last", "previous"),
  open: (tree, key) => reader(tree).bucket(key),
  openToWrite: (tree, key) => writer(tree).bucket(key),
  put: committing((root, key) => root.put(key, key)),
  delete: committing((root, key) => root.delete(key)),
  sweep: committing((root, key) => root.sweep(key, 9, () => "remove")),
  record: (tree, key) => writer(tree).recordChecksum(key, 99, 1),
  move: (tree) => new TailMove(99).step(tree.beginWrite()),
  scrub: (tree) => {
    const write = tree.beginWrite();
    new TreeScrub(tree.beginAudit()).step(tree.beginRead(), () => write);
  },
  walk: (tree) => {
    const { file, meta } = tree.beginRead();
    return [...walkTree(file, meta)];
  },
  copy: (tree) => tree.snapshotReader(tree.beginRead()).read(new Uint8Array(tree.sizeBytes())),
  compact: (tree) => new TreeCompact(tree.beginRead(), builtTree([leaf()])).step(99),
};

const TWO_LEAVES = branch({ b: 4, m: 5 });
const OVERLAPPING = [TWO_LEAVES, leaf("b", "m"), leaf("m", "z")];
const TOO_LOW = [TWO_LEAVES, leaf("b"), leaf("l", "m")];
const UNEVEN = [TWO_LEAVES, branch({ b: 6 }), leaf("m", "z"), leaf("b")];
const SELF_CONTAINING = [leaf(bucketEntry("b", 4)), leaf(bucketEntry("b", 4))];
const HIDDEN_BUCKET = [
  leaf(bucketEntry("b", 4)),
  branch({ b: 5, m: 6 }),
  leaf(bucketEntry("n", leaf())),
  leaf("z"),
];

describe.each([
  [
    "page 3: is part of a loop (offset 3072)",
    [branch({ b: 3 })],
    "b",
    "get seek scan reverse put delete sweep record move walk",
  ],
  [
    "page 5: is an empty leaf below a branch",
    [TWO_LEAVES, leaf("b"), leaf()],
    "m",
    "seek scan reverse put sweep walk copy",
  ],
  ["page 5: has keys that overlap its neighbour's range", OVERLAPPING, "b", "scan compact"],
  ["page 4: has keys that overlap its neighbour's range", OVERLAPPING, "b", "reverse"],
  ["page 4: has keys outside of its parent's bounds", OVERLAPPING, "b", "put delete sweep"],
  ["page 4: its last key overlaps the next page's range", OVERLAPPING, "b", "walk copy"],
  ["page 5: has keys outside of its parent's bounds", TOO_LOW, "m", "put delete sweep"],
  [
    "page 5: its first key is below the range that its parent page gives it",
    TOO_LOW,
    "m",
    "walk copy",
  ],
  [
    "page 6: its last key overlaps the next page's range",
    [TWO_LEAVES, branch({ b: 6 }), branch({ m: 7 }), leaf("b", "m"), leaf("n")],
    "b",
    "walk copy",
  ],
  ["page 5: is a leaf at a different depth than other leaves", UNEVEN, "m", "move"],
  ["page 5: has a neighbour on another level of the tree", UNEVEN, "m", "delete"],
  [
    "page 3: holds a bucket with an invalid sequence number",
    [leaf(bucketEntry("b", leaf(), 2 ** 53))],
    "b",
    "open openToWrite walk copy",
  ],
  [
    "page 3: holds an inline bucket with a bucket in it",
    [leaf(bucketEntry("b", leaf(bucketEntry("c", leaf()))))],
    "b",
    "walk copy",
  ],
  ["page 4: is the root of two buckets", SELF_CONTAINING, "b", "compact"],
  ["page 4: used more than once", SELF_CONTAINING, "b", "copy"],
  ["page 4: is part of a loop", SELF_CONTAINING, "b", "walk"],
  ["page 3: refers to a bucket that cannot be found by its name", HIDDEN_BUCKET, "b", "compact"],
  ["page 3: keys 0 and 1 are out of order", [leaf("m", "b")], "b", "get put walk copy"],
  [
    "page 6: has keys that overlap its neighbour's range",
    [TWO_LEAVES, branch({ b: 6 }), branch({ m: 7 }), leaf("b", "c", "m"), leaf("m")],
    "b",
    "delete",
  ],
  [
    "page 6: has keys that belong to another leaf",
    [TWO_LEAVES, branch({ b: 6 }), branch({ m: 7 }), leaf("n"), leaf("m")],
    "b",
    "sweep",
  ],
  ["page 4: neither in use nor free", [leaf("b"), leaf("m")], "b", "scrub copy"],
])("%s", (message, nodes, key, operations) => {
  test.each(operations.split(" "))("is reported by %s", (operation) => {
    const tree = builtTree(nodes);
    const onDamage = mock();
    tree.watchDamage(onDamage);
    budget.renew();
    expect(() => OPERATIONS[operation](tree, utf8(key))).toThrow(`memory.db: ${message}`);
    expect(onDamage.mock.lastCall).toMatchObject([
      { name: "TreeDamage", path: "memory.db", advice: DAMAGE_ADVICE },
    ]);
  });
});

function checked(...parts) {
  const check = new TreeCheck(
    TreeFile.open(builtFile(...parts), { pageCacheBytes: 0, readOnly: true }).beginRead(),
  );
  check.run();
  return check;
}

test.each([
  [["page 2: both in use and free (offset 2048)"], [leaf()], [2]],
  [
    ["page 3: both in use and free (offset 3072)", "page 4: neither in use nor free"],
    [leaf(), leaf()],
    [3],
  ],
  [["page 4: both in use and free (offset 4096)"], [leaf(["a", new Uint8Array(1500)])], [4]],
  [["page 4: used more than once (offset 4096)"], SELF_CONTAINING, []],
  [["page 2: the freelist lists page 9, which is outside the file"], [leaf()], [9]],
])("the check finds %j", (problems, nodes, free) => {
  expect(checked(nodes, free).problems).toEqual(problems);
});

test("the check lists at most 100 problems", () => {
  const { problems, damage } = checked(Array(104).fill(leaf()));
  expect([damage.pageId, ...problems.slice(99)]).toEqual([
    4,
    "page 103: neither in use nor free",
    "and more problems",
  ]);
});

test("the check rejects a page that only a later state has", () => {
  const { file, meta } = builtTree([TWO_LEAVES, leaf("b"), leaf("m")]).beginRead();
  expect(new TreeCheck({ file, meta: { ...meta, pageCount: 5 } }).run()).toEqual([
    "page 5: beyond the high-water mark 5 (offset 5120)",
  ]);
});

test("a check that an error has interrupted never counts as finished", () => {
  const tree = builtTree([leaf()]);
  const check = new TreeCheck(tree.beginRead());
  tree.abandon(new Error("abandoned"), () => {});
  for (let i = 0; i < 2; i++) expect(() => check.step()).toThrow("abandoned");
});

test("the check passes on the entries of one top-level bucket, up to the first corruption", () => {
  const root = leaf(bucketEntry("a", 4), bucketEntry("b", 5));
  const tree = builtTree([
    root,
    leaf("other"),
    branch({ b: 6, m: 7, x: 8 }),
    leaf("b", bucketEntry("c", 9)),
    leaf(),
    leaf("x"),
    leaf("nested"),
  ]);
  const [check, keys] = [new TreeCheck(tree.beginRead()), []];
  check.observe({ name: utf8("b"), visit: (key) => keys.push(utf8Text(key)) });
  expect([check.run().length, keys, check.verifiedPages, check.hasAllChecksums]).toEqual([
    1,
    ["b", "c"],
    6,
    false,
  ]);
});

test("a file without a freelist is not opened for writing if a page is used twice", () => {
  expect(() => builtTree(SELF_CONTAINING, [], { freelistPageId: NO_FREELIST })).toThrow(
    "page 4: is used twice",
  );
});

test.each([
  [1, "is referenced but lies outside the file"],
  [5, "is referenced but lies outside the file"],
  [4, "lies beyond the end of the file"],
  [2, "is neither branch nor leaf"],
])("page %d of a truncated file %s", (pageId, reason) => {
  const file = new PagedFile(builtFile([leaf()]), PAGE_BYTES, 5, 0);
  expect(() => file.page(pageId, NO_CHECKSUM)).toThrow(`page ${pageId}: ${reason}`);
});

test.each(["get", "seek", "put", "delete", "sweep", "record", "move"])(
  "%s takes a path of more than 48 branches for a loop",
  (operation) => {
    const run = (depth) => () =>
      OPERATIONS[operation](
        builtTree([...Array.from({ length: depth }, (_, i) => branch({ b: 4 + i })), leaf("b")]),
        utf8("b"),
      );
    expect(run(47)).not.toThrow();
    expect(run(49)).toThrow("is part of a loop");
  },
);

test("an error of the disk during the walk is no finding of the check", () => {
  const { file, meta } = builtTree([leaf()]).beginRead();
  file.readPage = () => {
    throw new DiskError("read", "db", "EBADF", "closed");
  };
  expect(() => new TreeCheck({ file, meta }).run()).toThrow(DiskError);
});
