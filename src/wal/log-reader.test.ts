// Reads committed entries back from a log that goes on, changes its mind about entries that were not
// committed, and spreads over many segments.
import { expect, spyOn, test } from "bun:test";
import { runSteps } from "../base/budget.ts";
import { FaultDisk } from "../io/testing/fault-disk.ts";
import { FaultFile } from "../io/testing/fault-file.ts";
import { SeededRandom } from "../io/testing/seeded-random.ts";
import { forEachSeed } from "../io/testing/test-seed.ts";
import { withBudget } from "../io/testing/with-budget.ts";
import type { Entry } from "../raft/index.ts";
import { LogReader, WriteAheadLog } from "./index.ts";
import { SegmentWriter } from "./segment-writer.ts";
import { entryAt, flipped, TestLog } from "./testing/test-log.ts";

const DIRECTORY = "/member/wal";
const METADATA = { memberId: 5n, clusterId: 6n };

test("LogReader returns each committed entry once, as it counts in the end", () => {
  forEachSeed(20, (seed) => {
    const random = new SeededRandom(seed);
    const disk = new FaultDisk();
    disk.makeDirectory("/member");
    const options = { disk, directory: DIRECTORY, segmentBytes: 512 + 8 * random.below(400) };
    const log = WriteAheadLog.create(options, METADATA);
    const entries: Entry[] = [];
    const read: Entry[] = [];
    let reader = new LogReader(disk, DIRECTORY, 0);
    let commit = 0;
    let term = 1;
    const readAll = (): void => {
      if (random.chance(0.2)) reader = new LogReader(disk, DIRECTORY, read.length);
      const applied = commit - random.below(2);
      while (read.length < applied) {
        const some = runSteps(reader.read(applied));
        if (some === null) throw new Error(`entry ${read.length + 1} is missing`);
        read.push(...some);
      }
    };
    for (let round = 0; round < 60; round++) {
      if (random.chance(0.2)) {
        // A new leader replaces entries that were not committed.
        term++;
        entries.length = commit + random.below(entries.length - commit + 1);
      }
      const added = Array.from({ length: random.below(5) }, (_, i) => {
        const data = new Uint8Array(random.below(100)).fill(random.below(256));
        return { term, index: entries.length + i + 1, kind: 0, data };
      });
      if (added.length === 0) continue;
      entries.push(...added);
      commit += random.below(entries.length - commit + 1);
      log.append(added, random.chance(0.7) ? { term, vote: 1n, commit } : null);
      log.flush(() => {});
      while (disk.step());
      if (random.chance(0.3)) readAll();
      // Whatever has been replaced, nothing follows the last entry.
      const atEnd = new LogReader(disk, DIRECTORY, entries.length);
      expect(runSteps(atEnd.read(entries.length + 1))).toBeNull();
    }
    readAll();
    expect(read).toEqual(entries.slice(0, read.length));
    expect(runSteps(new LogReader(disk, DIRECTORY, 0).read(0))).toEqual([]);
  });
});

test("LogReader has nothing of a log that begins later", () => {
  const disk = new FaultDisk();
  disk.makeDirectory("/member");
  const options = { disk, directory: DIRECTORY, segmentBytes: 1024 };
  const log = WriteAheadLog.create(options, METADATA);
  for (let index = 1; index <= 50; index++) {
    const entry = { term: 1, index, kind: 0, data: new Uint8Array(100) };
    log.append([entry], { term: 1, vote: 1n, commit: index });
    log.flush(() => {});
    while (disk.step());
  }
  const reader = new LogReader(disk, DIRECTORY, 0);
  expect(runSteps(reader.read(50))?.[0]?.index).toBe(1);
  expect(log.releaseBefore(30).length).toBeGreaterThan(0);
  expect(runSteps(reader.read(50))).toBeNull();
  expect(runSteps(new LogReader(disk, DIRECTORY, 2).read(50))).toBeNull();
  expect(runSteps(new LogReader(disk, DIRECTORY, 30).read(50))?.[0]?.index).toBe(31);
});

