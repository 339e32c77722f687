import { expect, mock, test } from "bun:test";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { FreeSpace } from "./free-space.ts";
import { MIB, SizedDisk } from "./testing/sized-disk.ts";

function setup(logDirectory, disk = new SizedDisk(40 * MIB)) {
  const clock = new SimClock();
  const database = { fileBytes: () => 0, allocateWith: mock() };
  const wal = { sizeBytes: 0, writtenBytes: 100 };
  const free = new FreeSpace({
    disk,
    clock,
    database,
    wal,
    databaseDirectory: "/db",
    logDirectory,
  });
  return { disk, clock, database, wal, free };
}

test.each([
  ["/db", { database: 33 }],
  ["/wal", { database: 37, log: 36 }],
])("with the log in %s, each file counts against its own volume", (directory, availableMib) => {
  const { disk, database, wal, free } = setup(directory);
  expect(database.allocateWith.mock.calls[0][0]).toBe(free.database.allocate);
  expect(wal.allocate).toBe(free.log.allocate);
  disk.overstatedBytes = 1000 * MIB;
  free.measure(() => 500 * MIB);
  database.fileBytes = () => 3 * MIB;
  wal.sizeBytes = 4 * MIB;
  free.measure(() => 0);
  expect(free.volumes.map(({ name, availableBytes }) => [name, availableBytes / MIB])).toEqual(
    Object.entries(availableMib),
  );
  expect(free.leastBytes()).toBe(free.log.availableBytes);
  free.measure(() => MIB);
  free.close();
  expect(disk.usedBytes).toBe(0);
});

test("a disk that reports nothing is one volume", () => {
  const { free } = setup("/wal", { exists: () => false });
  free.readInBackground(() => {});
  expect([free.volumes.length, free.leastBytes()]).toEqual([1, Infinity]);
});

test.each([
  [99, MIB / 2, false],
  [100, 0, true],
  [0, MIB / 2 + 1, true],
])("after %i ms and %i bytes of log, a reading is outdated: %p", (ms, bytes, isOutdated) => {
  const { clock, wal, free } = setup("/db");
  expect(free.isOutdated()).toBe(true);
  free.measure(() => 0);
  clock.advance(ms);
  wal.writtenBytes += bytes;
  expect(free.isOutdated()).toBe(isOutdated);
});

test.each([false, true])(
  "a background reading counts unless it is overtaken (%p)",
  (isOvertaken) => {
    const { disk, free } = setup("/wal");
    const done = mock();
    free.readInBackground(done);
    disk.capacityBytes = MIB;
    if (isOvertaken) free.measure(() => 0);
    for (const complete of disk.readings) {
      expect(done).not.toHaveBeenCalled();
      complete();
    }
    expect(done).toHaveBeenCalledTimes(1);
    expect(free.leastBytes()).toBe(isOvertaken ? MIB : 40 * MIB);
  },
);
