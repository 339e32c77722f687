// Tests that every loop over the file charges the work budget, and pauses when that is spent.
import { expect, test } from "bun:test";
import { budget } from "../base/budget.ts";
import { EMPTY_BYTES, utf8 } from "../base/bytes.ts";
import { withBudget } from "../io/testing/with-budget.ts";
import { TreeCheck } from "./check.ts";
import { Freelist } from "./freelist.ts";
import { NO_FREELIST } from "./meta.ts";
import { NO_CHECKSUM } from "./page.ts";
import {
  branch,
  bucketEntry,
  builtFile,
  builtTree,
  leaf,
  PAGE_BYTES,
} from "./testing/built-pages.ts";
import { TreeFile } from "./tree-file.ts";

function unitsOf(work) {
  const before = budget.total;
  withBudget(1e9, work);
  return budget.total - before;
}

const NODES = [
  leaf(bucketEntry("b", 4)),
  branch({ a: 5, m: 6 }),
  leaf("a", "b"),
  leaf(["m", new Uint8Array(1500)]),
];
const NAME = utf8("b");

/** Returns the bucket in a write transaction, with all of its pages in the cache. */
function cachedBucket(tree) {
  const bucket = tree.beginWrite().root().bucket(NAME);
  for (const key of "am") bucket.get(utf8(key));
  return bucket;
}

test.each([
  [
    "a sweep over two leaves with three entries",
    3.5,
    (bucket) => bucket.sweep(EMPTY_BYTES, 9, () => "keep"),
  ],
  ["a change of two pages", 20, (bucket) => bucket.put(utf8("m"), NAME)],
  ["a search for pages to move", 0.2, (bucket) => bucket.moveFrom(99, null)],
  ["a read of a page", 2, (_, file) => file.readPage(5, NO_CHECKSUM)],
  ["a raw read", 3, (_, file) => file.readOrZeros(2048, 0)],
])("%s costs %d units", (_, units, work) => {
  const tree = builtTree(NODES);
  const bucket = cachedBucket(tree);
  expect(unitsOf(() => work(bucket, tree.beginRead().file))).toBeCloseTo(units);
});

test("observed entries, released pages and copied bytes are charged too", () => {
  const tree = builtTree(NODES);
  const [plain, observed] = [0, 1].map(() => new TreeCheck(tree.beginRead()));
  observed.observe({ name: NAME, visit() {} });
  expect(unitsOf(() => observed.run()) - unitsOf(() => plain.run())).toBeCloseTo(0.6);
  const freelist = new Freelist();
  freelist.settle(1, [4, 5]);
  expect(unitsOf(() => freelist.release(1, () => {}))).toBeCloseTo(0.1);
  const stream = tree.snapshotReader(tree.beginRead());
  const copy = () => stream.readAt(0, new Uint8Array(2048));
  copy();
  expect(unitsOf(copy)).toBeCloseTo(3);
});

/** Returns a file that claims 1004 pages, of which only the root is in use. */
function mostlyUnused(fields) {
  const file = builtFile([leaf()], [], { pageCount: 1004, ...fields });
  file.preallocate(1004 * PAGE_BYTES);
  return file;
}

function pausesOf(units, step) {
  let pauses = 0;
  while (!withBudget(units, step)) pauses++;
  return pauses;
}

test.each([
  [400, 0, 0],
  [20, 5, 2],
  [0, 2004, 1003],
])(
  "with %d units, rebuilding the freelist pauses %d times, and the search for lost pages %d times",
  (units, ...expected) => {
    const opening = TreeFile.openSteps(mostlyUnused({ freelistPageId: NO_FREELIST }), {
      pageCacheBytes: 0,
    });
    const check = new TreeCheck(TreeFile.open(mostlyUnused(), { pageCacheBytes: 0 }).beginRead());
    expect([
      pausesOf(units, () => opening.next().done),
      pausesOf(units, () => check.step()),
    ]).toEqual(expected);
  },
);
