import { expect } from "bun:test";
import { long } from "../../../test/support/marks.ts";
import { MemberInstruments } from "../../api/index.ts";
import { equalBytes, utf8 } from "../../base/bytes.ts";
import { CheckpointFile } from "../../database/index.ts";
import { openTestDatabase } from "../../database/testing/open-test-database.ts";
import { Background, silentLogger } from "../../io/index.ts";
import { FaultDisk } from "../../io/testing/fault-disk.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { withBudget } from "../../io/testing/with-budget.ts";
import { Store, StoreLoader } from "../../mvcc/index.ts";
import { DatabaseCommitter } from "../background/database-committer.ts";
import { Checkpointer } from "./checkpointer.ts";

const { test } = long;

function setUp(disk = new FaultDisk()) {
  const clock = new SimClock();
  const reopen = () => openTestDatabase(disk);
  const database = reopen();
  const checkpoint = CheckpointFile.open(disk, "index.cairn");
  const store = Store.open({ database, checkpoint, onChanges: () => {} });
  const background = new Background(clock);
  const committer = new DatabaseCommitter(database, clock, new MemberInstruments(), {
    intervalMs: 100,
    writesMax: 10_000,
    onDurable: () => checkpointer.onApplied(),
  });
  const parts = { store, disk, path: "index.cairn", background, committer, clock };
  const checkpointer: Checkpointer = new Checkpointer({ ...parts, logger: silentLogger });
  const put = (count: number, keys = 100) => {
    for (let i = 0; i < count; i++) {
      const transaction = store.beginTransaction();
      transaction.put(utf8(`key ${i % keys}`), utf8("v"), 0n);
      transaction.end();
    }
    committer.onApplied();
    checkpointer.onApplied();
  };
  const advance = (ms: number) => {
    const untilMs = clock.monotonicMs() + ms;
    while (clock.runNext(untilMs));
  };
  return { disk, clock, advance, store, database, checkpointer, put, reopen };
}

test("Checkpointer follows writes after a pause, also when they have stopped", () => {
  const { advance, store, put } = setUp();
  put(2000);
  advance(10_000);
  expect(store.checkpointRevision()).toBe(0);
  put(1000);
  advance(120);
  const first = store.checkpointRevision();
  expect(first).toBe(store.revision());
  put(11_000);
  advance(50);
  expect(store.checkpointRevision()).toBe(first);
  advance(1000);
  expect(store.checkpointRevision()).toBe(store.revision());
});

test("Checkpointer lets a member that has just begun serve first", () => {
  const { advance, store, put } = setUp();
  put(50_000);
  advance(400);
  expect(store.checkpointRevision()).toBe(0);
  advance(200);
  expect(store.checkpointRevision()).toBe(store.revision());
});

test("Checkpointer appends what is durable, and asks for no commit", () => {
  const { advance, store, database, put } = setUp();
  put(50_000, 50_000);
  advance(2000);
  put(3000, 50_000);
  database.commitNow();
  const durable = store.revision();
  put(5, 50_000);
  advance(50);
  expect(store.checkpointRevision()).toBe(durable);
  expect(database.pendingWrites()).toBe(5);
});

test("Checkpointer appends what changed until that is much, then writes the whole index", () => {
  const { disk, advance, store, put } = setUp();
  const bytes = () => disk.contents("index.cairn");
  put(50_000, 50_000);
  advance(2000);
  for (let i = 1, before = bytes(); i <= 3; i++) {
    put(10_000, 50_000);
    advance(2000);
    expect(store.checkpointRevision()).toBe(store.revision());
    const now = bytes();
    expect([i, equalBytes(now.subarray(0, before.length), before)]).toEqual([i, i < 3]);
    before = now;
  }
});

/** Delay until a new member writes its first checkpoint. */
const FIRST_MS = 500;

/** Makes 11,000 changes in 11 revisions. */
function putTogether(store: Store): void {
  for (let revision = 0; revision < 11; revision++) {
    const transaction = store.beginTransaction();
    for (let i = 0; i < 1000; i++) {
      transaction.put(utf8(`key ${revision} ${i}`), utf8("v"), 0n);
    }
    transaction.end();
  }
}

test("Checkpointer appends to the file that the store was opened with", () => {
  const first = setUp();
  first.put(50_000, 50_000);
  first.advance(2000);
  first.put(2000);
  first.database.commitNow();
  const before = first.disk.contents("index.cairn");
  first.database.close();
  const { disk, advance, store, put } = setUp(first.disk);
  expect(store.checkpointRevision()).toBe(50_001);
  put(9000, 50_000);
  advance(2000);
  expect(store.checkpointRevision()).toBe(store.revision());
  const now = disk.contents("index.cairn");
  expect(equalBytes(now.subarray(0, before.length), before)).toBe(true);
  expect(now.length).toBeWithin(before.length + 9000, before.length + 300_000);
  const checkpoint = CheckpointFile.open(disk, "index.cairn")!;
  const scanned = Store.open({ database: first.reopen(), onChanges: () => {} });
  const opened = Store.open({ database: first.reopen(), checkpoint, onChanges: () => {} });
  expect(opened.checkpointRevision()).toBe(store.revision());
  expect(opened.indexSize()).toEqual(scanned.indexSize());
});

