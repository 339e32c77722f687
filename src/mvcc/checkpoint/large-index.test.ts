/** A checkpoint with many blocks, and the index that is read from it beside one made of all rows. */
import { expect, test } from "bun:test";
import { long } from "../../../test/support/marks.ts";
import { concatBytes, utf8, utf8Text } from "../../base/bytes.ts";
import type { Database } from "../../database/index.ts";
import { openTestDatabase } from "../../database/testing/open-test-database.ts";
import { runs } from "../../io/testing/test-seed.ts";
import { Store } from "../store.ts";
import { checkpointSegment, checkpointSource } from "../testing/checkpoint-bytes.ts";
import { BLOCK_HEADER_BYTES, blockSum, HEADER_BYTES } from "./format.ts";

/** Even the smaller number fills several blocks, and more than one chunk of keys, of entries and of nodes. */
const KEYS = Math.max(15_000, runs(60_000));
const ALL = [new Uint8Array([0]), new Uint8Array([0])] as const;
const READ = { revision: 0, limit: 0, countOnly: false, keysOnly: true };

function keyOf(number: number): Uint8Array {
  return utf8(`/registry/pods/${String(number).padStart(6, "0")}`.padEnd(71, "."));
}

function change(store: Store, number: number, lease = 0n): void {
  const transaction = store.beginTransaction();
  transaction.put(keyOf(number), utf8(`value ${number}`), lease);
  transaction.end();
}

function remove(store: Store, number: number): void {
  const transaction = store.beginTransaction();
  transaction.deleteRange(keyOf(number), new Uint8Array(0));
  transaction.end();
}

function compact(store: Store, database: Database, revision: number): void {
  store.scheduleCompaction(revision);
  while (store.isCompacting()) {
    store.compactionStep(1 << 20);
    database.commitNow();
  }
}

/** Several keys to a transaction, so that most have a sub; some with a history, a lease, or gone. */
function filled(): { store: Store; database: Database } {
  const database = openTestDatabase();
  const store = Store.open({ database, onChanges: () => {} });
  for (let first = 0; first < KEYS; first += 500) {
    const transaction = store.beginTransaction();
    for (let i = first; i < first + 500; i++) transaction.put(keyOf(i), utf8("v"), 0n);
    transaction.end();
  }
  for (let i = 0; i < KEYS; i += 700) change(store, i);
  for (let i = 0; i < KEYS; i += 1400) change(store, i);
  for (let i = 100; i < 20_000; i += 900) remove(store, i);
  change(store, 13_500, 7n);
  database.commitNow();
  return { store, database };
}

function contents(store: Store, revision: number): readonly (string | Uint8Array)[] {
  const found = store.range(...ALL, { ...READ, revision });
  if (typeof found === "string") return [found];
  return found.kvs;
}

function expectSame(one: Store, other: Store, revisions: readonly number[]): void {
  expect(one.keyCount()).toBe(other.keyCount());
  for (const revision of revisions) {
    expect(contents(one, revision)).toEqual(contents(other, revision));
  }
  expect(one.indexSize()).toEqual(other.indexSize());
}

/** The store of the tests that do not change it. */
const unchanged = filled();

test("an opened store is the same in all", () => {
  const { store, database } = unchanged;
  const checkpoint = checkpointSource(checkpointSegment(store));
  const leases: string[] = [];
  const onLease = (key: Uint8Array, id: bigint) => leases.push(`${utf8Text(key)} ${id}`);
  const opened = Store.open({ database, checkpoint, onLease, onChanges: () => {} });
  expect(opened.checkpointRevision()).toBe(store.revision());
  expect(leases).toEqual([`${utf8Text(keyOf(13_500))} 7`]);
  expectSame(opened, store, [0, store.revision() - 40]);
});

test("a checkpoint whose keys are not those of the database is not believed", () => {
  const { store, database } = unchanged;
  const bytes = checkpointSegment(store);
  // The second byte of the third block's first key.
  const view = new DataView(bytes.buffer);
  let at = HEADER_BYTES;
  for (let i = 0; i < 2; i++) at += BLOCK_HEADER_BYTES + view.getUint32(at, true);
  bytes[at + BLOCK_HEADER_BYTES + 7] = bytes[at + BLOCK_HEADER_BYTES + 7]! + 1;
  const end = at + BLOCK_HEADER_BYTES + view.getUint32(at, true);
  view.setUint32(at + 8, blockSum(bytes.subarray(at), bytes, at + BLOCK_HEADER_BYTES, end), true);
  const ignored: string[] = [];
  const opened = Store.open({
    database,
    checkpoint: checkpointSource(bytes),
    onCheckpointIgnored: (reason) => ignored.push(reason),
    onChanges: () => {},
  });
  expect(ignored).toEqual(["refers to a revision that the database does not have"]);
  expectSame(opened, store, [0]);
});

long.test("an opened store drops what a compaction after its checkpoint took", () => {
  for (const back of [0, 30]) {
    const { store, database } = filled();
    const checkpoint = checkpointSource(checkpointSegment(store));
    compact(store, database, store.revision() - back);
    const opened = Store.open({ database, checkpoint, onChanges: () => {} });
    const scanned = Store.open({ database, onChanges: () => {} });
    expect(opened.checkpointRevision()).toBe(store.revision());
    expectSame(opened, scanned, [0, store.revision() - back]);
  }
});

test("an opened store takes changes, deltas and compactions", () => {
  const { store, database } = filled();
  const first = checkpointSegment(store);
  const since = store.revision();
  for (let i = 0; i < KEYS; i += 3000) change(store, i);
  for (let i = 50; i < KEYS; i += 5000) remove(store, i);
  database.commitNow();
  const checkpoint = checkpointSource(concatBytes([first, checkpointSegment(store, since)]));
  // Rows that no segment has.
  for (let i = 0; i < KEYS; i += 9000) change(store, i);
  change(store, KEYS + 1);
  database.commitNow();
  const opened = Store.open({ database, checkpoint, onChanges: () => {} });
  expectSame(opened, store, [0, since]);
  const again = Store.open({ database, checkpoint, onChanges: () => {} });
  for (let i = 1; i < KEYS; i += 4000) change(again, i);
  for (let i = 2; i < KEYS; i += 4000) remove(again, i);
  database.commitNow();
  compact(again, database, again.revision() - 3);
  const scanned = Store.open({ database, onChanges: () => {} });
  expectSame(again, scanned, [0, again.revision() - 2]);
  for (let i = 0; i < KEYS; i += 7) {
    expect(again.getRecord(keyOf(i))).toEqual(scanned.getRecord(keyOf(i)));
  }
});
