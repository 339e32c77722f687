import { expect, test } from "bun:test";
import { DiskError } from "../../io/index.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { MIB, SizedDisk } from "./testing/sized-disk.ts";
import { Volume } from "./volume.ts";

function setup(capacityMib) {
  const [disk, clock] = [new SizedDisk(capacityMib * MIB), new SimClock()];
  const file = disk.open("/data/db");
  const volume = new Volume("database", "/data", { disk, clock, ownBytes: file.sizeBytes });
  /** Returns the size of the reserve afterwards. */
  const measure = (neededMib) => {
    volume.measure(neededMib * MIB);
    expect(disk.usedBytes).toBe(file.sizeBytes() + volume.reservedBytes);
    return volume.reservedBytes / MIB;
  };
  return { disk, clock, file, volume, measure };
}

test.each([
  ["grows half a MiB beyond its need", 100, [5, 5.5, 5.75], [5.5, 5.5, 6.25]],
  ["leaves half a MiB free", 4, [5, 9], [3.5, 3.5]],
  ["grows by a whole step", 6.5, [5, 9], [5.5, 6]],
  ["does not grow by less than a step", 6.25, [5, 9], [5.5, 5.5]],
  ["keeps a MiB and a sixteenth of the free space in excess", 42, [9.5, 7, 6.75], [10, 10, 7.25]],
  ["keeps at most 65 MiB in excess", 10_000, [99.5, 35, 34], [100, 100, 34.5]],
])("the reserve %s", (_, capacityMib, needs, sizes) => {
  const { volume, measure } = setup(capacityMib);
  expect(needs.map(measure)).toEqual(sizes);
  expect([volume.availableBytes / MIB, volume.isOverstated]).toEqual([capacityMib, false]);
});

test("the reserve is one file without a name, and closing frees it at once", () => {
  const { disk, volume, measure } = setup(100);
  measure(5);
  measure(9);
  expect([[...disk.names], disk.openCount]).toEqual([["/data/db"], 2]);
  volume.close();
  volume.close();
  expect([disk.usedBytes, disk.openCount, volume.reservedBytes]).toEqual([0, 1, 0]);
});

test("the reserve of an earlier process is removed, even if the disk has no room for a new one", () => {
  const disk = new SizedDisk(10 * MIB);
  disk.open("/data/reserve.tmp").preallocate(10 * MIB);
  const parts = { disk, clock: new SimClock(), ownBytes: () => 0 };
  new Volume("database", "/data", parts).measure(5 * MIB);
  expect([...disk.names]).toEqual([]);
});

test("a file gets what it lacks from the reserve, until that is empty", () => {
  const { file, volume, measure } = setup(10);
  measure(5.5);
  const left = [4, 4.25, 6.25, 8, 10].map((sizeMib) => {
    volume.allocate(file, sizeMib * MIB);
    expect(file.sizeBytes()).toBe(sizeMib * MIB);
    return volume.reservedBytes / MIB;
  });
  expect(left).toEqual([6, 5.5, 3.5, 1.75, 0]);
  expect(() => volume.allocate(file, 11 * MIB)).toThrow(DiskError);
});

test("an allocation fails if the reserve cannot help", () => {
  const { disk, file, volume, measure } = setup(10);
  measure(5.5);
  const preallocate = () => {
    throw new DiskError("write", "/data/db", "EIO", "broken");
  };
  expect(() => volume.allocate({ ...file, preallocate }, MIB)).toThrow("broken");
  disk.unlinkedError = "ESTALE";
  expect(() => volume.allocate(file, 5 * MIB)).toThrow(expect.objectContaining({ code: "ENOSPC" }));
  expect(volume.reservedBytes).toBe(6 * MIB);
});

test.each([{ canReserve: false }, { unlinkedError: "ESTALE" }])(
  "a file system with %j gets no reserve, and its report is trusted",
  (traits) => {
    const { disk, volume, measure } = setup(100);
    Object.assign(disk, traits);
    measure(5);
    disk.unlinkedError = null;
    expect([measure(5), volume.availableBytes, volume.isOverstated]).toEqual([0, 100 * MIB, false]);
  },
);

test("a file system that reports nothing counts as unlimited", () => {
  const { disk, volume, measure } = setup(100);
  disk.space = undefined;
  expect([measure(5), volume.availableBytes]).toEqual([0, Infinity]);
});

test.each([
  [10, 1, false],
  [10, 1.25, true],
  [63.9375, 1000, true],
  [64, 1000, false],
])(
  "after a refusal, %d MiB that are overstated by %d MiB are distrusted: %p",
  (capacityMib, extraMib, isOverstated) => {
    const { disk, volume, measure } = setup(capacityMib);
    disk.overstatedBytes = extraMib * MIB;
    measure(500);
    expect(volume.isOverstated).toBe(isOverstated);
    expect(volume.availableBytes / MIB).toBe(capacityMib + (isOverstated ? 0 : extraMib));
  },
);

test("a hidden limit follows the member's own files, and is tried again every second", () => {
  const { disk, clock, file, volume, measure } = setup(10);
  disk.overstatedBytes = 1000 * MIB;
  measure(5.5);
  volume.allocate(file, 5 * MIB);
  const availableAfter = (ms) => {
    clock.advance(ms);
    measure(1);
    return volume.availableBytes / MIB;
  };
  expect(availableAfter(0)).toBe(5);
  file.truncate(2 * MIB);
  disk.capacityBytes = 20 * MIB;
  expect([999, 1].map(availableAfter)).toEqual([8, 18]);
  disk.capacityBytes = 200 * MIB;
  expect([availableAfter(1000), volume.isOverstated]).toEqual([1198, false]);
});
