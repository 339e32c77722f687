/** Reads ranges of the store, at the newest or at an older revision. */
import { TOMBSTONE_BIT } from "./key-index/index.ts";
import { type PackedRecords, packRecords } from "./packed-records.ts";
import { encodeDeleted } from "./record.ts";
import type { StoreCore } from "./store-core.ts";
import type { RangeOptions, RangeResult } from "./types.ts";

/**
 * Reads a range. `revision` is 0 for the newest, which inside a transaction includes its own
 * changes, or one that can be read.
 */
export function readRange(
  core: StoreCore,
  key: Uint8Array,
  rangeEnd: Uint8Array,
  revision: number,
  options: RangeOptions,
): RangeResult {
  if (rangeEnd.length === 0) return readSingle(core, key, revision, options);
  if (options.countOnly) return { kvs: [], count: countRange(core, key, rangeEnd, revision) };
  const limit = options.limit > 0 ? options.limit : Number.POSITIVE_INFINITY;
  const kvs: Uint8Array[] = [];
  let isCut = false;
  visitRange(core, key, rangeEnd, revision, options.keysOnly, (record) => {
    if (kvs.length === limit) {
      isCut = true;
      return false;
    }
    kvs.push(record);
    return true;
  });
  return { kvs, count: isCut ? countRange(core, key, rangeEnd, revision) : kvs.length };
}

/** Visits the records of [key, rangeEnd) in key order until `visit` returns false. */
export function visitRange(
  core: StoreCore,
  key: Uint8Array,
  rangeEnd: Uint8Array,
  revision: number,
  keysOnly: boolean,
  visit: (record: Uint8Array) => boolean,
): void {
  core.index.scan(key, rangeEnd, revision !== 0, (id) => {
    const record = recordOf(core, id, revision, keysOnly);
    return record === undefined || visit(record);
  });
}

/**
 * Returns the first `limit` records (0: all) of [key, rangeEnd) for an answer. Leaves of the key
 * tree come from the blocks of packed records if those fit the revision.
 */
export function readPacked(
  core: StoreCore,
  key: Uint8Array,
  rangeEnd: Uint8Array,
  revision: number,
  keysOnly: boolean,
  limit: number,
): PackedRecords {
  const { index, blocks } = core;
  const limitCount = limit > 0 ? limit : Number.POSITIVE_INFINITY;
  const pieces: Uint8Array[] = [];
  let count = 0;
  let single: Uint8Array[] = [];
  let nextKey: Uint8Array | null = null;
  index.scanLeaves(key, rangeEnd, (leaf, from, to) => {
    const wantedCount = Math.min(to - from, limitCount - count);
    const block = keysOnly ? null : blocks.find(leaf, revision, wantedCount);
    let at = from;
    if (block !== null) {
      const { starts, bytes } = block;
      for (; at < to && count < limitCount; at++) if (starts[at + 1]! > starts[at]!) count++;
      if (single.length > 0) packRecords(single, pieces);
      single = [];
      pieces.push(bytes.subarray(starts[from]!, starts[at]!));
    } else {
      for (; at < to && count < limitCount; at++) {
        const record = recordOf(core, index.idAt(leaf, at), revision, keysOnly);
        if (record === undefined) continue;
        single.push(record);
        count++;
      }
    }
    if (count < limitCount) return true;
    nextKey = keyAfter(core, index.idAt(leaf, at - 1));
    return false;
  });
  if (single.length > 0) packRecords(single, pieces);
  return { pieces, count, nextKey };
}

/**
 * Returns the record of an entry as of a revision (0: newest), or undefined if the key did not
 * exist.
 */
function recordOf(
  core: StoreCore,
  id: number,
  revision: number,
  keysOnly: boolean,
): Uint8Array | undefined {
  const { index } = core;
  if (revision === 0) {
    const sub = index.subAndTombstone(id);
    if (sub >= TOMBSTONE_BIT) return undefined;
    // A long range would only empty the cache of hot records.
    return keysOnly ? core.newestKeyOnly(id) : core.record(index.mod(id), sub);
  }
  if (!index.locateLive(id, revision)) return undefined;
  return keysOnly ? core.foundKeyOnly(id) : core.record(index.foundMain, index.foundSub);
}

