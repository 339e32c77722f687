import { expect, test } from "bun:test";
import { TreeCheck } from "../bbolt/index.ts";
import { FaultDisk, PowerCut } from "../io/testing/fault-disk.ts";
import { testShare } from "../io/testing/test-seed.ts";
import type { Database } from "./index.ts";
import { openTestDatabase } from "./testing/open-test-database.ts";
import { removeRevision } from "./testing/remove-revision.ts";

const ROWS = 90;
const VALUE_BYTES = testShare < 1 ? 150 : 700;
const value = (main: number, sub: number) => new Uint8Array(VALUE_BYTES).fill(main * 16 + sub);

/** Applies entry `index`, which writes `ROWS` rows and is spilled `spills` times. */
function applyEntry(database: Database, index: number, spills: number, afterSpill = () => {}) {
  database.holdCommits();
  for (let sub = 0; sub < ROWS; sub++) {
    database.appendRevision(index, sub, false, value(index, sub));
    if (sub % 20 !== 19 || sub >= spills * 20) continue;
    database.spillNow();
    afterSpill();
  }
  database.setApplied(index, 1);
  database.releaseCommits();
}

/** Checks that the durable state is a valid tree with all rows of its entries and no others. */
function expectWholeEntries(database: Database): number {
  const snapshot = database.openSnapshot();
  expect(new TreeCheck(snapshot.transaction).run()).toEqual([]);
  let count = 0;
  for (const rows = snapshot.rows(0, 0); rows.next(); count++) {
    expect(Buffer.compare(rows.value(), value(rows.main, rows.sub))).toBe(0);
  }
  const { appliedIndex } = snapshot;
  expect(count).toBe(appliedIndex * ROWS);
  snapshot.close();
  return appliedIndex;
}

test("a power cut at any operation of spilled entries leaves whole entries", () => {
  for (let cutAfter = 1, isCut = true; isCut; cutAfter++) {
    const disk = new FaultDisk();
    const database = openTestDatabase(disk);
    disk.crashAfter = disk.operationCount + cutAfter;
    let committed = 0;
    try {
      for (let index = 1; index <= 4; index++) {
        applyEntry(database, index, index);
        database.commitNow();
        committed = index;
      }
      isCut = false;
    } catch (error) {
      if (!(error instanceof PowerCut)) throw error;
    }
    disk.crash(cutAfter);
    expect(expectWholeEntries(openTestDatabase(disk))).toBeGreaterThanOrEqual(committed);
  }
});

test("spilled rows can be read, but are neither durable nor part of a snapshot", () => {
  const database = openTestDatabase(new FaultDisk());
  applyEntry(database, 1, 0);
  database.commitNow();
  applyEntry(database, 2, 4, () => {
    expect(database.pendingBytes()).toBe(0);
    expect(database.getRevision(2, 0)).toEqual(value(2, 0));
    expect(database.firstVolatile()).toBe(2);
    expect(expectWholeEntries(database)).toBe(1);
  });
  expect(database.volatileRows()).toBe(ROWS);
  database.commitNow();
  expect(database.volatileRows()).toBe(0);
  expect(expectWholeEntries(database)).toBe(2);
});

test("spills do not reuse pages that a compaction has freed since the last commit", () => {
  const disk = new FaultDisk();
  const database = openTestDatabase(disk);
  for (let main = 1; main <= 50; main++) database.appendRevision(main, 0, false, value(main, 0));
  database.commitNow();
  for (let main = 1; main <= 50; main++) removeRevision(database, main);
  applyEntry(database, 51, 4);
  disk.crash(1);
  const reopened = openTestDatabase(disk);
  for (let main = 1; main <= 50; main++) {
    expect(reopened.getRevision(main, 0)).toEqual(value(main, 0));
  }
});

test("a commit that is requested during an entry runs after it", () => {
  const database = openTestDatabase(new FaultDisk());
  let isCommitted = false;
  applyEntry(database, 1, 1, () => {
    database.commit(() => {
      isCommitted = true;
    });
    expect(isCommitted).toBe(false);
  });
  expect(isCommitted).toBe(true);
  expect(expectWholeEntries(database)).toBe(1);
});

test.each([7, 8])("%d spills of the same rows reuse each other's pages", (rounds) => {
  const disk = new FaultDisk();
  const database = openTestDatabase(disk);
  const writeLeases = (round) => {
    for (let id = 0; id < 200; id++) database.put("lease", Uint8Array.of(id), value(0, round));
  };
  writeLeases(0);
  database.commitNow();
  const sizeBytes = database.sizeBytes();
  database.holdCommits();
  for (let round = 1; round <= rounds; round++) {
    writeLeases(round);
    database.spillNow();
    expectWholeEntries(database);
  }
  expect(database.sizeBytes()).toBeLessThan(3.2 * sizeBytes);
  database.releaseCommits();
  database.commitNow();
  expectWholeEntries(database);
  disk.crash(1);
  expect(openTestDatabase(disk).get("lease", Uint8Array.of(7))).toEqual(value(0, rounds));
});