test("Checkpointer counts changes: a revision may have many", () => {
  const { advance, store, database, checkpointer } = setUp();
  advance(FIRST_MS);
  putTogether(store);
  database.commitNow();
  checkpointer.onApplied();
  advance(100);
  expect(store.checkpointRevision()).toBe(store.revision());
  // A received snapshot replaces the store, whose changes were counted.
  database.commitNow();
  const loader = new StoreLoader({ database });
  while (!withBudget(10_000, () => loader.step()));
  store.replaceBy(loader);
  expect(store.checkpointRevision()).toBe(0);
  putTogether(store);
  database.commitNow();
  checkpointer.onApplied();
  advance(2000);
  expect(store.checkpointRevision()).toBe(store.revision());
});

test("Checkpointer forgets no changes with an attempt that was given up", () => {
  const { disk, clock, advance, store, database, checkpointer } = setUp();
  advance(FIRST_MS);
  putTogether(store);
  database.commitNow();
  putTogether(store);
  checkpointer.onApplied();
  expect(disk.exists("index.cairn.tmp")).toBe(true);
  while (database.isCommitting()) clock.runNext(Number.MAX_SAFE_INTEGER);
  checkpointer.stop();
  expect(store.checkpointRevision()).toBe(store.revision());
});

test("Checkpointer writes the whole index where a compaction or a missing file ask for it", () => {
  const { disk, advance, store, database, put } = setUp();
  put(50_000, 50_000);
  advance(2000);
  const first = disk.contents("index.cairn").length;
  put(1000);
  store.scheduleCompaction(store.revision());
  while (store.isCompacting()) {
    store.compactionStep(10_000);
    database.commitNow();
  }
  put(1);
  advance(2000);
  expect(store.checkpointRevision()).toBe(store.revision());
  expect(disk.contents("index.cairn").length).toBeWithin(first - 5000, first + 5000);
  disk.remove("index.cairn");
  put(10_000);
  advance(2000);
  expect(disk.contents("index.cairn").length).toBeGreaterThan(first - 5000);
});

test("Checkpointer keeps the checkpoint usable during a compaction to the latest revision", () => {
  const { disk, advance, store, database, put, reopen } = setUp();
  const restartRevision = () => {
    const checkpoint = CheckpointFile.open(disk, "index.cairn");
    return Store.open({ database: reopen(), checkpoint, onChanges: () => {} }).checkpointRevision();
  };
  put(50_000, 20_000);
  advance(2000);
  const transaction = store.beginTransaction();
  transaction.deleteRange(utf8("key 1"), utf8("key 2"));
  transaction.end();
  put(1, 1);
  store.scheduleCompaction(store.revision());
  put(1, 1);
  advance(2000);
  expect(store.isCompacting()).toBe(true);
  expect(restartRevision()).toBe(store.revision());
  // The sweep now removes deleted keys that the checkpoint contains, and clients create them again.
  while (store.isCompacting()) store.compactionStep(10_000);
  database.commitNow();
  put(3000, 20_000);
  advance(2000);
  expect(restartRevision()).toBe(store.revision());
});

test("Checkpointer begins anew at a stop where one was half written", () => {
  const { disk, advance, store, database, checkpointer, put } = setUp();
  advance(FIRST_MS);
  put(5000);
  database.commitNow();
  put(1);
  expect(disk.exists("index.cairn.tmp")).toBe(true);
  database.commitNow();
  checkpointer.stop();
  expect(store.checkpointRevision()).toBe(store.revision());
  expect([disk.exists("index.cairn"), disk.exists("index.cairn.tmp")]).toEqual([true, false]);
});

test("Checkpointer leaves the whole index at a stop where much was appended", () => {
  const { disk, advance, store, checkpointer, put } = setUp();
  put(50_000, 50_000);
  advance(2000);
  const first = disk.contents("index.cairn");
  put(10_000, 50_000);
  advance(2000);
  expect(disk.contents("index.cairn").subarray(0, first.length)).toEqual(first);
  checkpointer.stop();
  expect(store.checkpointRevision()).toBe(store.revision());
  expect(disk.contents("index.cairn").subarray(0, first.length)).not.toEqual(first);
});

test("Checkpointer writes the last changes at a stop and nothing after it", () => {
  const { disk, advance, store, database, checkpointer, put } = setUp();
  put(3000);
  database.commitNow();
  checkpointer.stop();
  expect(store.checkpointRevision()).toBe(store.revision());
  expect(disk.exists("index.cairn")).toBe(true);
  const last = store.checkpointRevision();
  put(10_000);
  advance(100_000);
  expect(store.checkpointRevision()).toBe(last);
});
