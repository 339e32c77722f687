/** Deltas of a checkpoint: damaged ones, and ones that lie. */
import { expect, test } from "bun:test";
import { concatBytes, utf8 } from "../../base/bytes.ts";
import type { Database } from "../../database/index.ts";
import { openTestDatabase } from "../../database/testing/open-test-database.ts";
import { isTried } from "../../io/testing/test-seed.ts";
import { Store } from "../store.ts";
import { checkpointSegment, checkpointSource } from "../testing/checkpoint-bytes.ts";
import { BlockWriter } from "./block-writer.ts";
import { crcOfRevision } from "./checkpoint-writer.ts";
import { encodeEndMark, encodeHeader } from "./format.ts";
import { readDeltas } from "./read-deltas.ts";

const KEYS = 300;
const EMPTY = new Uint8Array(0);

function change(store: Store, numbers: readonly number[], isPut = true): void {
  for (const number of numbers) {
    const key = utf8(`/registry/${number * 7}`);
    const transaction = store.beginTransaction();
    if (isPut) transaction.put(key, utf8("v"), number % 9 === 0 ? 5n : 0n);
    else transaction.deleteRange(key, EMPTY);
    transaction.end();
  }
}

const range = (from: number, to: number, step = 1) =>
  Array.from({ length: Math.ceil((to - from) / step) }, (_, i) => from + i * step);

function filled() {
  const database = openTestDatabase();
  const store = Store.open({ database, onChanges: () => {} });
  change(store, range(0, KEYS));
  database.commitNow();
  const first = checkpointSegment(store);
  return { database, store, first, since: store.revision() };
}

/** No test changes its database after the first `openWith`. */
const scannedStates = new WeakMap();

/** Opens a store with this file, and holds it against one made of all rows. */
function openWith(database: Database, bytes: Uint8Array) {
  const reasons: string[] = [];
  const checkpoint = checkpointSource(bytes);
  const onCheckpointIgnored = (reason: string) => reasons.push(reason);
  const found = (options: object) => {
    const leases: string[] = [];
    const onLease = (key: Uint8Array, lease: bigint) => leases.push(`${key} ${lease}`);
    const store = Store.open({ database, onChanges: () => {}, onLease, ...options });
    const all = { revision: 0, limit: 0, countOnly: false, keysOnly: false };
    const contents = store.range(new Uint8Array([0]), new Uint8Array([0]), all);
    const index = store.indexSize();
    return { store, state: { contents, index, leases: leases.sort(), count: store.keyCount() } };
  };
  const opened = found({ checkpoint, onCheckpointIgnored });
  if (!scannedStates.has(database)) scannedStates.set(database, found({}).state);
  expect(opened.state).toEqual(scannedStates.get(database));
  return { revision: opened.store.checkpointRevision(), reasons };
}

test("keys come back from deltas: new, changed, gone, gone and back", () => {
  const { database, store, first, since } = filled();
  change(store, range(KEYS - 50, KEYS + 200, 3));
  change(store, range(0, KEYS + 100, 10), false);
  const second = store.revision();
  database.commitNow();
  const delta = checkpointSegment(store, since);
  change(store, range(0, KEYS + 400, 4));
  change(store, range(0, KEYS + 400, 7), false);
  database.commitNow();
  const file = concatBytes([first, delta, checkpointSegment(store, second)]);
  expect(openWith(database, file)).toEqual({ revision: store.revision(), reasons: [] });
});

test("a delta with a changed byte ends the file, and the rows tell the rest", () => {
  const { database, store, first, since } = filled();
  change(store, range(KEYS - 5, KEYS + 20));
  change(store, [1, 2, 3, KEYS + 1], false);
  database.commitNow();
  const delta = checkpointSegment(store, since);
  expect(openWith(database, concatBytes([first, delta])).revision).toBe(store.revision());
  for (let at = 0; at < delta.length; at++) {
    const damaged = delta.slice();
    damaged[at]! ^= 1 << (at % 8);
    for (const bytes of [damaged, delta.subarray(0, at)]) {
      expect(readDeltas(checkpointSource(bytes), 0, since)).toEqual([]);
      if (at % 3 === 0 && isTried(at))
        expect(openWith(database, concatBytes([first, bytes])).revision).toBe(since);
    }
  }
});

/** A delta with one block, with these keys of a store. */
function craft(store: Store, database: Database, since: number, block: BlockWriter): Uint8Array {
  const revision = store.revision();
  const revisionCrc = crcOfRevision(database, revision);
  const header = encodeHeader({ revision, revisionCrc, since, compactRevision: -1 });
  return concatBytes([header, block.take(), encodeEndMark(20)]);
}

function fill(block: BlockWriter, store: Store, keys: readonly number[], first: readonly number[]) {
  for (const number of keys) {
    const key = utf8(`/registry/${number * 7}`);
    const { create, mod, version } = store.keyRevisions(key)!;
    block.key(key, key.length);
    for (const value of first) block.number(value);
    block.number(store.revision() - mod);
    for (const value of [mod - create, version, 1]) block.number(value);
  }
}

test("a file whose new keys were there before is of no use", () => {
  const { database, store, first, since } = filled();
  const keys = range(KEYS - 170, KEYS + 10, 9);
  change(store, keys);
  database.commitNow();
  const block = new BlockWriter("new");
  fill(block, store, keys, [0]);
  const file = concatBytes([first, craft(store, database, since, block)]);
  const reasons = ["has a block that cannot be decoded"];
  expect(openWith(database, file)).toEqual({ revision: 0, reasons });
});

test("a key whose deletion at the compact revision is in the file does not return as a new one", () => {
  const { database, store } = filled();
  change(store, [1], false);
  const since = store.revision();
  store.scheduleCompaction(since);
  database.commitNow();
  // Release 0.2.0 kept such a deletion in its checkpoints after the sweep, too.
  const first = checkpointSegment(store);
  while (store.isCompacting()) store.compactionStep();
  change(store, [1]);
  database.commitNow();
  const next = Store.open({ database, onChanges: () => {}, checkpoint: checkpointSource(first) });
  const file = concatBytes([first, checkpointSegment(next, since)]);
  expect(openWith(database, file)).toEqual({ revision: store.revision(), reasons: [] });
});
