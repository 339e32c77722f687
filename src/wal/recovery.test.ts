import { expect, mock, spyOn, test } from "bun:test";
import { runSteps } from "../base/budget.ts";
import { ENTRY_MEMBERSHIP } from "../base/entry-kind.ts";
import { OWN_RELEASE } from "../base/releases.ts";
import { FaultFile } from "../io/testing/fault-file.ts";
import { membershipEntriesAfter } from "./entries-after.ts";
import { LogReader } from "./log-reader.ts";
import { seemsWithoutMembershipChange } from "./membership-look.ts";
import {
  listSegments,
  makeLogDurable,
  newestSnapshotMark,
  readEntries,
  recoverLog,
} from "./recovery.ts";
import { RESTART_POINT } from "./restart-point.ts";
import { segmentFileBytes } from "./segment-list.ts";
import { segmentName } from "./segment-name.ts";
import { purgeSnapshotFiles, readSnapshotFiles, saveSnapshotFile } from "./snapshot-file.ts";
import { cutAt, DIRECTORY, entryAt, flipped, TestLog, withHeader } from "./testing/test-log.ts";
import { WalDamage } from "./wal-damage.ts";
import { WriteAheadLog } from "./write-ahead-log.ts";

const indexes = ({ entries }) => entries.map(({ index }) => index);

/** Returns the number of reads during `run`. */
function readsOf(run) {
  using reads = spyOn(FaultFile.prototype, "readAt");
  run();
  return reads.mock.calls.length;
}

test.each([1032, 4096])(
  "with segments of %d bytes, a start returns the entries after any index up to the applied one",
  (segmentBytes) => {
    const world = new TestLog({ segmentBytes });
    const entries = Array.from({ length: 8 }, (_, i) => entryAt(i + 1, i + 1));
    for (const entry of entries)
      world.write([entry], entry.index % 3 === 1 ? entry.index : undefined);
    world.log.close();
    for (let applied = 0; applied <= 8; applied++) {
      for (let from = 0; from <= applied; from++) {
        expect(world.recover(applied, from)).toMatchObject({
          previous: { index: from, term: from },
          entries: entries.slice(from),
          hardState: { commit: 7 },
        });
      }
    }
    expect(world.openFiles()).toEqual([]);
  },
);

test("a start goes back over many blocks, but not over a corrupt header or replaced entries", () => {
  const long = new TestLog({ segmentBytes: 200_000 }).commit(5, 30_000).write([], 5).commit(1);
  expect(indexes(long.recover(6, 1))).toEqual([2, 3, 4, 5, 6]);
  for (const change of [flipped(504), withHeader(504, { lastTerm: 7 })]) {
    const world = new TestLog().commit(4);
    world.log.close();
    expect(indexes(world.edit(change).recover(4, 0))).toEqual([3, 4]);
  }
  const replaced = new TestLog()
    .write([1, 2, 3].map((index) => entryAt(index)))
    .write([entryAt(2)])
    .commit(2);
  expect(indexes(replaced.recover(4, 0))).toEqual([3, 4]);
});

test("a start reads back only as far as the segments exist and have 8 MiB together", () => {
  const world = new TestLog({ segmentBytes: 1032 }).commit(10);
  world.log.releaseBefore(4);
  const firstWith = (segmentBytes) => {
    using _sizes = spyOn(FaultFile.prototype, "sizeBytes").mockReturnValue(segmentBytes);
    return world.recover(9, 0).entries[0].index;
  };
  expect([1032, 4 << 20, (4 << 20) + 1].map(firstWith)).toEqual([4, 7, 10]);
});

