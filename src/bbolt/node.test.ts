import { expect, test } from "bun:test";
import { EMPTY_BYTES, utf8, utf8Text } from "../base/bytes.ts";
import { SeededRandom } from "../io/testing/seeded-random.ts";
import { forEachSeed } from "../io/testing/test-seed.ts";
import { Node } from "./node.ts";
import { NO_CHECKSUM, Page } from "./page.ts";
import { branch, leaf, runOf } from "./testing/built-pages.ts";

test("the leaf after a full one gets no more memory than a large value needs", () => {
  const value = new Uint8Array(1_000_000).fill(7);
  const full = new Node(true);
  full.insertLeaf(0, 0, Uint8Array.of(1), value);
  expect(full.hasRoom(1)).toBe(false);
  const next = full.nextLeaf(0, Uint8Array.of(2), value);
  expect(next.bytes.length).toBe(1 + value.length);
  expect([full.count, next.count, next.value(0)]).toEqual([1, 1, value]);
});

test.each([
  [1023, 1, true, false],
  [1024, 1, false, false],
  [1025, 1, false, true],
  [1, 131_071, true, false],
  [2, 65_536, false, false],
  [2, 65_537, false, true],
  [1, 200_000, false, false],
])(
  "a leaf with %d entries of %d bytes has room: %p, and must be split: %p",
  (count, bytes, ...expected) => {
    const node = new Node(true);
    const key = new Uint8Array(bytes);
    for (let i = 0; i < count; i++) node.insertLeaf(i, 0, key, EMPTY_BYTES);
    expect([node.hasRoom(1), node.isTooLarge]).toEqual(expected);
  },
);

test.each([true, false])(
  "a node (leaf: %p) matches a list, and its memory follows its content",
  (isLeaf) => {
    forEachSeed(2, (seed) => {
      const random = new SeededRandom(seed);
      const text = () => `${random.below(1000)}`.repeat(1 + random.below(30));
      const node = new Node(isLeaf, 1, 0);
      const model = [];
      for (let step = 1; step <= 300; step++) {
        const at = random.below(model.length);
        if (model.length < 3 + random.below(5)) {
          const entry = {
            key: text(),
            value: isLeaf ? text() : "",
            child: isLeaf ? undefined : step,
            checksum: step % 2 === 0 ? step : NO_CHECKSUM,
          };
          if (isLeaf)
            node.insertLeaf(
              at,
              0,
              utf8(entry.key),
              utf8(`<${entry.value}>`),
              1,
              1 + entry.value.length,
            );
          else node.insertBranch(at, utf8(entry.key), step, step);
          if (step % 2 === 0) node.setChildChecksum(at, step);
          model.splice(at, 0, entry);
        } else if (random.chance(0.3)) {
          node.remove(at);
          model.splice(at, 1);
        } else if (at > 0 && random.chance(0.2))
          node.absorb(node.splitAt(at), 0, model.length - at);
        else {
          model[at][isLeaf ? "value" : "key"] = text();
          if (isLeaf) node.replaceValue(at, 0, utf8(model[at].value));
          else node.replaceKey(at, utf8(model[at].key));
        }
        if (step % 10 !== 0) continue;
        expect(
          model.map((_, i) => ({
            key: utf8Text(node.key(i)),
            value: utf8Text(node.value(i)),
            child: isLeaf ? undefined : node.child(i),
            checksum: node.childChecksum(i),
          })),
        ).toEqual(model);
        expect(node.children).toEqual(model.flatMap(({ child }) => child ?? []));
        expect(node.encodedBytes).toBe(
          model.reduce((sum, { key, value }) => sum + 16 + key.length + value.length, 16),
        );
        expect(node.bytes.length).toBeLessThan(6000);
      }
    });
  },
);

test.each([
  ["nobody has seen it", (node) => node, 511, true],
  ["it is too small", (node) => node, 512, false],
  ["a key was read", (node) => node.key(0) && node, 1, false],
  ["a value was read", (node) => node.value(0) && node, 1, false],
  ["it is a stored page", (node) => Node.fromPage(new Page(5, 1, runOf(node, 5).buffer)), 1, false],
])(
  "the memory of a written leaf is reused only if that is safe: %s",
  (_, use, valueBytes, isReused) => {
    const spent = use(leaf("a"));
    const { bytes } = spent;
    const next = leaf("b").nextLeaf(0, utf8("c"), new Uint8Array(valueBytes), spent);
    expect([next.bytes === bytes, utf8Text(next.key(0))]).toEqual([isReused, "c"]);
  },
);

test("a growing leaf moves its memory rarely, and the next one has room for a little more from the start", () => {
  const value = new Uint8Array(99);
  const heapsUpTo = (count, node) => {
    const heaps = new Set([node.bytes]);
    while (node.count < count) {
      node.insertLeaf(node.count, 0, utf8("k"), value);
      heaps.add(node.bytes);
    }
    return heaps.size;
  };
  const full = new Node(true);
  expect(heapsUpTo(160, full)).toBeLessThan(8);
  expect(heapsUpTo(170, full.nextLeaf(0, utf8("k"), value))).toBe(1);
});

test.each([
  ["value", () => leaf("a"), (node, bytes) => node.replaceValue(0, 0, bytes)],
  ["key", () => branch({ a: 4 }), (node, bytes) => node.replaceKey(0, bytes)],
])("a long %s can be replaced by a short one when the memory is full", (field, create, replace) => {
  const node = create();
  replace(node, new Uint8Array(2000));
  replace(node, new Uint8Array(node.bytes.length - node[`${field}At`](0) - 2000));
  replace(node, utf8("short"));
  expect([utf8Text(node[field](0)), node.bytes.length]).toEqual(["short", 512]);
});

test.each([false, true])(
  "writing a child does not change whether its parent has shrunk (%p)",
  (hasShrunk) => {
    const node = branch({ a: 4, b: 5, c: 6 });
    if (hasShrunk) node.remove(0);
    node.removeForSpill(0);
    expect(node.shrunk).toBe(hasShrunk);
  },
);
