// Tests how entries are distributed over pages of 1024 bytes, of which the header and the checksum take 23.
import { describe, expect, mock, test } from "bun:test";
import { budget } from "../base/budget.ts";
import { EMPTY_BYTES, utf8, utf8Text } from "../base/bytes.ts";
import { withBudget } from "../io/testing/with-budget.ts";
import { TreeCheck } from "./check.ts";
import { TailMove } from "./move-tail.ts";
import { TreeScrub } from "./scrub.ts";
import { branch, bucketEntry, builtTree, leaf } from "./testing/built-pages.ts";
import { walkTree } from "./tree-walk.ts";

const keyOf = (n) => `k${100 + n}`;
/** Returns an entry that takes `bytes` of a leaf. */
const sized = (n, bytes) => [keyOf(n), new Uint8Array(bytes - 20)];

/** Commits a change, and returns the numbers of entries of all pages: branches in parentheses, before their children. */
function layoutAfter(tree, fillPercent, change) {
  const write = tree.beginWrite();
  write.root().fillPercent = fillPercent;
  budget.renew();
  change(write.root());
  write.commitNow();
  const read = tree.beginRead();
  expect(new TreeCheck(read).run()).toEqual([]);
  return Array.from(walkTree(read.file, read.meta), ({ page }) =>
    page.isLeaf ? page.count : `(${page.count})`,
  ).join(" ");
}

test.each([
  [7, 143, 0.5, "7"],
  [7, 144, 0.5, "(2) 3 4"],
  [9, 163, 0.5, "(2) 3 6"],
  [9, 164, 0.5, "(3) 2 2 5"],
  [10, 143, 0.9, "(2) 6 4"],
  [10, 143, 5, "(2) 7 3"],
  [41, 25, 0, "(2) 3 38"],
  // Large entries share a run of pages only in a bucket with ascending keys.
  [4, 600, 0.5, "(4) 1 1 1 1"],
  [7, 650, 0.9, "(3) 3 3 1"],
  [6, 390, 0.9, "(2) 5 1"],
  [6, 260, 0.9, "(2) 3 3"],
  [2, 700, 0.9, "(2) 1 1"],
  [2, 13_400, 0.9, "(2) 1 1"],
])(
  "%d entries of %d bytes with a fill of %d are written as %s",
  (count, bytes, fillPercent, expected) => {
    const fill = (root) => {
      for (let n = 0; n < count; n++) root.put(utf8(keyOf(n)), sized(n, bytes)[1]);
    };
    expect(layoutAfter(builtTree([leaf()]), fillPercent, fill)).toBe(expected);
  },
);

test.each([
  [3, "(3) 1 1 1"],
  [4, "(2) (2) 1 1 (2) 1 1"],
  [5, "(2) (2) 1 1 (3) 1 1 1"],
])("each branch above %d long keys has at least two children", (count, expected) => {
  const fill = (root) => {
    for (let n = 0; n < count; n++) root.put(new Uint8Array(900).fill(n), EMPTY_BYTES);
  };
  expect(layoutAfter(builtTree([leaf()]), 0.5, fill)).toBe(expected);
});

/** Returns a tree with two branches. Each has three leaves, with the entries 0 to 3, 10 to 13, and so on. */
function threeLevels() {
  const leaves = [0, 10, 20, 30, 40, 50].map((first) =>
    leaf(...[0, 1, 2, 3].map((n) => sized(first + n, 120))),
  );
  return builtTree([
    branch({ k100: 4, k130: 5 }),
    branch({ k100: 6, k110: 7, k120: 8 }),
    branch({ k130: 9, k140: 10, k150: 11 }),
    ...leaves,
  ]);
}

const ALL = Array.from({ length: 60 }, (_, n) => n);