test("a restart point spares a start and the quick look the headers before it", () => {
  const world = new TestLog({ segmentBytes: 200_000 }).commit(30, 5000);
  const { disk, log } = world;
  const isQuick = (index) => {
    const start = readsOf(() => readEntries(disk, DIRECTORY, index));
    const look = readsOf(() =>
      expect(seemsWithoutMembershipChange(disk, DIRECTORY, index, 30)).toBe(true),
    );
    expect(look < 20).toBe(start < 20);
    return start < 20;
  };
  const isQuickAfterMark = (index) => {
    log.saveSnapshotMark(index, 1);
    world.write([]);
    return isQuick(30);
  };
  // A batch with a mark is saved once a later mark covers all entries before it.
  expect([28, 29].map(isQuickAfterMark)).toEqual([false, false]);
  world.commit(2);
  expect([isQuickAfterMark(30), isQuick(29)]).toEqual([true, false]);
  disk.remove(`${DIRECTORY}/${RESTART_POINT}`);
  log.close();
  expect(isQuick(32)).toBe(true);
});

test("the headers of small batches are skipped and revisited with few reads", () => {
  const world = new TestLog({ segmentBytes: 32_768 }).commit(100);
  expect(readsOf(() => world.recover(100, 5))).toBeLessThan(20);
});

test("a restart point that names a replaced batch is ignored", () => {
  const world = new TestLog().commit(4);
  world.log.close();
  world.edit(withHeader(0, { offset: 1600 }), `${DIRECTORY}/${RESTART_POINT}`);
  expect(indexes(world.recover(3))).toEqual([4]);
});

test.each([
  ["a start", 5, ({ options }) => WriteAheadLog.open(options, 0)],
  ["a tool", 1_100_000, ({ disk }) => makeLogDurable(disk, DIRECTORY)],
])("%s makes a last batch durable whose sync had failed", (_, bytes, run) => {
  const world = new TestLog();
  world.disk.inject({ operation: "sync", effect: { kind: "fail", code: "EIO" } });
  world.commit(1, bytes).disk.kill();
  world.disk.refuse = mock(() => null);
  run(world);
  expect(world.disk.refuse.mock.calls.slice(-2)).toEqual([
    ["sync", world.path()],
    ["sync-directory", DIRECTORY],
  ]);
  world.disk.crash(1);
  expect(world.verify()).toMatchObject({ verdict: "clean", lastIndex: 1 });
});

test("a start after a clean stop writes nothing", () => {
  const { disk, log, options } = new TestLog().commit(1);
  log.close();
  const { operationCount } = disk;
  WriteAheadLog.open(options, 0);
  expect(disk.operationCount).toBe(operationCount);
});

test("the latest snapshot mark is the first one with the highest index", () => {
  const world = new TestLog().commit(3);
  expect(newestSnapshotMark(world.disk, DIRECTORY)).toBeNull();
  for (const [term, index] of [1, 3, 3, 2].entries()) world.log.saveSnapshotMark(index, term);
  expect(newestSnapshotMark(world.write([]).disk, DIRECTORY)).toEqual({ index: 3, term: 1 });
});

test("membership changes are returned only if the log continues from the given entry", () => {
  const change = entryAt(2, 1, 5, ENTRY_MEMBERSHIP);
  const world = new TestLog().commit(1).write([change]).commit(1);
  const after = (index, term) => membershipEntriesAfter(world.disk, DIRECTORY, { index, term });
  expect([after(1, 1), after(2, 1), after(1, 2), after(7, 3)]).toEqual([[change], [], null, []]);
  world.log.replaceBySnapshot(9, 1);
  world.write([]);
  expect(after(1, 1)).toBeNull();
});

test.each([
  ["a corrupt directory", flipped(460)],
  ["a misplaced batch", withHeader(504, { number: 9 })],
  ["too many records", withHeader(504, { recordCount: 99 })],
  ["a truncated batch", cutAt(700)],
])("the quick look gives up at %s", (_, change) => {
  const { disk } = new TestLog().commit(2).edit(change);
  expect(seemsWithoutMembershipChange(disk, DIRECTORY, 0, 0)).toBe(false);
});

