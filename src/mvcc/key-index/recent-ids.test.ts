import { expect, test } from "bun:test";
import { RecentIds } from "./recent-ids.ts";

test.each([8, 256, 1024])("a ring of %d places keeps the latest changes", (capacity) => {
  const ring = new RecentIds(capacity, 0);
  for (let revision = 1; revision <= 3 * capacity; revision++) {
    ring.add(revision, revision + 7);
    const held = Math.min(revision, capacity);
    expect(ring.countAfter(revision - held)).toBe(held);
    expect(ring.countAfter(revision - held - 1)).toBe(Number.POSITIVE_INFINITY);
    expect([ring.fromLast(1), ring.fromLast(held)]).toEqual([revision + 7, revision - held + 8]);
  }
});

test("the IDs after a revision are sorted and distinct, or unknown", () => {
  const ring = new RecentIds(4, 0);
  for (const [at, id] of [1, 9, 3, 9, 5].entries()) ring.add(at + 1, id);
  expect([0, 1, 5].map((revision) => ring.idsAfter(revision)?.join())).toEqual([
    undefined,
    "3,5,9",
    "",
  ]);
});