describe.each([
  [
    "deletions",
    (root, removed) => {
      for (const n of removed) root.delete(utf8(keyOf(n)));
    },
  ],
  [
    "a sweep",
    (root, removed) =>
      root.sweep(EMPTY_BYTES, 99, (page, at) =>
        removed.map(keyOf).includes(utf8Text(page.key(at))) ? "remove" : "keep",
      ),
  ],
])("after %s", (_, remove) => {
  test.each([
    ["a quarter of a page stays", [10, 11], 0.5, "(2) (3) 4 2 4 (3) 4 4 4"],
    ["less joins the left neighbour", [20, 21, 22], 0.5, "(5) 4 5 4 4 4"],
    ["a first leaf joins the right one", [30, 31, 32], 0.5, "(5) 4 4 4 5 4"],
    ["an empty leaf is dropped", [10, 11, 12, 13], 0.5, "(5) 4 4 4 4 4"],
    ["an empty branch is dropped", ALL.slice(0, 30), 0.5, "(3) 4 4 4"],
    ["an only leaf finds a neighbour in the next branch", ALL.slice(1, 30), 0.5, "(3) 5 4 4"],
    ["the last leaf becomes the root", ALL.slice(1), 0.5, "1"],
    ["an empty tree has an empty leaf", ALL, 0.5, "0"],
    ["thinned neighbours stay apart", [0, 10], 0.5, "(2) (3) 3 3 4 (3) 4 4 4"],
    ["they are joined if keys ascend", [0, 10, 50], 0.9, "(5) 6 4 4 4 3"],
  ])("%s", (_, removed, fillPercent, expected) => {
    expect(layoutAfter(threeLevels(), fillPercent, (root) => remove(root, removed))).toBe(expected);
  });

  test.each([
    [[], 0],
    [[10], 2],
    [[10, 11, 12], 3],
    [[0, 1, 2], 3],
  ])("of %j, %d pages below the root are changed before the commit", (removed, count) => {
    const write = threeLevels().beginWrite();
    withBudget(400, () => remove(write.root(), removed));
    expect(write.changedPages).toBe(count);
  });
});

test("leaves that were only overwritten are not joined", () => {
  const change = (root) => {
    for (const n of [0, 1, 2, 3, 20]) root.put(utf8(keyOf(n)), EMPTY_BYTES);
    root.delete(utf8(keyOf(10)));
  };
  expect(layoutAfter(threeLevels(), 0.9, change)).toBe("(2) (3) 4 3 4 (3) 4 4 4");
});

test.each([
  ["k100", 4, 400, 4, "k110"],
  ["k111", 4, 400, 7, "k130"],
  ["k114", 1, 400, 0, "k120"],
  ["k110", 99, 0, 4, "k120"],
  ["k140", 99, 400, 8, null],
])(
  "a sweep from %s with %d entries and %d units sees %d entries and continues at %p",
  (from, entriesMax, units, seen, next) => {
    const judge = mock(() => "keep");
    const root = threeLevels().beginWrite().root();
    const key = withBudget(units, () => root.sweep(utf8(from), entriesMax, judge));
    expect([judge.mock.calls.length, key && utf8Text(key)]).toEqual([seen, next]);
  },
);

test("a sweep drops a whole leaf without changing it, stops when told to, and keeps buckets", () => {
  const write = threeLevels().beginWrite();
  let seen = 0;
  budget.renew();
  expect(write.root().sweep(utf8("k110"), 99, () => (++seen > 4 ? "stop" : "remove"))).toBeNull();
  expect([seen, write.changedPages, write.dropped]).toEqual([5, 1, [7]]);
  expect(
    layoutAfter(builtTree([leaf("a", bucketEntry("b", leaf()), "c")]), 0.5, (root) =>
      root.sweep(EMPTY_BYTES, 9, () => "remove"),
    ),
  ).toBe("1");
});

