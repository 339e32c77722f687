import { expect, test } from "bun:test";
import { SeededRandom } from "../../io/testing/seeded-random.ts";
import { testSeed } from "../../io/testing/test-seed.ts";
import { RevisionQueue } from "./revision-queue.ts";
import { WatcherGroup } from "./watcher-group.ts";

/** Adds and removes watchers at random, and calls `check` with those that are in the collection. */
function churn(collection, check) {
  const random = new SeededRandom(testSeed);
  const held = [];
  for (let id = 0; id < 200; id++) {
    if (random.chance(id % 50 < 25 ? 0.8 : 0.2) || held.length === 0) {
      const [start, end = null] = random.pick(["a", "b", "ab", "ac", "bc"]);
      held.push({ id, start, end, nextRevision: 1 + random.below(3), bucket: null });
      collection.add(held.at(-1));
    } else collection.remove(held.splice(random.below(held.length), 1)[0]);
    check(held);
  }
}

test("a queue offers one of its watchers with the lowest revision of a range", () => {
  const queue = new RevisionQueue();
  churn(queue, (held) => {
    const revisions = held.map(({ nextRevision }) => nextRevision).sort();
    expect([queue.isEmpty, queue.lowestRevision, queue.highestRevision]).toEqual([
      held.length === 0,
      revisions[0],
      revisions.at(-1),
    ]);
    for (const from of [0, 2, 3]) {
      const found = held.find((watcher) => watcher === queue.firstIn(from, from + 2));
      expect(found?.nextRevision).toBe(revisions.find((each) => each >= from && each < from + 2));
    }
  });
});

test("a walk over ascending keys finds each watcher of a group once, and no empty bucket", () => {
  const group = new WatcherGroup();
  churn(group, (held) => {
    const buckets = [];
    for (const keys of [
      ["a", ""],
      ["b", "a"],
    ]) {
      for (
        let bucket = group.firstBucket(...keys);
        bucket;
        bucket = group.nextBucket(...keys, bucket)
      )
        buckets.push(bucket);
    }
    expect(buckets.flatMap(({ watchers }) => watchers).sort((a, b) => a.id - b.id)).toEqual(held);
    const { size } = new Set(held.map(({ start, end }) => start + end));
    expect([group.size, group.buckets.size, buckets.length]).toEqual([held.length, size, size]);
  });
});
