import { expect, test } from "bun:test";
import { memberPaths } from "../../base/member-paths.ts";
import { FaultDisk, PowerCut } from "../../io/testing/fault-disk.ts";
import { newestSnapshotFile } from "../../wal/index.ts";
import { WitnessMemory } from "./witness-memory.ts";

const PATHS = memberPaths("/data", "");
const FIRST = { voters: "1,2", series: "first/", generation: 3, number: 7 };
const SECOND = { ...FIRST, series: "second/", generation: 4, number: 0 };
const OUTDATED = { ...FIRST, series: null };

function newDisk() {
  const disk = new FaultDisk();
  disk.makeDirectory(PATHS.snapshotDirectory);
  for (const directory of ["/", "/data", PATHS.memberDirectory]) disk.syncDirectory(directory);
  return disk;
}

/** Deletes what every start of release 0.16.0 deletes, and lets the deletion reach the disk. */
function rollBack(disk) {
  for (const name of disk.list(PATHS.snapshotDirectory)) {
    if (name.endsWith(".snap.tmp")) disk.remove(`${PATHS.snapshotDirectory}/${name}`);
  }
  disk.syncDirectory(PATHS.snapshotDirectory);
}

function readAfterStart(disk) {
  newestSnapshotFile(disk, PATHS.snapshotDirectory, () => true);
  return new WitnessMemory(disk, PATHS).read();
}

test("a rollback makes a member forget its series, but not its generation", async () => {
  const disk = newDisk();
  await new WitnessMemory(disk, PATHS).write(FIRST);
  expect(readAfterStart(disk)).toEqual(FIRST);
  rollBack(disk);
  expect([readAfterStart(disk), readAfterStart(disk)]).toEqual([OUTDATED, OUTDATED]);
  await new WitnessMemory(disk, PATHS).write(SECOND);
  expect(readAfterStart(disk)).toEqual(SECOND);
});

test.each([
  ["at first", null, [null, SECOND]],
  ["after a rollback", FIRST, [OUTDATED, { ...SECOND, series: null }, SECOND]],
])("a power cut during a write %s leaves a safe position", async (_, earlier, allowed) => {
  for (let steps = 0, isWritten = false; !isWritten; steps++) {
    for (let seed = 1; seed <= 8; seed++) {
      const disk = newDisk();
      if (earlier !== null) await new WitnessMemory(disk, PATHS).write(earlier);
      rollBack(disk);
      disk.crashAfter = disk.operationCount + steps;
      try {
        await new WitnessMemory(disk, PATHS).write(SECOND);
        isWritten = true;
      } catch (error) {
        expect(error).toBeInstanceOf(PowerCut);
      }
      disk.crash(seed);
      expect(isWritten ? [SECOND] : allowed).toContainEqual(readAfterStart(disk));
    }
  }
});

test("a running member restores the empty file if a cleanup has deleted it", async () => {
  const disk = newDisk();
  const memory = new WitnessMemory(disk, PATHS);
  await memory.write(FIRST);
  disk.remove(`${PATHS.snapshotDirectory}/witness-is-current.snap.tmp`);
  await memory.write({ ...FIRST, number: 8 });
  expect(readAfterStart(disk)).toEqual({ ...FIRST, number: 8 });
});