describe.each([0, 1000])("with steps of %d units", (units) => {
  // Bucket "b" has the root 9, the branches 10 and 4, and the leaves 5 to 8. Bucket "d" has only the leaf 11.
  const NODES = [
    leaf("a", bucketEntry("b", 9), bucketEntry("c", leaf("x")), bucketEntry("d", 11), "e"),
    branch({ m: 7, x: 8 }),
    leaf("a"),
    leaf("f"),
    leaf("m"),
    leaf("x"),
    branch({ a: 10, m: 4 }),
    branch({ a: 5, f: 6 }),
    leaf(sized(0, 500)),
  ];

  test.each([
    [12, []],
    [11, [3, 11]],
    [10, [3, 5, 9, 10, 11]],
    [8, [3, 4, 5, 8, 9, 10, 11]],
    [6, [3, 4, 5, 6, 7, 8, 9, 10, 11]],
  ])("moving the pages from %d on rewrites only %j", (first, expected) => {
    const write = builtTree(NODES).beginWrite();
    const move = new TailMove(first);
    let steps = 1;
    while (!withBudget(units, () => move.step(write))) steps++;
    write.plan();
    expect([write.dropped.toSorted((a, b) => a - b), steps]).toEqual([
      [2, ...expected],
      units === 0 ? 7 : 1,
    ]);
  });

  test("a scrub visits each page once, and adds the missing checksums", () => {
    const tree = builtTree(NODES);
    const passes = [0, 1].map(() => {
      const [pass, read, write] = [
        new TreeScrub(tree.beginAudit()),
        tree.beginRead(),
        tree.beginWrite(),
      ];
      const step = () => withBudget(units, () => pass.step(read, () => write));
      let steps = 1;
      while (!step()) steps++;
      expect([step(), steps]).toEqual([true, units === 0 ? 7 : 1]);
      write.commitNow();
      return [pass.rewrittenPages, pass.verifiedPages, write.changedPages];
    });
    // Below the roots, only the two branches are written again.
    expect(passes).toEqual([
      [9, 0, 2],
      [0, 9, 0],
    ]);
  });
});

test.each([
  ["", "3 4 6 7 5 8 9"],
  ["a", "4 6 7 5 8 9"],
  ["b", "4 6 7 5 8 9"],
  ["b x", "6 7 5 8 9"],
  ["c", "7 5 8 9"],
  ["d x", "7 5 8 9"],
  ["m", "5 8 9"],
  ["m a", "9"],
  ["m y", "9"],
  ["n", ""],
  ["a x", "4 6 7 5 8 9"],
  ["l y", "5 8 9"],
])("a walk from the position %p visits the pages %p", (position, expected) => {
  const { file, meta } = builtTree([
    branch({ b: 4, m: 5 }),
    leaf(bucketEntry("b", 6), bucketEntry("d", 7)),
    leaf(bucketEntry("m", 8)),
    leaf("x"),
    leaf("x"),
    branch({ x: 9 }),
    leaf("x"),
  ]).beginRead();
  const from = position
    .split(" ")
    .filter(Boolean)
    .map((key) => utf8(key));
  expect(Array.from(walkTree(file, meta, { from }), ({ page }) => page.pageId).join(" ")).toBe(
    expected,
  );
});

test("a move continues with the next bucket, and passes an empty root", () => {
  const write = builtTree([
    leaf(bucketEntry("a", leaf()), bucketEntry("b", 4), bucketEntry("c", 5)),
    leaf(sized(0, 500)),
    leaf(),
  ]).beginWrite();
  const move = new TailMove(4);
  withBudget(0, () => move.step(write));
  expect(withBudget(400, () => move.step(write))).toBe(true);
  write.plan();
  expect(write.dropped).toEqual([4, 3, 2]);
});

test("a tree can be used after a sweep has removed all of its leaves", () => {
  const change = (root) => {
    root.sweep(EMPTY_BYTES, 99, () => "remove");
    root.put(utf8("k"), EMPTY_BYTES);
  };
  expect(layoutAfter(threeLevels(), 0.5, change)).toBe("1");
});

test.each([
  [[503, 504], "(2) 1 1"],
  [[300, 1008], "(2) 1 1"],
  [[100, 900], "2"],
])("thinned leaves of %j bytes end up as %s", (sizes, expected) => {
  const tree = builtTree([
    branch({ k100: 4, k110: 5 }),
    ...sizes.map((bytes, i) => leaf(sized(10 * i, bytes), sized(10 * i + 1, 20))),
  ]);
  const remove = (root) => {
    for (const n of [1, 11]) root.delete(utf8(keyOf(n)));
  };
  expect(layoutAfter(tree, 0.9, remove)).toBe(expected);
});

test("a branch with one child is merged, however long its key is", () => {
  const [a, f, m, x] = [..."afmx"].map((letter) => letter.repeat(300));
  const tree = builtTree([
    branch({ [a]: 4, [m]: 5 }),
    branch({ [a]: 6, [f]: 7 }),
    branch({ [m]: 8, [x]: 9 }),
    ...[a, f, m, x].map((key) => leaf(key)),
  ]);
  expect(layoutAfter(tree, 0.5, (root) => root.delete(utf8(f)))).toBe("(3) 1 1 1");
});