test("the beginning of a new log is durable", () => {
  const beginning = {
    entries: [entryAt(1), entryAt(2, 3)],
    hardState: { term: 3, vote: 0n, commit: 2 },
  };
  for (let seed = 0; seed < 5; seed++) {
    const world = new TestLog({}, beginning);
    expect([world.log.lastIndex(), world.log.syncedIndex()]).toEqual([2, 2]);
    world.disk.crash(seed);
    expect(world.recover()).toMatchObject(beginning);
  }
});

test("whatever only reads the log needs no write access, and closes what it opens", () => {
  const world = new TestLog({ segmentBytes: 1032 }).commit(8);
  const { disk, log } = world;
  saveSnapshotFile(
    disk,
    DIRECTORY,
    { index: 1, term: 1, memberId: 5n, clusterId: 6n, configuration: { voters: [], learners: [] } },
    () => {},
  );
  log.close();
  world.edit(flipped(415));
  const open = spyOn(disk, "open");
  expect([
    world.verify().lastIndex,
    readEntries(disk, DIRECTORY, 4).entries.length,
    runSteps(log.scrub()).length,
    runSteps(new LogReader(disk, DIRECTORY, 7).read(8)).length,
    seemsWithoutMembershipChange(disk, DIRECTORY, 4, 8),
    segmentFileBytes(disk, DIRECTORY, segmentName(0, 1)),
    readSnapshotFiles(disk, DIRECTORY).length,
  ]).toEqual([8, 4, 1, 1, true, 1032, 1]);
  expect([open.mock.calls.filter(([, options]) => !options.readOnly), world.openFiles()]).toEqual([
    [],
    [],
  ]);
});

test("segments are ordered by their sequence, however the directory lists them", () => {
  const names = [2, 0, 1].map((sequence) => segmentName(sequence, 1).file);
  const disk = { list: () => [...names, `${"0".repeat(16)}-${"f".repeat(16)}.wal`] };
  expect(listSegments(disk, DIRECTORY).map(({ sequence }) => sequence)).toEqual([0, 1, 2]);
});

test("a segment that begins right after a restart has the hard state and the last term", () => {
  const world = new TestLog({ segmentBytes: 1032 }).commit(3);
  world.log = WriteAheadLog.open(world.options, 3).log;
  world.log.requireRelease(OWN_RELEASE);
  world
    .write([])
    .write([entryAt(4)])
    .log.releaseBefore(4);
  expect(world.recover(3)).toMatchObject({
    previous: { index: 3, term: 1 },
    hardState: { term: 9, vote: 5n, commit: 3 },
  });
});

test("a start opens no segment before the first entry that it wants", () => {
  const world = new TestLog({ segmentBytes: 1032 }).commit(10);
  const open = spyOn(world.disk, "open");
  recoverLog(world.disk, DIRECTORY, 9, 3);
  expect(open.mock.calls.flat()).not.toContain(world.path(0));
});

test("the quick look finds a change between entries of other sizes", () => {
  const world = new TestLog().commit(10);
  world.write([entryAt(11, 1, 21), entryAt(12, 1, 3, ENTRY_MEMBERSHIP), entryAt(13)]);
  expect(
    [10, 11, 12].map((from) => seemsWithoutMembershipChange(world.disk, DIRECTORY, from, 13)),
  ).toEqual([false, false, true]);
});

test("the quick look passes the idle marks of older segments", () => {
  const world = new TestLog({ segmentBytes: 1032 }).commit(3);
  world.log.markSynced();
  expect(seemsWithoutMembershipChange(world.commit(1).disk, DIRECTORY, 0, 4)).toBe(true);
});

test("a start after a crash writes exactly the last batch again, a mebibyte at a time", () => {
  const { disk, log } = new TestLog().commit(1, 1_100_000);
  using writes = spyOn(FaultFile.prototype, "writeAt");
  makeLogDurable(disk, DIRECTORY);
  expect(writes.mock.calls.map(([, , length]) => length)).toEqual([
    2 ** 20,
    log.writtenBytes - 2 ** 20,
  ]);
});

