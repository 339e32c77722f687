import { expect, spyOn, test } from "bun:test";
import { latin1Bytes } from "../../base/bytes.ts";
import { numbered } from "../testing/test-store.ts";
import { EntryPool } from "./entry-pool.ts";
import { KeyArena } from "./key-arena.ts";
import { insertInOrder } from "./key-order.ts";
import { KeyTree } from "./key-tree.ts";

/** Inserts keys in reverse order into a tree. Returns the number of searches, or null if one of them is not new. */
function insert(existing, added) {
  const [entries, keys] = [new EntryPool(), new KeyArena()];
  const tree = new KeyTree(entries, keys);
  const ids = [...existing, ...added.toReversed()].map((name) =>
    entries.add(keys.add(latin1Bytes(name))),
  );
  tree.fill(existing.length, []);
  const searches = spyOn(tree, "seek");
  if (!insertInOrder(ids.slice(existing.length), tree, entries, keys)) return null;
  tree.check();
  expect(tree.count()).toBe(ids.length);
  return searches.mock.calls.length;
}

const behind = (key, count) => numbered(count).map((name) => key + name);

test.each([
  ["before all others", behind("a", 9), 1],
  ["behind all others", behind("z", 9), 1],
  ["in several gaps", [1, 2, 3, 6].flatMap((count) => behind(`k100${count}`, count)), 4],
  ["on both sides of a leaf's first key", [...behind("k1109", 5), ...behind("k1110", 5)], 2],
  ["more than their leaf has room for", behind("k1005", 20), 3],
  ["not all new", ["k1004x", "k1005"], null],
])("new keys that are %s take one search for each run", (_, added, searchCount) => {
  expect(insert(numbered(200), added)).toBe(searchCount);
});

test.each([0, 1, 5, 6, 15, 16, 17])(
  "keys that tie in %i bytes are sorted by the rest, unless two are equal",
  (length) => {
    for (const letters of ["ab", "\0\xff"]) {
      const stems = new Set([...letters].map((letter) => `p${letter.repeat(length)}`));
      for (const ends of [
        ["", "\0"],
        ["", "xa", "xb", "y"],
      ]) {
        const names = [...stems].flatMap((stem) => ends.map((end) => stem + end));
        expect([insert([], names), insert([], [...names, names.at(-1)])]).toEqual([1, null]);
      }
    }
  },
);
