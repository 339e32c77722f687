import { expect, test } from "bun:test";
import { RecentIds } from "./recent-ids.ts";
import { ToggleLog } from "./toggle-log.ts";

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

test("a full log of creations and deletions nets exactly its latest ones", () => {
  const log = new ToggleLog(0);
  for (let revision = 1; revision <= 2 ** 15 + 1; revision++)
    log.add(revision, 7, revision !== 2 ** 15);
  expect([0, 1].map((revision) => log.countAfter(revision))).toEqual([Infinity, 2 ** 15]);
  expect([0, 1, 2, 4].map((count) => log.netOfLast(count, (id) => id === 7))).toEqual([0, 1, 0, 2]);
});
