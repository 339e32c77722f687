import { expect, test } from "bun:test";
import { FaultDisk } from "../../../src/io/testing/fault-disk.ts";
import { StateFixture } from "../../../src/server/snapshots/testing/state-fixture.ts";
import { putKey } from "../../../src/server/testing/stand-ins.ts";
import { isAtRest, rowsFingerprint } from "./state-fingerprint.ts";

test("rows are compared only when the commit that removes compacted ones is over", () => {
  const disk = new FaultDisk();
  disk.makeDirectory("/data");
  const member = new StateFixture(disk);
  const { store, storage } = member.state;
  for (const value of ["old", "new"]) putKey(store, "k", value);
  expect(isAtRest(member)).toBe(false);
  member.commit();
  expect(rowsFingerprint(member)).toStartWith("2 rows");
  disk.syncMode = "step";
  store.scheduleCompaction(store.revision());
  expect(isAtRest(member)).toBe(false);
  while (store.isCompacting()) store.compactionStep(10);
  expect(isAtRest(member)).toBe(false);
  storage.database.commit();
  // Nothing is left to write, and the removed row is still seen.
  expect(storage.database.pendingWrites()).toBe(0);
  expect(isAtRest(member)).toBe(false);
  expect(() => rowsFingerprint(member)).toThrow("at rest");
  member.settle();
  expect(rowsFingerprint(member)).toStartWith("1 rows");
});
