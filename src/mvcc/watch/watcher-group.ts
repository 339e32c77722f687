/**
 * Set of watchers that finds those of a key: single keys by a map, ranges by an interval tree.
 * Watchers of the same key or range share one bucket.
 */
import { assert } from "../../base/assert.ts";
import { IntervalMap, OPEN_END } from "./interval-map.ts";
import type { Watcher, WatcherBucket } from "./watcher.ts";

export class WatcherGroup {
  readonly buckets = new Set<WatcherBucket>();
  readonly #byKey = new Map<string, WatcherBucket>();
  readonly #byRange = new IntervalMap<WatcherBucket>();
  #size = 0;

  get size(): number {
    return this.#size;
  }

  add(watcher: Watcher): void {
    assert(watcher.bucket === null, "a watcher is in one group at a time");
    const bucket = this.#bucketFor(watcher);
    watcher.bucket = bucket;
    watcher.slot = bucket.watchers.length;
    bucket.watchers.push(watcher);
    this.#size++;
  }

  remove(watcher: Watcher): void {
    const bucket = watcher.bucket;
    assert(bucket !== null && bucket.watchers[watcher.slot] === watcher, "watcher not in group");
    const last = bucket.watchers.pop()!;
    if (last !== watcher) {
      bucket.watchers[watcher.slot] = last;
      last.slot = watcher.slot;
    }
    watcher.bucket = null;
    this.#size--;
    if (bucket.watchers.length > 0) return;
    this.buckets.delete(bucket);
    if (watcher.end === null) this.#byKey.delete(watcher.start);
    else this.#byRange.delete(watcher.start, watcher.end);
  }

  /**
   * Returns the first bucket that covers `key` but not `previousKey`, which is smaller. A walk over
   * ascending keys therefore finds each bucket once, however many of the keys it covers.
   */
  firstBucket(key: string, previousKey: string): WatcherBucket | undefined {
    return this.#byKey.get(key) ?? this.#byRange.nextContaining(key, previousKey, OPEN_END);
  }

  /** Returns the bucket that follows `bucket`, which may have left the group meanwhile. */
  nextBucket(key: string, previousKey: string, bucket: WatcherBucket): WatcherBucket | undefined {
    const { start, end } = bucket;
    return this.#byRange.nextContaining(key, end === null ? previousKey : start, end ?? OPEN_END);
  }

  #bucketFor(watcher: Watcher): WatcherBucket {
    const { start, end } = watcher;
    const known = end === null ? this.#byKey.get(start) : this.#byRange.get(start, end);
    if (known !== undefined) return known;
    const bucket: WatcherBucket = { start, end, watchers: [] };
    this.buckets.add(bucket);
    if (end === null) this.#byKey.set(start, bucket);
    else this.#byRange.set(start, end, bucket);
    return bucket;
  }
}
