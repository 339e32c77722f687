import { expect, test } from "bun:test";
import { FaultDisk } from "../io/testing/fault-disk.ts";
import { SimClock } from "../io/testing/sim-clock.ts";
import { WriteAheadLog } from "./index.ts";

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
