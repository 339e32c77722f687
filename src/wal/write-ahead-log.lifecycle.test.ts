// Tests failures and stops at every step, and what the log reports about itself.
import { expect, mock, test } from "bun:test";
import { runSteps } from "../base/budget.ts";
import { OWN_RELEASE } from "../base/releases.ts";
import { DiskError } from "../io/index.ts";
import { SimClock } from "../io/testing/sim-clock.ts";
import { LogReader } from "./log-reader.ts";
import { segmentName } from "./segment-name.ts";
import { DIRECTORY, entryAt, TestLog } from "./testing/test-log.ts";
import { WriteAheadLog } from "./write-ahead-log.ts";

test.each(["immediate", "step"])(
  "whichever operation fails with %s syncs, nothing acknowledged is lost",
  (syncMode) => {
    for (let failAt = 0, count = 0; count >= failAt; failAt++) {
      const clock = new SimClock();
      const unprepared = mock();
      const world = new TestLog({ segmentBytes: 1032, clock, observer: { unprepared } });
      const { disk, log, failures } = world;
      count = 0;
      disk.syncMode = syncMode;
      disk.refuse = () => {
        expect(failures).toEqual([]);
        return count++ === failAt ? "EIO" : null;
      };
      const acknowledged = [];
      for (let index = 1; index <= 5; index++) {
        log.append([entryAt(index, 1, 100)], null);
        log.flush(() => acknowledged.push(entryAt(index, 1, 100)));
        while (disk.step());
      }
      expect(failures.length + unprepared.mock.calls.length).toBe(count > failAt ? 1 : 0);
      expect([acknowledged.length === 5, clock.pendingCount > 0]).toEqual(
        Array(2).fill(failures.length === 0),
      );
      disk.refuse = () => null;
      disk.crash(failAt);
      expect(world.recover().entries.slice(0, acknowledged.length)).toEqual(acknowledged);
    }
  },
);

test("a log that is closed at any step closes each file once, and calls nobody else back", () => {
  for (let steps = 0, hasMore = true; hasMore; steps++) {
    const clock = new SimClock();
    const world = new TestLog({ segmentBytes: 1032, clock }).commit(2);
    const { disk, log } = world;
    const done = mock();
    disk.syncMode = "step";
    world.commit(2).log.flush(done);
    for (let i = 0; i < steps; i++) hasMore = disk.step();
    done.mockClear();
    log.onClosed = mock();
    log.close();
    log.close();
    while (disk.step());
    expect([
      world.openFiles(),
      world.failures,
      done.mock.calls,
      log.onClosed.mock.calls,
      clock.pendingCount,
    ]).toEqual([[], [], [], [[]], 0]);
    expect(world.verify()).toMatchObject({ lastIndex: 4, closedInGoodOrder: true });
  }
});

test("closing syncs before each write, because a header proves that everything before it is durable", () => {
  const world = new TestLog();
  const [path, operations] = [world.path(), []];
  world.disk.syncMode = "step";
  world.commit(2).disk.refuse = (operation, each) => {
    if (each === path && operation !== "read") operations.push(operation);
    return null;
  };
  world.log.close();
  expect(operations).toEqual(["sync", "write", "sync", "write", "sync"]);
});

test("a log does not count as closed if the name of a new segment cannot be made durable", () => {
  const world = new TestLog({ segmentBytes: 1032 }).commit(3);
  world.disk.syncMode = "step";
  world.commit(1);
  while (world.path(-1) === world.path()) world.disk.step();
  world.disk.inject({ operation: "sync-directory", effect: { kind: "fail", code: "EIO" } });
  expect(() => world.log.close()).toThrow(DiskError);
  expect(world.verify()).toMatchObject({ verdict: "clean", closedInGoodOrder: false });
});

const CHANGES = [
  (log) => log.append([entryAt(2)], null),
  (log) => log.saveSnapshotMark(1, 1),
  (log) => log.replaceBySnapshot(7, 1),
  (log) => log.requireRelease(OWN_RELEASE),
  (log) => log.flush(() => expect.unreachable()),
];

