import { expect, test } from "bun:test";
import { KeyTree } from "./key-tree.ts";
import { checkNodes } from "./tree-check.ts";
import { fillNodes } from "./tree-fill.ts";
import { LIVE_BIT, TreeNodes } from "./tree-nodes.ts";

// Each key is its own ID, which makes trees of three levels cheap. Every third key is deleted.
const entries = { keyReference: (id) => id, isTombstone: (id) => id % 3 === 0 };
const keys = { copy: (id) => id, compareFrom: (id, key) => id - key, matched: 0 };
const upTo = (length) => Array.from({ length }, (_, i) => i + 1);

const COUNT = 6007;
const ORDERS = {
  ascending: upTo(COUNT),
  descending: upTo(COUNT).reverse(),
  scattered: upTo(COUNT).map((id) => 1 + ((id * 2311) % COUNT)),
};

function leafSizes(tree) {
  const sizes = [];
  tree.seek(0);
  for (let { leaf } = tree; leaf !== 0; leaf = tree.nextLeaf(leaf)) sizes.push(tree.size(leaf));
  return sizes;
}

function check(tree) {
  tree.check();
  expect(Math.min(...leafSizes(tree).slice(0, -1))).toBeGreaterThanOrEqual(31);
  for (let rank = 0; rank < tree.live(); rank += 397)
    expect(tree.liveBefore(tree.idAtRank(rank))).toBe(rank);
}

test.each([
  ["ascending", "descending", 49],
  ["descending", "ascending", 96],
  ["scattered", "scattered", 70],
  ["ascending", "ascending", 49],
])(
  "a tree that is filled %s and emptied %s stays balanced, with at most %i leaves",
  (filling, emptying, leavesMax) => {
    const tree = new KeyTree(entries, keys);
    for (const id of ORDERS[filling]) {
      tree.insert(id, id);
      tree.setLive(id, !entries.isTombstone(id));
      if (id % 1500 === 1) check(tree);
    }
    expect(leafSizes(tree).length).toBeLessThanOrEqual(leavesMax);
    expect(() => tree.insert(1, 1)).toThrow("in the tree already");
    expect(() => tree.fill(1, [])).toThrow("only an empty tree");
    for (const id of ORDERS[emptying]) {
      tree.remove(id);
      if (tree.count() % 450 === 0) check(tree);
    }
    expect([leafSizes(tree), tree.allocatedBytes()]).toEqual([[0], 65_536]);
    for (const method of ["remove", "setLive"])
      expect(() => tree[method](1, true)).toThrow("not in the tree");
  },
);

test.each([0, 110, 111, 3960, 3961, 5000, 7921])(
  "a tree is built from %i sorted keys, with room in each leaf",
  (count) => {
    const tree = new KeyTree(entries, keys);
    tree.fill(count, upTo(count).filter(entries.isTombstone));
    check(tree);
    expect(leafSizes(tree)).toHaveLength(Math.ceil(count / 110) || 1);
  },
);

test.each([
  ["root with a single child", 3, 0, 1],
  ["smallest entry of a child", 3, 7, 1],
  ["living total of a child", 3, 5, 1],
  ["living total of a leaf", 1, 1, 1],
  ["leaf chain", 1, 2, 0],
  ["last leaf has a successor", 2, 2, 1],
  ["out of order", 1, 4, 1 + LIVE_BIT],
  ["living mark", 1, 4, 2],
])("the check of a tree notices: %s", (message, node, word, value) => {
  const nodes = new TreeNodes();
  const { root, height } = fillNodes(nodes, 120, upTo(120).filter(entries.isTombstone));
  nodes.words(node)[nodes.offset(node) + word] = value;
  expect(() => checkNodes(nodes, entries, keys, root, height)).toThrow(message);
});

test.each([
  [0.5, [63, 63, 1]],
  [62.5, [63, 63, 1]],
  [125.5, [62, 64, 1]],
])("a full leaf that is not the last one is halved for a key at %d", (key, sizes) => {
  const tree = new KeyTree(
    { keyReference: (id) => (id === 999 ? key : id), isTombstone: () => false },
    keys,
  );
  for (const id of upTo(126)) tree.insert(id, id);
  tree.insert(key, 999);
  tree.check();
  expect(leafSizes(tree)).toEqual(sizes);
});

test.each([
  [205, [125]],
  [206, [63, 63]],
])("a leaf of a tree of %i keys is repaired when it falls below a quarter", (count, sizes) => {
  const tree = new KeyTree(entries, keys);
  tree.fill(count, []);
  for (const id of upTo(79)) tree.remove(id);
  expect(leafSizes(tree)).toEqual([31, count - 110]);
  tree.remove(80);
  expect(leafSizes(tree)).toEqual(sizes);
  // No key was marked as deleted.
  expect(() => tree.check()).toThrow("living mark");
});

test("an inner node that becomes too small takes children from a full neighbor", () => {
  const tree = new KeyTree(entries, keys);
  tree.fill(7920, upTo(7920).filter(entries.isTombstone));
  for (const id of upTo(3200)) tree.remove(id);
  check(tree);
  expect(tree.idAtRank(0)).toBe(3202);
});

test("a tree that grows and shrinks again and again reuses its nodes", () => {
  const tree = new KeyTree({ ...entries, isTombstone: () => false }, keys);
  for (let round = 0; round < 130; round++) {
    while (tree.count() < 126) tree.insert(tree.count() + 1, tree.count() + 1);
    tree.remove(126);
  }
  check(tree);
  expect(tree.allocatedBytes()).toBe(65_536);
});
