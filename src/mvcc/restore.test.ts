import { expect, mock, spyOn, test } from "bun:test";
import { utf8 } from "../base/bytes.ts";
import { META_SCHEDULED_COMPACTION, revisionKey } from "../database/index.ts";
import { runPaced, stepsOf, unitsOf, withBudget } from "../io/testing/with-budget.ts";
import { KeyArena } from "./key-index/key-arena.ts";
import { StoreLoader } from "./restore.ts";
import { checkpointSegment, checkpointSource } from "./testing/checkpoint-bytes.ts";
import { ALL_KEYS, newTestStore, numbered } from "./testing/test-store.ts";

function finished(loader) {
  runPaced(
    stepsOf(() => loader.step()),
    15,
    10,
  );
  return loader;
}

test.each([false, true])(
  "rows that the caller adds give the same state (with a checkpoint: %p)",
  (hasCheckpoint) => {
    const { database, store, put, remove } = newTestStore();
    put(["a", "b", "c"], 1, 7n);
    put("a");
    const checkpoint = hasCheckpoint ? checkpointSource(checkpointSegment(store)) : undefined;
    remove("b");
    database.commitNow();
    const loader = new StoreLoader({ database, checkpoint });
    database.forEach("key", (key, value) => loader.addRow(key, value));
    const visit = mock();
    runPaced(stepsOf(() => loader.step() && loader.leaseStep(visit)));
    expect(visit.mock.calls).toEqual([[utf8("c"), 7n]]);
    expect(["a", "b", "x"].map((key) => loader.hasKey(utf8(key)))).toEqual([true, false, false]);
    const rows = [
      ["a", 3, 0],
      ["a", 2, 0],
      ["a", 3, 1],
      ["x", 0, 0],
    ];
    expect(rows.map(([key, main, sub]) => loader.isLatestRow(utf8(key), main, sub))).toEqual([
      true,
      false,
      false,
      false,
    ]);
    expect(loader.core(database).index.revisionCount()).toBe(5);
    loader.discard();
    expect(loader.hasKey(utf8("a"))).toBe(false);
  },
);

test("invalid rows and calls out of order are rejected", () => {
  const { database, store, put } = newTestStore();
  database.put("meta", META_SCHEDULED_COMPACTION, new Uint8Array(7));
  const loader = new StoreLoader({ database });
  expect(loader.compactRevision).toBe(-1);
  expect(() => loader.addRow(utf8("key"), utf8(""))).toThrow("not a valid revision");
  expect(() => loader.addRow(revisionKey(2, 1, false), Uint8Array.of(0x10, 1))).toThrow(
    "2.1 cannot be read",
  );
  for (const method of ["core", "leaseStep"])
    expect(() => loader[method]()).toThrow("all rows are read");
  expect(() => loader.raiseTo(9)).toThrow("a loaded store");
  finished(loader).raiseTo(1);
  expect(() => loader.step()).toThrow("is done");
  expect(() => loader.raiseTo(0)).toThrow("a loaded store");
  put("a");
  expect(() => store.replaceBy(loader)).toThrow("not older");
});

test("a received state ends the open transaction and all pins", () => {
  const { database, store, put } = newTestStore();
  put("a");
  const loader = finished(new StoreLoader({ database }));
  loader.raiseTo(50);
  const [pin, settled] = [store.pinHistory(), mock()];
  store.beginTransaction().put(utf8("b"), utf8(""), 0n);
  store.whenSettled(settled);
  expect(pin.isLost()).toBe(false);
  store.replaceBy(loader);
  expect([
    pin.isLost(),
    settled.mock.calls.length,
    store.compactRevision(),
    store.isCompacting(),
  ]).toEqual([true, 1, 50, false]);
  store.scheduleCompaction(put("c"));
  expect([store.isCompactionPinned(), store.count(...ALL_KEYS, 51)]).toEqual([false, 2]);
  store.discard();
  expect(store.keyCount()).toBe(0);
});

test("rows, compacted revisions and leases are loaded in steps", () => {
  const { database, store, put } = newTestStore();
  for (let i = 0; i < 2; i++) put(numbered(450), 1, 7n);
  store.scheduleCompaction(3);
  const loader = finished(new StoreLoader({ database }));
  expect(
    runPaced(
      stepsOf(() => loader.leaseStep(() => {})),
      2,
      10,
    ).units,
  ).toBeWithin(450, 460);
  const [onLoadStep, onLease] = [mock(), mock()];
  expect(newTestStore({ database, onLoadStep, onLease }).store.indexSize().revisions).toBe(450);
  expect(onLease).toHaveBeenCalledTimes(450);
  expect(onLoadStep.mock.calls.length).toBeWithin(4, 8);
});

test.each([
  [3, 7],
  [4, 5],
  [5, 4],
  [6, 3],
])(
  "after a compaction at %i, a load has %i revisions, from the rows or an earlier checkpoint",
  (revision, revisions) => {
    const { database, store, put, remove, compact } = newTestStore();
    put(["a", "b", "c"]);
    put("b");
    remove("a");
    put(["a", "c"]);
    put("c");
    const file = checkpointSegment(store);
    compact(revision);
    for (const bytes of [file, file.subarray(1)]) {
      const loaded = newTestStore({ database, checkpoint: checkpointSource(bytes) }).store;
      expect([loaded.indexSize().revisions, loaded.openedWith?.revision]).toEqual([
        revisions,
        bytes === file ? 6 : undefined,
      ]);
      const options = { revision, limit: 0 };
      expect(loaded.range(...ALL_KEYS, options)).toEqual(store.range(...ALL_KEYS, options));
    }
  },
);

test.each([
  [7, 1],
  [8, 0],
])("with the hash seed %i, two chosen keys collide %i times, and stay apart", (hashSeed, count) => {
  const { database, store, put } = newTestStore();
  put("0pmy85g");
  for (const checkpoint of [undefined, checkpointSource(checkpointSegment(store))]) {
    const loaded = newTestStore({ database, checkpoint, hashSeed }).store;
    expect(loaded.getRecord(utf8("0pmy85g"))).toBeDefined();
    using comparisons = spyOn(KeyArena.prototype, "equals");
    expect([loaded.getRecord(utf8("0dx3suc")), comparisons.mock.calls.length]).toEqual([
      undefined,
      count,
    ]);
  }
});

test("a load that pauses everywhere prunes all keys, and allocates nothing for swept deletions", () => {
  const { database, store, put, remove, compact } = newTestStore();
  put([..."abcxyz"]);
  compact(remove([..."xyz"]));
  store.scheduleCompaction(put([..."abc"]));
  const loader = new StoreLoader({ database });
  while (!withBudget(0, () => loader.step()));
  const { index } = loader.core(database);
  expect([index.revisionCount(), index.idLimit()]).toEqual([3, 4]);
});

test("added rows that the checkpoint already has are not read", () => {
  const { database, store, put } = newTestStore();
  put("a");
  const loader = new StoreLoader({
    database,
    checkpoint: checkpointSource(checkpointSegment(store)),
  });
  expect(unitsOf(() => loader.addRow(revisionKey(2, 0, false), utf8("?")))).toBe(0);
});