test("a failed log ignores every change, and a closed one rejects it", () => {
  const world = new TestLog();
  const { disk, log } = world;
  disk.inject({ operation: "sync", effect: { kind: "fail", code: "EIO" } });
  world.commit(1);
  const state = () => [log.statistics(), log.lastIndex(), disk.operationCount];
  const before = state();
  for (const change of CHANGES) change(log);
  log.leaveSegment(world.path(), () => expect.unreachable());
  log.close();
  expect(state()).toEqual(before);
  for (const change of CHANGES) expect(() => change(log)).toThrow("a closed log");
});

test.each([
  ["entry 0 after 1", (log) => log.append([entryAt(0)], null)],
  ["entry 3 after 1", (log) => log.append([entryAt(3)], null)],
  ["entry kind 24", (log) => log.append([entryAt(2, 1, 0, 24)], null)],
  ["entry kind -1", (log) => log.append([entryAt(2, 1, 0, -1)], null)],
  ["term -1", (log) => log.append([entryAt(2, -1)], null)],
  ["term 0.5", (log) => log.append([entryAt(2, 0.5)], null)],
  ["index -1", (log) => log.saveSnapshotMark(-1, 1)],
  ["index 0.5", (log) => log.saveSnapshotMark(0.5, 1)],
  ["commit 2 beyond entry 1", (log) => log.append([], { term: 1, vote: 0n, commit: 2 })],
  ["mark 2 beyond entry 1", (log) => log.saveSnapshotMark(2, 1)],
])("what could not be read back is rejected: %s", (message, change) => {
  expect(() => change(new TestLog().commit(1).log)).toThrow(message);
});

test("a minimum release is recorded only if release 0.3.0 could not apply the entries anyway", () => {
  const written = (newestCommand) =>
    new TestLog({ releaseFor: () => ({ newestCommand, version: "9.0.0" }) }).commit(1);
  expect([26, 27].map((command) => written(command).log.writtenBytes > 216)).toEqual([false, true]);
  expect(() => written(250).recover()).toThrow("install cairn 9.0.0");
});

test("the log counts its work, and times each write, sync and cut", () => {
  const clock = new SimClock();
  const observer = { written: mock(), synced: mock(), cut: mock() };
  const world = new TestLog({ segmentBytes: 1032, clock, observer });
  const { disk, log } = world;
  disk.refuse = (operation) => {
    clock.stand({ write: 1, sync: 20 }[operation] ?? 0);
    return null;
  };
  world.commit(4);
  log.markSynced();
  log.markSynced();
  expect(log.statistics()).toEqual({
    writtenBytes: 4 * 216 + 288,
    entryCount: 4,
    batchCount: 4,
    syncCount: 5,
    cutCount: 1,
    markCount: 1,
    pendingBytes: 0,
    segmentCount: 2,
  });
  expect(
    [observer.written, observer.synced, observer.cut].map((each) => each.mock.lastCall),
  ).toEqual([[0.001, 216], [0.02], [0.021]]);
  world.commit(1).log.markSynced();
  log.append([entryAt(6)], null);
  expect(log.statistics()).toMatchObject({ markCount: 2, pendingBytes: 152 });
});

test("the sizes of segments are known by index, also after a restart", () => {
  // The segments begin with entries 1, 4, 5 and 8. The second one has grown for its only batch.
  const world = new TestLog({ segmentBytes: 1032 }).commit(3).commit(1, 1403).commit(4);
  for (const log of [world.log, WriteAheadLog.open(world.options, 8).log]) {
    expect([log.sizeBytes, log.latestSegmentBytes, log.segmentBytesMax]).toEqual([
      5096, 1032, 1032,
    ]);
    const ranges = [
      [-1, 99],
      [2, 3],
      [3, 4],
      [3, 6],
      [4, 7],
      [7, 99],
    ];
    expect(ranges.map((range) => log.bytesBetween(...range))).toEqual([
      4064, 1032, 2000, 2000, 1032, 0,
    ]);
    expect([504, 505, 1536, 1537, 3537, 1e9].map((bytes) => log.startOfLast(bytes))).toEqual([
      8, 5, 5, 4, 1, 1,
    ]);
  }
  expect([0, 3, 4, 7].map((index) => world.log.releaseBefore(index).length)).toEqual([0, 0, 1, 1]);
  expect(world.log.sizeBytes).toBe(2064);
});

