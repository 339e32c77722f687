// A disk without room for the next segment: the log goes on for as long as there is room for itself.
import { expect, mock, test } from "bun:test";
import { DiskError } from "../io/index.ts";
import { FaultDisk } from "../io/testing/fault-disk.ts";
import { WriteAheadLog } from "./index.ts";
import { NextSegment } from "./next-segment.ts";

const DIRECTORY = "/member/wal";
const METADATA = { memberId: 1n, clusterId: 2n };

class LogOnFullDisk {
  readonly disk = new FaultDisk();
  readonly unprepared: DiskError[] = [];
  readonly failures: DiskError[] = [];
  readonly log: WriteAheadLog;
  readonly #segmentBytes: number;

  constructor(segmentBytes: number) {
    this.#segmentBytes = segmentBytes;
    this.disk.makeDirectory("/member");
    this.log = WriteAheadLog.create(this.#options(), METADATA);
    this.log.onFailure = (error) => this.failures.push(error);
  }

  #options() {
    const { disk } = this;
    const observer = { unprepared: (error: DiskError) => this.unprepared.push(error) };
    return { disk, directory: DIRECTORY, segmentBytes: this.#segmentBytes, observer };
  }

  leave(bytes: number): void {
    this.disk.capacityBytes = this.disk.usedBytes() + bytes;
  }

  /** Appends entries until `bytes` more are durable, or the log failed; gives the last one that is. */
  write(bytes: number, entryBytes = 1000): number {
    for (let written = 0; written < bytes && this.failures.length === 0; written += entryBytes) {
      const index = this.log.lastIndex() + 1;
      this.log.append([{ term: 1, index, kind: 0, data: new Uint8Array(entryBytes) }], null);
      this.log.flush(() => {});
    }
    return this.log.syncedIndex();
  }

  segments(): number[] {
    return this.disk
      .list(DIRECTORY)
      .filter((name) => name.endsWith(".wal"))
      .map((name) => this.disk.contents(`${DIRECTORY}/${name}`).length);
  }

  reopen() {
    this.log.close();
    return WriteAheadLog.open(this.#options(), 0).recovered;
  }
}

test("a log without room for the next segment fills its own, and ends with it", () => {
  const full = new LogOnFullDisk(200_000);
  full.leave(0);
  const synced = full.write(150_000);
  expect(full.failures).toEqual([]);
  expect(full.unprepared.map(({ code }) => code)).toContain("ENOSPC");
  // A few attempts, not one with every batch.
  expect(full.unprepared.length).toBeLessThan(16);
  expect(full.disk.exists(`${DIRECTORY}/next.tmp`)).toBe(false);
  expect(synced).toBe(150);
  expect(full.write(100_000)).toBeGreaterThan(170);
  expect(full.failures.map(({ code }) => code)).toEqual(["ENOSPC"]);
});

test("a log that was left without room goes on once there is some", () => {
  const full = new LogOnFullDisk(200_000);
  full.leave(0);
  full.write(100_000);
  full.leave(1_000_000);
  expect(full.write(400_000)).toBe(500);
  expect(full.failures).toEqual([]);
  expect(full.segments()).toEqual([200_000, 200_000, 200_000]);
  expect(full.reopen().entries.length).toBe(500);
});

test("a nearly full disk gets smaller segments, and a log of them is read again", () => {
  const full = new LogOnFullDisk(8_000_000);
  full.write(9_000_000, 50_000);
  expect(full.segments().at(-1)).toBe(8_000_000);
  full.leave(2_500_000);
  const synced = full.write(8_000_000, 50_000);
  expect(full.failures).toEqual([]);
  expect(synced).toBe(340);
  expect(full.segments().at(-1)).toBeLessThan(2_500_000);
  const { entries, tornTail } = full.reopen();
  expect([entries.length, tornTail]).toEqual([340, null]);
});

test.each(["open", "write", "sync"] as const)(
  "a next segment that fails at %p is made again; the log goes on",
  (operation) => {
    const log = new LogOnFullDisk(200_000);
    const where = { operation, pathIncludes: "next.tmp" };
    log.disk.inject({ ...where, effect: { kind: "fail", code: "EIO" } });
    expect(log.write(500_000)).toBe(500);
    expect([log.failures.length, log.unprepared.length]).toEqual([0, 1]);
    expect(log.reopen().entries.length).toBe(500);
  },
);

test("a segment that loses data when the log has it already ends the log", () => {
  const log = new LogOnFullDisk(200_000);
  const { disk } = log;
  disk.syncMode = "step";
  const where = { operation: "sync", pathIncludes: "next.tmp" } as const;
  disk.inject({ ...where, effect: { kind: "fail", code: "EIO" } });
  log.write(1000);
  expect(disk.step()).toBe(true);
  // The first zeros of the next segment are being synced. A large entry makes the log go over to it.
  log.write(1, 199_000);
  expect([disk.outstandingSyncs, log.failures.length]).toEqual([2, 0]);
  disk.step();
  expect([log.failures.length, log.unprepared.length]).toEqual([1, 0]);
});

test("a start removes the next segment that the process before prepared, and one that a start left", () => {
  const full = new LogOnFullDisk(200_000);
  const names = () => full.disk.list(DIRECTORY).filter((name) => name.endsWith(".tmp"));
  full.write(50_000);
  expect(names()).toEqual(["next.tmp"]);
  full.disk.inject({
    operation: "remove",
    pathIncludes: ".tmp",
    effect: { kind: "fail", code: "EIO" },
  });
  // The close fails to remove the file.
  full.reopen();
  expect(names()).toEqual([]);
  full.disk.open(`${DIRECTORY}/unused.tmp`, { create: true }).close();
  expect(full.reopen().entries.length).toBe(50);
  expect(names()).toEqual([]);
});

test("the next segment is filled with zeros beside small batches, but not beside large ones", () => {
  const prepared = (entryBytes) => {
    const log = new LogOnFullDisk(8_000_000);
    const { disk } = log;
    log.write(13_000_000, entryBytes);
    const path = `${DIRECTORY}/next.tmp`;
    return disk.exists(path) ? disk.contents(path).length : 0;
  };
  expect(prepared(10_000)).toBe(8_000_000);
  expect(prepared(200_000)).toBeLessThan(2_000_000);
});

/** Prepares a segment on a disk that only records the calls. All sizes are in KiB. */
function preparing(segmentKib) {
  const file = { writeAt: mock(), sync: mock(), close: mock(), preallocate: mock() };
  const disk = { exists: () => false, open: () => file, remove: mock() };
  const events = { unprepared: mock(), failed: mock() };
  const next = new NextSegment(disk, DIRECTORY, segmentKib * 1024, events);
  let filled = 0;
  /** Fills the current segment in batches of 16 KiB, and returns the ranges that were zeroed meanwhile. */
  const fillTo = (kib) => {
    file.writeAt.mockClear();
    for (; filled < kib; filled += 16) next.advance((filled + 16) * 1024);
    return file.writeAt.mock.calls
      .map(([, , length, at]) => `${at / 1024}+${length / 1024}`)
      .join();
  };
  return {
    next,
    file,
    disk,
    events,
    fillTo,
    endSync: (error = null) => file.sync.mock.lastCall[0](error),
  };
}

const noSpace = new DiskError("write", DIRECTORY, "ENOSPC", "full");

test("zeros stay twice as far as the log, in one portion of 256 to 1024 KiB at a time", () => {
  const { fillTo, endSync } = preparing(2000);
  const portions = [112, 128, 400, 1200, 1216, 1232, 1248].map((kib) => {
    const written = fillTo(kib);
    endSync();
    return written;
  });
  expect(portions).toEqual(["0+256", "", "256+256", "512+320", "832+1024", "1856+144", ""]);
});

test("after a failure, preparing starts again when a sixteenth of a segment was written", () => {
  const { file, disk, fillTo, endSync } = preparing(1024);
  fillTo(16);
  endSync(noSpace);
  expect([file.close, disk.remove].map((each) => each.mock.calls.length)).toEqual([1, 1]);
  expect([64, 80].map(fillTo)).toEqual(["", "0+256"]);
});

test("a released segment is closed after its sync, whose failure no longer matters", () => {
  const { next, file, disk, events, fillTo, endSync } = preparing(1024);
  fillTo(16);
  next.release();
  expect(file.close).not.toHaveBeenCalled();
  endSync(noSpace);
  expect(
    [file.close, disk.remove, events.unprepared, events.failed].map(
      (each) => each.mock.calls.length,
    ),
  ).toEqual([1, 1, 0, 0]);
  expect(fillTo(512)).toBe("");
});

test("without room, a quarter is tried each time, and only the smallest size may use the reserve", () => {
  const { next, file, fillTo } = preparing(2048);
  const allocate = mock();
  fillTo(16);
  file.preallocate.mockImplementation(() => {
    throw noSpace;
  });
  // The zeros that were written already count.
  expect(next.take(allocate).bytes).toBe(256 * 1024);
  expect([file.preallocate.mock.calls.flat(), allocate.mock.lastCall[1]]).toEqual([
    [2048 * 1024, 512 * 1024],
    250_000,
  ]);
  expect(() => next.take()).toThrow(noSpace);
  file.preallocate.mockImplementation(() => {
    throw new DiskError("write", DIRECTORY, "EIO", "broken");
  });
  expect(() => next.take(allocate)).toThrow("broken");
});

test.each([
  [[512], true],
  [[513], false],
  [[600, 1, 1], false],
  [[600, 1, 1, 1], true],
])(
  "after batches of %j KiB, their average is at most 32 KiB and zeros are written: %p",
  (batches, isWritten) => {
    const { next, file } = preparing(2000);
    let filled = 0;
    for (const kib of batches) {
      filled += kib * 1024;
      next.advance(filled);
    }
    expect(file.writeAt.mock.calls.length > 0).toBe(isWritten);
  },
);