test("copies of segments and snapshot files under longer names are ignored", () => {
  const { file } = segmentName(0, 1);
  const copies = [file, file.replace("wal", "snap")].flatMap((name) => [
    `${name}.bak`,
    `old-${name}`,
  ]);
  const disk = { list: () => [file, ...copies] };
  expect([listSegments(disk, DIRECTORY).length, readSnapshotFiles(disk, DIRECTORY)]).toEqual([
    1,
    [],
  ]);
});

test("corruption is reported with its consequence and the ways to recover", () => {
  const world = new TestLog().commit(2).edit(flipped(415));
  expect(() => world.recover()).toThrow(
    /acknowledged writes.*cairn util repair.*restore the latest snapshot/,
  );
});

test("a segment whose first batch is corrupt is passed exactly if all of its entries are applied", () => {
  const world = new TestLog({ segmentBytes: 1032 }).commit(5).edit(flipped(130));
  expect(world.verify()).toMatchObject({
    verdict: "clean",
    firstIndex: 4,
    previous: { index: 3, term: 1 },
  });
  expect(indexes(world.recover(3, 0))).toEqual([4, 5]);
  expect(() => world.recover(2)).toThrow(WalDamage);
});

test("a start removes the prepared segments of this release and of earlier ones", () => {
  const { disk, log } = new TestLog();
  log.close();
  const before = disk.list(DIRECTORY);
  for (const name of ["next.tmp", "unused.tmp"])
    disk.open(`${DIRECTORY}/${name}`, { create: true });
  recoverLog(disk, DIRECTORY, 0);
  expect(disk.list(DIRECTORY)).toEqual(before);
});

test("snapshot files are ordered latest first, however the directory lists them", () => {
  const names = [1, 2, 3].map((index) => segmentName(1, index).file.replace("wal", "snap"));
  const disk = { list: () => [names[1], names[2], names[0]], remove() {} };
  expect(purgeSnapshotFiles(disk, DIRECTORY, 1)).toEqual([names[1], names[0]]);
});

test("a start with little memory leaves the committed entries of any number of terms on disk", () => {
  const world = new TestLog({ loadedBytesMax: 0 });
  const termEnds = [];
  for (let index = 1; index <= 4; index++) {
    world.write([entryAt(index, index), entryAt(index + 1, index)], index);
    termEnds.push({ index, term: index });
    expect(recoverLog(world.disk, DIRECTORY, 0, 0, 0).recovered).toMatchObject({
      unloaded: { termEnds },
      entries: [entryAt(index + 1, index)],
    });
  }
  expect(world.write([], 5).write([], 5).recover().entries).toEqual([]);
});

test("a first batch with a sector of zeros is corrupt, because it was synced before it got its name", () => {
  const world = new TestLog().edit(withHeader(0, { bytes: 1024 }));
  expect(() => world.recover()).toThrow("does not match its checksum");
});

test("the check knows the last term of a log whose remaining segment has no entries", () => {
  const world = new TestLog().write([entryAt(1, 7)], 1);
  world.log.leaveSegment(world.path(), () => world.log.releaseBefore(2));
  expect(world.verify()).toMatchObject({
    verdict: "clean",
    firstIndex: 0,
    lastIndex: 1,
    lastTerm: 7,
  });
});

test("a start blames the segment whose first header is corrupt, and wipes nothing in the one before", () => {
  const world = new TestLog({ segmentBytes: 1032 }).commit(4);
  const { operationCount } = world.edit(flipped(9), world.path(1)).disk;
  expect(() => world.recover()).toThrow(`${world.path(1)} at offset 0`);
  expect(world.disk.operationCount).toBe(operationCount);
});

test("a mark whose last byte has changed is torn, and one more byte behind it is corruption", () => {
  const verdictWith = (...positions) => {
    const world = new TestLog().commit(2);
    world.log.markSynced();
    return world.edit(flipped(...positions)).verify().verdict;
  };
  expect([verdictWith(815), verdictWith(815, 816)]).toEqual(["torn", "damaged"]);
});