test.each([
  ["idle", 0],
  ["syncing", 1],
])("a log that is %s leaves its current segment once", (_, running) => {
  const world = new TestLog().commit(1);
  const done = mock();
  world.disk.syncMode = "step";
  world.commit(running);
  for (let i = 0; i < 2; i++) {
    world.log.leaveSegment(world.path(), done);
    while (world.disk.step());
    expect([done.mock.calls.length, world.verify().segments.length]).toEqual([1, 2]);
  }
});

test.each([
  [
    "the disk is full",
    ({ disk }) => {
      disk.refuse = (operation) => (operation === "preallocate" ? "ENOSPC" : null);
    },
    300_000,
  ],
  [
    "a write is under way",
    (world) => {
      world.disk.syncMode = "step";
      world.commit(1);
    },
    300_000,
  ],
  ["the segment is small already", () => {}, 5],
])("there is no cut to the smallest segment if %s", (_, prepare, bytes) => {
  const world = new TestLog().commit(1, bytes);
  prepare(world);
  const done = mock();
  world.log.cutToSmallest(done);
  expect(done).toHaveBeenCalledTimes(1);
  expect([world.failures, world.log.statistics().cutCount]).toEqual([[], 0]);
});

test("a log stays in its segment if the disk has no room for another one", () => {
  const world = new TestLog();
  world.disk.capacityBytes = 4096;
  world.log.leaveSegment(world.path(), () => expect.unreachable());
  expect([world.commit(1).failures, world.log.syncedIndex()]).toEqual([[], 1]);
});

test("each quiet second ends with a mark, which does not count as a clean stop", () => {
  const clock = new SimClock();
  const world = new TestLog({ clock });
  for (const markCount of [1, 2]) {
    world.commit(1);
    clock.advance(1000);
    expect([world.log.statistics().markCount, world.verify().closedInGoodOrder]).toEqual([
      markCount,
      false,
    ]);
  }
});

test("a batch leaves room for a mark, and only one that needs more than its segment allocates space", () => {
  const after = (count, bytes) => {
    const world = new TestLog({ segmentBytes: 1032 }).commit(count);
    world.log.allocate = mock();
    world.commit(1, bytes);
    return [world.log.statistics().cutCount, world.log.allocate.mock.lastCall?.[1]];
  };
  expect([after(0, 435), after(0, 436), after(2, 5), after(2, 6)]).toEqual([
    [0, undefined],
    [0, 1040],
    [0, undefined],
    [1, 1032],
  ]);
});

test("a new segment begins with the term of a received snapshot and the latest written hard state", () => {
  const world = new TestLog({ segmentBytes: 1032 });
  world.log.replaceBySnapshot(50, 7);
  world
    .write([], 50)
    .write([entryAt(51, 7, 500)])
    .log.releaseBefore(51);
  expect(world.verify()).toMatchObject({
    segments: [segmentName(1, 51).file],
    previous: { index: 50, term: 7 },
    hardState: { commit: 50 },
  });
});

test("a batch takes one write and one sync, and the next segment is prepared under constant load too", () => {
  const world = new TestLog();
  const { disk } = world;
  const operations = [];
  disk.open(`${DIRECTORY}/next.tmp`, { create: true }).close();
  disk.syncMode = "step";
  disk.refuse = (operation, path) => {
    operations.push(path.endsWith(".tmp") ? `(${operation})` : operation);
    return null;
  };
  world.commit(2).disk.step();
  expect(operations.join(" ")).toBe("write sync write sync (remove) (open) (write) (sync)");
});

test("a cut to the smallest segment leaves no file open", () => {
  const world = new TestLog().commit(1, 5000);
  world.log.cutToSmallest(() => world.log.close());
  expect([world.log.latestSegmentBytes, world.openFiles()]).toEqual([4096, []]);
});