/** Returns the smallest key after that of an entry: the key and a zero byte. */
function keyAfter({ index }: StoreCore, id: number): Uint8Array {
  const after = new Uint8Array(index.keyLength(id) + 1);
  index.copyKeyInto(id, after, 0);
  return after;
}

/** Gets the revisions of a living key from the index. Returns false to end the walk. */
export type RevisionVisitor = (create: number, mod: number, version: number) => boolean;

/**
 * Visits the current keys of [key, rangeEnd) without reading records. Returns the key to continue
 * with after `keysMax` keys, or null at the end.
 */
export function visitRevisions(
  core: StoreCore,
  key: Uint8Array,
  rangeEnd: Uint8Array,
  keysMax: number,
  visit: RevisionVisitor,
): Uint8Array | null {
  const { index } = core;
  let left = keysMax;
  let nextKey: Uint8Array | null = null;
  index.scanLeaves(key, rangeEnd, (leaf, from, to) => {
    for (let at = from; at < to; at++) {
      const id = index.idAt(leaf, at);
      if (!index.isLive(id)) continue;
      if (!visit(index.create(id), index.mod(id), index.version(id))) return false;
      if (--left > 0) continue;
      nextKey = keyAfter(core, id);
      return false;
    }
    return true;
  });
  return nextKey;
}

/**
 * Counts the keys of a range. This takes O(log n) at the newest revision, and little just before
 * it.
 */
export function countRange(
  core: StoreCore,
  key: Uint8Array,
  rangeEnd: Uint8Array,
  revision: number,
): number {
  if (revision === 0) return core.index.countLive(key, rangeEnd);
  return core.past.count(key, rangeEnd, revision);
}

/** Returns the record of a key at a revision (0: newest), or undefined. */
export function readRecord(
  core: StoreCore,
  key: Uint8Array,
  revision: number,
): Uint8Array | undefined {
  const { index } = core;
  const id = index.find(key);
  if (id === 0) return undefined;
  if (revision === 0) return index.isLive(id) ? core.newestRecord(id) : undefined;
  if (!index.locateLive(id, revision)) return undefined;
  return core.record(index.foundMain, index.foundSub);
}

function readSingle(
  core: StoreCore,
  key: Uint8Array,
  revision: number,
  options: RangeOptions,
): RangeResult {
  const { index } = core;
  const id = index.find(key);
  const lives = id !== 0 && (revision === 0 ? index.isLive(id) : index.locateLive(id, revision));
  if (!lives) return { kvs: [], count: 0 };
  if (options.countOnly) return { kvs: [], count: 1 };
  if (options.keysOnly) {
    return { kvs: [revision === 0 ? core.newestKeyOnly(id) : core.foundKeyOnly(id)], count: 1 };
  }
  if (revision === 0) return { kvs: [core.newestRecord(id)], count: 1 };
  return { kvs: [core.record(index.foundMain, index.foundSub)], count: 1 };
}

/** Gets a change of a key as watchers do. Returns false to end the walk. */
export type ChangeVisitor = (revision: number, isDeletion: boolean, kv: Uint8Array) => boolean;

/**
 * Visits the changes of a key backwards, from the newest at or before `revision` to the one that a
 * compaction leaves.
 */
export function visitHistory(
  core: StoreCore,
  key: Uint8Array,
  revision: number,
  visit: ChangeVisitor,
): void {
  const { index } = core;
  const id = index.find(key);
  for (let at = revision; id !== 0 && index.locate(id, at); ) {
    const { foundMain, foundSub } = index;
    const isDeletion = foundSub >= TOMBSTONE_BIT;
    // Older changes may exist until the compaction has removed them.
    if (isDeletion && foundMain <= core.compactRevision) return;
    const kv = isDeletion ? encodeDeleted(key, foundMain) : core.record(foundMain, foundSub);
    if (!visit(foundMain, isDeletion, kv) || foundMain <= core.compactRevision) return;
    at = foundMain - 1;
  }
}
