import { expect, test } from "bun:test";
import { TreeCheck } from "../bbolt/index.ts";
import { removeChecksums } from "../bbolt/testing/edit-pages.ts";
import { FaultDisk, PowerCut } from "../io/testing/fault-disk.ts";
import { withBudget } from "../io/testing/with-budget.ts";
import type { Database, Scrub } from "./index.ts";
import { openTestDatabase } from "./testing/open-test-database.ts";

const ROWS = 60;
const value = (main: number) => new Uint8Array(main % 20 === 0 ? 9000 : 1000).fill(main);

/** Returns a database file as cairn 0.2.0 writes it. */
function earlierFile(): Uint8Array {
  const database = openTestDatabase();
  for (let main = 1; main <= ROWS; main++) database.appendRevision(main, 0, false, value(main));
  database.commitNow();
  const snapshot = database.openSnapshot();
  const content = new Uint8Array(snapshot.totalBytes);
  snapshot.read(content);
  removeChecksums(content);
  return content;
}

function scrub(database: Database): Scrub {
  const pass = database.beginScrub();
  for (let isDone = false; !isDone; database.commitNow()) {
    isDone = withBudget(100, () => pass.step());
  }
  return pass;
}

test("a power cut at any operation of adding checksums loses nothing and raises no alarm", () => {
  const content = earlierFile();
  let cuts = 0;
  for (let cutAfter = 1; cuts === cutAfter - 1; cutAfter++) {
    const disk = new FaultDisk();
    const file = disk.open("db", { create: true });
    file.writeAt(content, 0, content.length, 0);
    file.close();
    const database = openTestDatabase(disk);
    disk.crashAfter = disk.operationCount + cutAfter;
    try {
      expect(scrub(database).rewrittenPages).toBeGreaterThan(15);
    } catch (error) {
      if (!(error instanceof PowerCut)) throw error;
      cuts++;
    }
    disk.crash(cutAfter);
    const again = openTestDatabase(disk);
    scrub(again);
    expect(scrub(again).rewrittenPages).toBe(0);
    expect(new TreeCheck(again.openSnapshot().transaction).run()).toEqual([]);
    for (let main = 1; main <= ROWS; main++) {
      expect(Buffer.compare(again.getRevision(main, 0)!, value(main))).toBe(0);
    }
  }
  expect(cuts).toBeGreaterThan(15);
});

test("a frozen database starts no commit", () => {
  const database = openTestDatabase();
  database.appendRevision(1, 0, false, value(1));
  database.freeze();
  database.commit(() => expect.unreachable());
  expect(database.isCommitting()).toBe(false);
  expect(database.openSnapshot().rows(0, 0).next()).toBe(false);
});

test("a pass ends although rows are appended faster than it verifies them", () => {
  const database = openTestDatabase();
  let main = 0;
  const append = () => {
    for (let i = 0; i < 20; i++) database.appendRevision(++main, 0, false, value(1));
    database.commitNow();
  };
  append();
  const pass = database.beginScrub();
  let steps = 0;
  for (; steps < 50 && !withBudget(1, () => pass.step()); steps++) append();
  expect(steps).toBeLessThan(50);
  expect(pass.verifiedPages).toBeGreaterThan(7);
});