test("the first of two failures is the only one that is reported, and none is after a stop", () => {
  for (const isClosed of [false, true]) {
    const world = new TestLog({ segmentBytes: 1032 });
    const { disk, log } = world;
    disk.syncMode = "step";
    disk.inject({ operation: "sync", pathIncludes: ".tmp", effect: { kind: "fail", code: "EIO" } });
    world.commit(1).disk.step();
    if (!isClosed) disk.inject({ operation: "write", effect: { kind: "fail", code: "ENOSPC" } });
    world.commit(1, 500);
    if (isClosed) log.close();
    while (disk.step());
    expect(world.failures).toEqual(isClosed ? [] : ["ENOSPC"]);
  }
});

test("a programming error is never taken for a failure of the disk", () => {
  const world = new TestLog({ segmentBytes: 1032 }).commit(4);
  const { disk, log } = world;
  for (const use of [
    () => world.verify(),
    () => world.recover(3, 0),
    () => runSteps(log.scrub()),
    () => runSteps(new LogReader(disk, DIRECTORY, 0).read(1)),
    () => world.commit(1),
  ]) {
    disk.refuse = (operation) => {
      if (operation === "list") return null;
      disk.refuse = () => null;
      throw new TypeError("a bug");
    };
    expect(use).toThrow("a bug");
  }
});

test("after 10 ms without a sync, one probe of the disk precedes the next batch or mark", () => {
  const clock = new SimClock();
  const world = new TestLog({ clock }).commit(1);
  const probes = [];
  world.disk.probe = (...probe) => probes.push(probe);
  const counts = () => [world.log.syncedIndex(), world.log.statistics().markCount, probes.length];
  for (const ms of [9, 9, 10, 0]) {
    clock.advance(ms);
    world.commit(1);
  }
  expect([counts(), probes[0].slice(0, 2)]).toEqual([
    [3, 0, 1],
    [world.path(), "write"],
  ]);
  probes[0][2]();
  clock.advance(1000);
  expect(counts()).toEqual([5, 0, 2]);
  probes[1][2]();
  expect(counts()).toEqual([5, 1, 2]);
});

test("a batch that waits for a long sync needs no probe", () => {
  const clock = new SimClock();
  const world = new TestLog({ clock });
  world.disk.syncMode = "step";
  world.commit(1).disk.probe = () => expect.unreachable();
  clock.advance(50);
  world.commit(1);
  while (world.disk.step());
  expect(world.log.syncedIndex()).toBe(2);
});

test("the first batch of a segment is not acknowledged if only the sync of its name fails", () => {
  const { disk, log, failures } = new TestLog({ segmentBytes: 1032 }).commit(3);
  disk.inject({ operation: "sync-directory", effect: { kind: "fail", code: "EIO" } });
  const done = mock();
  log.append([entryAt(4)], null);
  log.flush(done);
  expect([failures, done.mock.calls, log.syncedIndex()]).toEqual([["EIO"], [], 3]);
});

test("after a failed write, not even the callers of the batch before are called, and no timer is left", () => {
  const clock = new SimClock();
  const { disk, log, failures } = new TestLog({ clock });
  disk.syncMode = "step";
  const done = mock();
  for (const index of [1, 2]) {
    log.append([entryAt(index)], null);
    log.flush(done);
  }
  disk.inject({ operation: "write", effect: { kind: "fail", code: "EIO" } });
  disk.step();
  expect([failures, done.mock.calls, clock.pendingCount]).toEqual([["EIO"], [], 0]);
  expect(disk.exists("/member/wal/next.tmp")).toBe(false);
});

test("a callback that flushes again returns before the next callback runs", () => {
  const { log } = new TestLog();
  const events = [];
  const write = (index) => {
    log.append([entryAt(index)], null);
    log.flush(() => {
      if (index < 3) write(index + 1);
      events.push(index);
    });
  };
  write(1);
  expect(events).toEqual([1, 2, 3]);
});
