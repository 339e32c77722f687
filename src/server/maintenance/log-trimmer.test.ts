import { expect, test } from "bun:test";
import { MemberInstruments } from "../../api/index.ts";
import type { Database } from "../../database/index.ts";
import { openTestDatabase } from "../../database/testing/open-test-database.ts";
import { FaultDisk } from "../../io/testing/fault-disk.ts";
import { RecordingLogger } from "../../io/testing/recording-logger.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { readSnapshotFiles, type WriteAheadLog } from "../../wal/index.ts";
import { DatabaseCommitter } from "../background/database-committer.ts";
import { LogTrimmer, type LogTrimmerLimits } from "./log-trimmer.ts";

const DIRECTORY = "/snap";

class RecordingLog {
  sizeBytes = 0;
  segmentBytesMax = 64_000_000;
  /** Last entry and size of each completed segment. */
  readonly completed: [number, number][] = [];
  readonly marks: [number, number][] = [];
  readonly released: number[] = [];

  saveSnapshotMark(index: number, term: number): void {
    this.marks.push([index, term]);
  }

  bytesBetween(after: number, through: number): number {
    const within = this.completed.filter(([last]) => last > after && last <= through);
    return within.reduce((sum, [, bytes]) => sum + bytes, 0);
  }

  releaseBefore(index: number): string[] {
    this.released.push(index);
    return index > 0 ? ["0000000000000000.wal"] : [];
  }
}

function setup(limits: Partial<LogTrimmerLimits> = {}, snapshotIndex = 0) {
  const disk = new FaultDisk();
  disk.makeDirectory(DIRECTORY);
  const clock = new SimClock();
  const database: Database = openTestDatabase(disk);
  const wal = new RecordingLog();
  const logger = new RecordingLogger();
  const state = { applied: snapshotIndex, neededAfter: Number.POSITIVE_INFINITY };
  const reader = { neededAfter: () => state.neededAfter };
  const options = { intervalMs: 100, writesMax: 1000 };
  const committer = new DatabaseCommitter(database, clock, new MemberInstruments(), options);
  const trimmer = new LogTrimmer({
    disk,
    instruments: new MemberInstruments(),
    clock,
    logger,
    database,
    committer,
    hasPeers: () => true,
    snapshotIndex,
    snapshotDirectory: DIRECTORY,
    wal: wal as unknown as WriteAheadLog,
    appliedIndex: () => state.applied,
    logReaders: [reader],
    applied: () => ({
      index: state.applied,
      term: 3,
      memberId: 1n,
      clusterId: 2n,
      configuration: { voters: [1n], learners: [] },
    }),
    limits: {
      entriesPerSnapshot: 10,
      catchupEntries: 5,
      snapshotFilesMax: 5,
      walSegmentsMax: 5,
      ...limits,
    },
  });
  const apply = (count: number) => {
    for (let i = 0; i < count; i++) database.setApplied(++state.applied, 3);
    trimmer.onApplied();
  };
  const files = () => {
    return readSnapshotFiles(disk, DIRECTORY).map(({ content }) => {
      return typeof content === "string" ? content : content.index;
    });
  };
  return { disk, clock, database, wal, logger, trimmer, apply, files, state, reader };
}

test("LogTrimmer keeps the segments that a reader of the log needs", () => {
  const { clock, wal, apply, state } = setup();
  state.neededAfter = 2;
  apply(10);
  state.neededAfter = 14;
  clock.advance(1000);
  apply(10);
  expect(wal.released).toEqual([3, 15]);
});

test.each([
  ["releases the log that a backup archive lacks", false, 9],
  ["keeps the log that a synced archive lacks", true, 5],
])("on a full disk, LogTrimmer %s", (_, isEssential, firstKept) => {
  const { wal, trimmer, apply, state, reader } = setup();
  Object.assign(reader, { holder: "archive", isEssential: () => isEssential });
  state.neededAfter = 4;
  apply(8);
  wal.completed.push([3, 2_000_000], [7, 2_000_000]);
  wal.latestSegmentBytes = 0;
  expect(trimmer.releasableBytes(["archive"])).toBe(isEssential ? 2_000_000 : 4_000_000);
  trimmer.release(["archive"], () => {});
  expect(wal.released).toEqual([firstKept]);
});

test("LogTrimmer saves a snapshot after so many entries, and keeps the catch-up distance", () => {
  const { clock, wal, logger, apply, files } = setup();
  apply(9);
  expect(wal.marks).toEqual([]);
  apply(1);
  expect(wal.marks).toEqual([[10, 3]]);
  expect(wal.released).toEqual([5]);
  clock.advance(1000);
  apply(9);
  expect(wal.marks.length).toBe(1);
  apply(1);
  expect(wal.marks.at(-1)).toEqual([20, 3]);
  expect(wal.released).toEqual([5, 15]);
  expect(files()).toEqual([20, 10]);
  expect(logger.messages()).toEqual([
    ...["triggering snapshot", "saved snapshot to disk", "purged"],
    ...["triggering snapshot", "saved snapshot to disk", "purged"],
  ]);
});

test("LogTrimmer removes segments only once the database and then the snapshot file are durable", () => {
  const { disk, wal, database, apply, files } = setup();
  disk.syncMode = "step";
  apply(10);
  // Entries are applied while the commit runs. The mark names the committed one.
  apply(7);
  expect(wal.marks).toEqual([]);
  expect(wal.released).toEqual([]);
  while (disk.outstandingSyncs > 0) {
    expect(wal.released).toEqual([]);
    disk.step();
  }
  expect(files()).toEqual([10]);
  expect(wal.marks).toEqual([[10, 3]]);
  expect(database.appliedIndex()).toBe(17);
});