/** Returns all entries in (after, through] as "index:term", and null where the reader gives up. */
function readBetween({ disk }, after, through) {
  const reader = new LogReader(disk, DIRECTORY, after);
  const texts = [];
  while (reader.after < through && texts.at(-1) !== null) {
    texts.push(
      ...(runSteps(reader.read(through))?.map(({ index, term }) => `${index}:${term}`) ?? [null]),
    );
  }
  return texts;
}

test.each([
  ["intact", []],
  ["corrupt", [504]],
])(
  "entries are gone once a skipped batch has replaced them, if that batch is %s",
  (_, positions) => {
    const world = new TestLog()
      .write([entryAt(1), entryAt(2)])
      .write([entryAt(1, 2)])
      .write([], 1);
    expect(readBetween(world.edit(flipped(...positions)), 1, 2)).toEqual([null]);
    expect(readBetween(world.write([entryAt(2, 2)]), 1, 2)).toEqual(["2:2"]);
  },
);

test("a received snapshot ends the entries before it, but a mark of the database does not", () => {
  const world = new TestLog().commit(3);
  world.log.saveSnapshotMark(3, 1);
  expect(readBetween(world.write([]), 0, 2)).toEqual(["1:1", "2:1"]);
  world.write([entryAt(4)]).log.replaceBySnapshot(4, 2);
  world.write([entryAt(5, 2)], 5);
  expect([3, 4].map((after) => readBetween(world, after, 5))).toEqual([[null], ["5:2"]]);
});

test("a reader continues where an idle mark was, and leaves no file open", () => {
  const world = new TestLog();
  const reader = new LogReader(world.disk, DIRECTORY, 0);
  for (const index of [1, 2]) {
    world.commit(1).log.markSynced();
    expect(runSteps(reader.read(index))).toEqual([entryAt(index)]);
  }
  world.log.close();
  expect(world.openFiles()).toEqual([]);
});

test("a reader pauses between segments only if its budget is spent", () => {
  const world = new TestLog({ segmentBytes: 1032 });
  for (let index = 1; index <= 5; index++) world.write([entryAt(index)]);
  const isDone = (units) =>
    withBudget(units, () => new LogReader(world.disk, DIRECTORY, 0).read(5).next().done);
  expect([1, 100].map(isDone)).toEqual([false, true]);
});

test("one call reads about 4 MiB, and takes nothing for committed before it has seen the end", () => {
  const world = new TestLog();
  // Both batches stay in the first segment, as they would in a large one.
  using _fits = spyOn(SegmentWriter.prototype, "fits").mockReturnValue(true);
  world.write([entryAt(1), entryAt(2, 1, 4 << 20)], 1).write([entryAt(2, 2)]);
  const reader = new LogReader(world.disk, DIRECTORY, 0);
  expect([0, 1].map(() => runSteps(reader.read(2)))).toEqual([[entryAt(1)], [entryAt(2, 2)]]);
  world.log.leaveSegment(world.path(), () => {});
  expect(readBetween(world, 1, 2)).toEqual(["2:2"]);
});

test("a reader at the end of a large segment does not search all of its zeros", () => {
  const world = new TestLog().commit(1);
  world.disk.open(world.path()).preallocate(64e6);
  using reads = spyOn(FaultFile.prototype, "readAt");
  expect(readBetween(world, 0, 1)).toEqual(["1:1"]);
  expect(Math.max(...reads.mock.calls.map(([, , , position]) => position))).toBeLessThan(5e6);
});

test("an entry that a corrupt batch has replaced is not returned if no other batch follows", () => {
  const world = new TestLog().write([entryAt(1), entryAt(2)]).write([entryAt(1, 2)]);
  world.log.markSynced();
  expect(readBetween(world.edit(flipped(504)), 1, 2)).toEqual([null]);
});
