import { expect, mock, test } from "bun:test";
import { FaultDisk } from "../io/testing/fault-disk.ts";
import { SimClock } from "../io/testing/sim-clock.ts";
import { WriteAheadLog } from "./index.ts";
import { SegmentSizes } from "./segment-sizes.ts";

function newLog(capacityBytes = Number.POSITIVE_INFINITY) {
  const disk = new FaultDisk();
  disk.makeDirectory("/member");
  disk.syncDirectory("/");
  disk.capacityBytes = capacityBytes;
  const clock = new SimClock();
  const options = { disk, clock, directory: "/member/wal", segmentBytes: 2_000_000 };
  const log = WriteAheadLog.create(options, { memberId: 1n, clusterId: 2n });
  const write = (count, pauseMs = 0) => {
    for (let written = 0; written < count; written++) {
      const index = log.lastIndex() + 1;
      const hardState = { term: 1, vote: 1n, commit: index };
      log.append([{ term: 1, index, kind: 0, data: new Uint8Array(40_000) }], hardState);
      log.flush(() => {});
      clock.advance(pauseMs);
    }
  };
  const sizes = () =>
    disk
      .list(options.directory)
      .filter((name) => name.endsWith(".wal"))
      .map((name) => disk.contents(`${options.directory}/${name}`).length / 1000);
  return { disk, options, log, write, sizes };
}

test("the lower limit of an opened store does not apply to a slow disk", () => {
  const sizes = new SegmentSizes({ ...newLog().options, fastSegmentBytes: 500_000 });
  expect(sizes.afterCut(1, 500_000, 500_000, 500_000)).toBe(500_000);
  expect(sizes.forSyncTime(1000, 500_000)).toBe(2_000_000);
});

test("segments double under load, and become small again without it", () => {
  const { log, write, sizes } = newLog();
  write(110);
  expect(sizes()).toEqual([250, 250, 500, 1000, 2000, 2000]);
  write(100, 60_000);
  expect(sizes().at(-1)).toBe(250);
  expect(log.sizeBytes).toBe(1000 * sizes().reduce((sum, size) => sum + size));
});

test("a disk with slow syncs gets the largest segment at its first cut", () => {
  const { disk, write, sizes } = newLog();
  disk.syncMode = "step";
  for (let batch = 0; batch < 30; batch++) {
    write(1, 2200);
    while (disk.step());
  }
  expect(sizes()).toEqual([250, 2000]);
});

test("a cut syncs the name together with the batch, and keeps the old segment until both are durable", () => {
  const { disk, log, write } = newLog();
  write(6);
  disk.syncMode = "step";
  write(1);
  disk.step();
  expect(log.statistics()).toMatchObject({ cutCount: 1, pendingBytes: 0 });
  disk.step();
  expect([log.syncedIndex(), log.releaseBefore(7)]).toEqual([6, []]);
  disk.step();
  expect([log.syncedIndex(), log.releaseBefore(7).length]).toEqual([7, 1]);
});

test("segments stay small on a small disk", () => {
  const { write, sizes } = newLog(8_000_000);
  write(100);
  expect(Math.max(...sizes())).toBeLessThanOrEqual(500);
});

test("a log without entries continues after a cut to the smallest segment and a power failure", () => {
  const { disk, options, log, write, sizes } = newLog();
  write(60);
  log.cutToSmallest(() => log.releaseBefore(61));
  expect([sizes(), log.sizeBytes]).toEqual([[250], 250_000]);
  disk.crash(1);
  const { log: reopened, recovered } = WriteAheadLog.open(options, 60);
  expect([reopened.lastIndex(), recovered.hardState.commit]).toEqual([60, 60]);
});

test("a start reads entries for followers from small earlier segments, unless those are missing", () => {
  const { disk, options, log, write } = newLog();
  write(30);
  log.close();
  const firstLoaded = () => {
    const opened = WriteAheadLog.open(options, 30, 3);
    opened.log.close();
    return opened.recovered.previous.index + 1;
  };
  expect(firstLoaded()).toBe(4);
  disk.remove(`${options.directory}/${disk.list(options.directory)[1]}`);
  expect(firstLoaded()).toBe(31);
});

test.each([
  ["what a minute of the load fills", 120_000, 1e9, 500_000],
  ["a multiple of eight", 70_000, 1e9, 857_136],
  ["at most twice the last one", 0, 1e9, 2_000_000],
  ["at most a sixteenth of the log's space", 0, 7_000_000, 500_000],
  ["at least the minimum", 0, 0, 250_000],
])("after each megabyte, the next segment is %s", (_, intervalMs, freeBytes, expected) => {
  const disk = new FaultDisk();
  disk.capacityBytes = freeBytes;
  const sizes = new SegmentSizes({ disk, directory: "/", clock: new SimClock(50_000) });
  expect(
    [1, 2].map((cut) => sizes.afterCut(50_000 + cut * intervalMs, cut * 1e6, 250_000, 1e6)),
  ).toEqual([expected, expected]);
  expect(sizes.bytesMax).toBeGreaterThanOrEqual(expected);
});

test.each([
  [999, 250],
  [1000, 2000],
])(
  "after a sync of %d ms, a cut begins %d kB, unless it is meant to shrink the log",
  (syncMs, size) => {
    const { disk, options, log, write, sizes } = newLog();
    disk.refuse = (operation) => {
      if (operation === "sync") options.clock.stand(syncMs);
      return null;
    };
    write(7);
    expect(sizes()).toEqual([250, size]);
    const done = mock();
    log.cutToSmallest(done);
    expect([sizes().at(-1), done.mock.calls.length, disk.exists("/member/wal/next.tmp")]).toEqual([
      250,
      1,
      false,
    ]);
  },
);

test("the size of segments depends on the volume of the log's own directory", () => {
  const disk = new FaultDisk();
  disk.makeDirectory("/wal");
  disk.freeBytes = (directory) => (directory === "/wal" ? 16e6 : 0);
  expect(new SegmentSizes({ disk, directory: "/wal" }).forSyncTime(1000, 0)).toBe(1e6);
});