test("LogTrimmer saves a postponed snapshot even if no further entry is applied", () => {
  const { clock, trimmer, apply, files } = setup();
  apply(10);
  apply(10);
  expect([files(), trimmer.isPending()]).toEqual([[10], true]);
  clock.advance(1000);
  expect([files(), trimmer.isPending()]).toEqual([[20, 10], false]);
});

test("LogTrimmer saves at most one snapshot a second under a flood", () => {
  const { clock, wal, apply } = setup({ catchupEntries: 0 });
  for (let i = 0; i < 50; i++) {
    apply(20);
    clock.advance(100);
  }
  expect(wal.marks.length).toBeGreaterThanOrEqual(5);
  expect(wal.marks.length).toBeLessThanOrEqual(6);
});

test("LogTrimmer never asks for a negative index", () => {
  const { wal, apply } = setup({ catchupEntries: 5000 });
  apply(10);
  expect(wal.released).toEqual([0]);
});

test("LogTrimmer saves a snapshot right after the members changed, also within the second", () => {
  const { trimmer, apply, files, disk } = setup();
  trimmer.noteMembers();
  apply(1);
  expect(files()).toEqual([1]);
  apply(1);
  expect(files()).toEqual([1]);
  disk.syncMode = "step";
  trimmer.noteMembers();
  apply(1);
  // A membership change that is applied while a snapshot is being saved gets its own snapshot.
  trimmer.noteMembers();
  apply(1);
  while (disk.step());
  expect(files()).toEqual([4, 3, 1]);
});

test("LogTrimmer saves a snapshot when large entries fill a segment", () => {
  const { wal, apply, files } = setup();
  wal.completed.push([1, 500_000], [2, 500_000]);
  apply(1);
  expect(files()).toEqual([]);
  apply(1);
  expect(files()).toEqual([2]);
});

test("LogTrimmer counts from the newest snapshot file, however often the member restarts", () => {
  const { apply, files } = setup({}, 100);
  apply(9);
  expect(files()).toEqual([]);
  apply(1);
  expect(files()).toEqual([110]);
});

test.each([
  [2, [40, 30]],
  [0, [40, 30, 20, 10]],
])("LogTrimmer keeps %p snapshot files, 0 for all", (snapshotFilesMax, left) => {
  const { clock, apply, files } = setup({ snapshotFilesMax });
  for (let i = 0; i < 4; i++) {
    apply(10);
    clock.advance(1000);
  }
  expect(files()).toEqual(left);
});

test("LogTrimmer keeps the whole log where no segment may be removed", () => {
  const { wal, apply } = setup({ walSegmentsMax: 0 });
  apply(10);
  expect(wal.marks).toEqual([[10, 3]]);
  expect(wal.released).toEqual([]);
});

test("LogTrimmer makes room on a disk that has none left for a snapshot file", () => {
  const { disk, wal, apply, logger, files } = setup();
  disk.inject({
    operation: "write",
    pathIncludes: ".snap",
    effect: { kind: "fail", code: "ENOSPC" },
  });
  apply(10);
  expect(files()).toEqual([]);
  expect(wal.released).toEqual([5]);
  expect(logger.messages()[1]).toStartWith("failed to save a snapshot file");
});

test("LogTrimmer survives files that cannot be removed", () => {
  const { disk, clock, apply, logger, files } = setup({ snapshotFilesMax: 1 });
  apply(10);
  clock.advance(1000);
  disk.inject({ operation: "remove", effect: { kind: "fail", code: "EIO" } });
  apply(10);
  expect(logger.messages()).toContain("failed to purge old files");
  expect(files()).toEqual([20, 10]);
  clock.advance(1000);
  apply(10);
  expect(files()).toEqual([30]);
});

test("LogTrimmer leaves a snapshot file of the last entry at a stop, where there are many since the last", () => {
  const { trimmer, apply, files, disk, logger } = setup({ entriesPerSnapshot: 10_000 });
  let ended = 0;
  const end = () => {
    ended++;
  };
  apply(400);
  trimmer.stop();
  trimmer.commitLast(() => trimmer.saveLast(end));
  expect([ended, files()]).toEqual([1, []]);
  apply(200);
  trimmer.commitLast(() => trimmer.saveLast(end));
  expect([ended, files()]).toEqual([2, [600]]);
  apply(1000);
  disk.inject({ operation: "sync", pathIncludes: ".snap", effect: { kind: "fail", code: "EIO" } });
  trimmer.commitLast(() => trimmer.saveLast(end));
  expect([ended, files()]).toEqual([3, [600]]);
  expect(JSON.stringify(logger)).toContain("failed to save a snapshot file");
});

test("a log in memory is trimmed by its size, without a pause between snapshots", () => {
  const { apply, wal, disk } = setup({
    entriesPerSnapshot: 1000,
    catchupEntries: 0,
    bytesMax: 2_000_000,
  });
  wal.completed.push([2, 2_000_000], [4, 2_000_000]);
  for (let count = 0; count < 4; count++) {
    apply(1);
    while (disk.step());
  }
  expect(wal.released).toEqual([2, 4]);
});