test.each([
  [1001, 1],
  [1002, 2],
])("an entry of %d bytes takes %d pages", (bytes, pageCount) => {
  const write = builtTree([leaf()]).beginWrite();
  write.root().put(utf8(keyOf(0)), sized(0, bytes)[1]);
  write.plan();
  expect(write.allocated[0].pageCount).toBe(pageCount);
});

test.each([
  ["a", 8],
  ["k110", 7],
  ["k111", 7],
  ["k129", 6],
])(
  "a search for pages that resumes at %p begins with the leaf of that key, and changes %d pages",
  (from, count) => {
    const write = threeLevels().beginWrite();
    withBudget(400, () => write.tree.moveFrom(6, utf8(from)));
    expect(write.changedPages).toBe(count);
  },
);

test("a scrub pauses in several buckets, and continues if its bucket has become empty", () => {
  const tree = builtTree([
    leaf(bucketEntry("a", 4), bucketEntry("b", 7)),
    branch({ a: 5, b: 6 }),
    leaf("a"),
    leaf("b"),
    branch({ m: 8, x: 9 }),
    leaf("m"),
    leaf("x"),
  ]);
  // The missing checksums are not added, so that only the test changes the tree.
  const elsewhere = builtTree([leaf()]).beginWrite();
  const pagesVisited = (afterFirstStep) => {
    const pass = new TreeScrub(tree.beginAudit());
    const step = () => withBudget(0, () => pass.step(tree.beginRead(), () => elsewhere));
    step();
    afterFirstStep();
    while (!step());
    return pass.rewrittenPages + pass.verifiedPages;
  };
  const empty = () =>
    layoutAfter(tree, 0.5, (root) => root.bucket(utf8("a")).sweep(EMPTY_BYTES, 9, () => "remove"));
  expect([() => {}, empty].map(pagesVisited)).toEqual([7, 6]);
});

test("a run that is nine tenths full is not extended, although a longer one would be fuller", () => {
  const fill = (root) => {
    for (const [n, bytes] of [930, 1090].entries()) root.put(utf8(keyOf(n)), sized(n, bytes)[1]);
  };
  expect(layoutAfter(builtTree([leaf()]), 0.9, fill)).toBe("(2) 1 1");
});

test("a cursor that stands in a deep tree starts over at either end, and passes emptied leaves", () => {
  const root = threeLevels().beginWrite().root();
  const removed = ALL.filter((n) => n < 10 || (n >= 20 && n < 40) || n >= 50);
  for (const n of removed) root.delete(utf8(keyOf(n)));
  const cursor = root.cursor();
  const walk = (first, next) => {
    const keys = [];
    cursor.seek(utf8(keyOf(40)));
    for (let more = cursor[first](); more; more = cursor[next]()) keys.push(utf8Text(cursor.key()));
    return keys;
  };
  const expected = [10, 11, 12, 13, 40, 41, 42, 43].map(keyOf);
  expect([walk("first", "next"), walk("last", "previous").reverse()]).toEqual([expected, expected]);
});

test("in a tree of two levels too, the neighbour of a thinned leaf is read before the commit", () => {
  const write = builtTree([
    branch({ a: 4, f: 5, m: 6 }),
    leaf("a"),
    leaf("f"),
    leaf("m", "n"),
  ]).beginWrite();
  write.root().delete(utf8("n"));
  expect(write.root().rootUnit().children.map(Boolean)).toEqual([false, true, true]);
});

test("the position of a walk applies only to the bucket that it names", () => {
  const { file, meta } = builtTree([
    leaf(bucketEntry("b", 4)),
    branch({ a: 5, x: 6 }),
    leaf("a"),
    leaf("x"),
  ]).beginRead();
  const pagesFrom = (bucket) =>
    Array.from(
      walkTree(file, meta, { from: [utf8(bucket), utf8("x")] }),
      ({ page }) => page.pageId,
    );
  expect(["a", "b"].map(pagesFrom)).toEqual([[4, 5, 6], [6]]);
});

test("a leaf is merged again if it is still too small after a merge", () => {
  const tree = builtTree([branch({ a: 4, f: 5, m: 6 }), leaf("a"), leaf("f"), leaf("m", "n")]);
  expect(layoutAfter(tree, 0.5, (root) => root.delete(utf8("n")))).toBe("3");
});
