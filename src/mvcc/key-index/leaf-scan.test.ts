import { expect, test } from "bun:test";
import { budget } from "../../base/budget.ts";
import { utf8 } from "../../base/bytes.ts";
import { numbered } from "../testing/test-store.ts";
import { KeyIndex } from "./key-index.ts";

test("a scan between any two edges of leaves visits exactly its keys, and is charged for them", () => {
  const [index, names] = [new KeyIndex({ hashSeed: 1 }), numbered(260)];
  for (const name of names) index.put(0, utf8(name), 2, 0, false, 0);
  const bounds = ["k", "k1001", "k1124x", "k1125", "k1251", "l"];
  for (const [from, to] of bounds.flatMap((key) => [...bounds, "\0"].map((end) => [key, end]))) {
    const expected = names.filter((name) => name >= from && (to === "\0" || name < to));
    for (const withDeleted of [false, true]) {
      const [seen, before] = [[], budget.total];
      const visit = (leaf, first, end) => {
        expect(end).toBeWithin(first + 1, index.leafSize(leaf) + 1);
        return (
          seen.push(...names.slice(index.idAt(leaf, first) - 1, index.idAt(leaf, end - 1))) > 0
        );
      };
      index.scanLeaves(utf8(from), utf8(to), visit, withDeleted);
      expect([seen, budget.total - before]).toEqual([
        expected,
        expect.closeTo(expected.length / 8),
      ]);
    }
    expect(index.estimateBytes(utf8(from), utf8(to), 3)).toBe(5 * expected.length);
  }
});
