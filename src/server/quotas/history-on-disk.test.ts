import { expect, mock } from "bun:test";
import { long } from "../../../test/support/marks.ts";
import { utf8 } from "../../base/bytes.ts";
import { RecordingLogger } from "../../io/testing/recording-logger.ts";
import { runs } from "../../io/testing/test-seed.ts";
import { MemberWorld } from "../testing/member-world.ts";
import { newTestCall } from "../testing/test-call.ts";
import { HistoryOnDisk } from "./history-on-disk.ts";
import { gettersOf } from "./testing/getters.ts";
import { errorOf, fill, send } from "./testing/writes.ts";
import { errDiskFull } from "./waiting-writes.ts";

const { describe, test } = long;

const DISK_BYTES = 16 << 20;
const VALUE = "v".repeat(200_000);
const SMALL_LOG = { isCatchupAutomatic: true, walSegmentBytes: 64_000_000 };

function start(extra = {}) {
  const world = new MemberWorld({ compactsWhenFull: true, ...SMALL_LOG, ...extra });
  world.disk.capacityBytes = DISK_BYTES;
  return world.start();
}

function overwrite(world, count) {
  for (let i = 0; i < count; i++) expect(errorOf(world, world.put("key", VALUE))).toBeNull();
}

const fileBytes = (world) => world.member.state.storage.database.fileBytes();
const compactions = (world) => world.member.parts.reclaimer.compactionCount;

test("history takes about a third of the disk, and is kept until then", () => {
  const world = start();
  overwrite(world, 15);
  expect(compactions(world)).toBe(0);
  overwrite(world, Math.max(40, runs(100)));
  expect(fileBytes(world)).toBeLessThan(0.4 * DISK_BYTES);
  const { store } = world.member.state;
  expect(store.revision() - store.compactRevision()).toBeGreaterThan(8);
});

test("bursts do not make the file take more and more of the disk", () => {
  const world = start();
  for (let round = 0; round < Math.max(8, runs(20)); round++) {
    const calls = Array.from({ length: 10 }, () => world.put("key", VALUE));
    for (const call of calls) expect(errorOf(world, call)).toBeNull();
  }
  expect(fileBytes(world)).toBeLessThan(0.5 * DISK_BYTES);
});

test("history does not fill the room that an overshoot has added to the file", () => {
  const sizes = { fileBytes: 10, usedBytes: 5 };
  const onDisk = new HistoryOnDisk({
    account: {
      usableDiskBytes: () => 90,
      isDiskCrowded: () => false,
      usedBytes: () => sizes.usedBytes,
      use: () => ({ historyBytes: sizes.usedBytes - 1 }),
    },
    database: { fileBytes: () => sizes.fileBytes, openReadTransactions: () => 1 },
  });
  expect(onDisk.isExceeded()).toBe(false);
  Object.assign(sizes, { fileBytes: 70, usedBytes: 35 });
  expect(onDisk.isExceeded()).toBe(true);
});

test("live data may go beyond that third, and its history still gives way", () => {
  const world = start();
  for (let i = 0; i < 30; i++) expect(errorOf(world, world.put(`live${i}`, VALUE))).toBeNull();
  expect(compactions(world)).toBe(0);
  overwrite(world, Math.max(25, runs(60)));
  expect(world.failures).toEqual([]);
});

test("nothing is compacted while the file has free pages", () => {
  const world = start();
  overwrite(world, 15);
  errorOf(world, world.put("pins the end of the file", VALUE));
  errorOf(world, send(world, "compact", { revision: 14, physical: true }));
  world.disk.capacityBytes = world.disk.usedBytes() + (7 << 20);
  overwrite(world, 8);
  expect(compactions(world)).toBe(0);
});

test.each([true, false])(
  "a single voter rejects writes before its disk is full, and recovers (compacts: %p)",
  (compactsWhenFull) => {
    const world = start({ compactsWhenFull });
    let error = null;
    for (let round = 0; error === null; round++) {
      const calls = Array.from({ length: 16 }, (_, i) => world.put(`key/${round}/${i}`, VALUE));
      for (const call of calls) error = errorOf(world, call) ?? error;
    }
    expect(error).toBe(errDiskFull);
    expect(world.member.edge.sample().isDiskFull).toBe(true);
    const status = newTestCall();
    world.member.services.maintenance.status({}, status);
    expect(status.response.errors).toEqual([expect.stringContaining("the disk of the database")]);
    expect(fileBytes(world)).toBeGreaterThan(DISK_BYTES / 2);
    world.stop();
    world.start();
    expect(world.get("key/0/0")).toBe(VALUE);
    errorOf(world, send(world, "deleteRange", { key: utf8("key/0/"), range_end: utf8("key/00") }));
    if (!compactsWhenFull) {
      errorOf(world, send(world, "compact", { revision: world.member.state.store.revision() }));
    }
    overwrite(world, 3);
    expect([world.member.edge.sample().isDiskFull, world.failures]).toEqual([false, []]);
  },
);

test("a single voter keeps its history if compacting all of it could not make room", () => {
  const world = start();
  overwrite(world, 4);
  world.stop();
  world.disk.capacityBytes = world.disk.usedBytes() + (1 << 20);
  world.start();
  world.run(1000);
  expect(fill(world, () => "key")).toBe(errDiskFull);
  expect(world.member.state.store.compactRevision()).toBe(-1);
  world.disk.capacityBytes = DISK_BYTES;
  world.run(1000);
  overwrite(world, 1);
});

test("a stop frees the whole reserve, and lets no checkpoint take it", () => {
  const world = start();
  const { disk } = world;
  world.run(1000);
  for (let i = 0; i < 1200; i++) world.put(`key/${i}`);
  world.run(2000);
  disk.capacityBytes = disk.usedBytes();
  const { reservedBytes } = world.member.parts.freeSpace.database;
  world.stop();
  expect([reservedBytes > 5e6, disk.freeBytes() >= reservedBytes]).toEqual([true, true]);
});

test("a lack of inodes causes one warning", () => {
  const logger = new RecordingLogger();
  const world = start({ logger });
  const { read } = world.disk.space;
  world.disk.space.read = () => Object.assign(read(), { freeInodes: 0 });
  world.run(5000);
  expect(logger.messages().filter((message) => message.includes("inodes"))).toHaveLength(1);
});

test("a disk counts as crowded only if other files take most of it", () => {
  const world = start({ compactsWhenFull: false });
  const { account } = world.member.parts;
  const { read } = world.disk.space;
  let capacityBytes = DISK_BYTES;
  world.disk.space.read = () => Object.assign(read(), { capacityBytes });
  expect(fill(world, () => "key", VALUE)).toBe(errDiskFull);
  expect(account.isDiskCrowded()).toBe(false);
  capacityBytes = 3 * DISK_BYTES;
  account.measureDisk();
  expect(account.isDiskCrowded()).toBe(true);
});

test.each([
  [true, true, false],
  [true, false, true],
  [false, true, true],
])(
  "crowded %p and dispensable %p: history gives way is %p",
  (isCrowded, isDispensable, givesWay) => {
    const onDisk = new HistoryOnDisk({
      account: {
        usableDiskBytes: () => 120,
        isDiskCrowded: () => isCrowded,
        usedBytes: () => 100,
        pendingBytes: () => 0,
        use: () => ({ historyBytes: 90 }),
      },
      database: { fileBytes: () => 100, openReadTransactions: () => 0 },
      isDispensable: () => isDispensable,
    });
    expect([onDisk.isExceeded(), onDisk.shouldDelay(1)]).toEqual([givesWay, givesWay]);
  },
);

describe("on a disk whose third is 1,280 bytes", () => {
  function setup(given) {
    const facts = {
      usableDiskBytes: 3840,
      fileBytes: 1000,
      sizeBytes: 1281,
      usedBytes: 1120,
      historyBytes: 500,
      pendingBytes: 0,
      openReadTransactions: 0,
      isDiskCrowded: false,
      ...given,
    };
    const run = mock();
    const account = gettersOf(facts, { use: () => facts });
    const onDisk = new HistoryOnDisk({
      account,
      database: gettersOf(facts),
      defragmenter: { run },
      isDispensable: () => true,
    });
    return { facts, onDisk, run };
  }

  test.each([
    [{ historyBytes: 140 }, true],
    [{ historyBytes: 139 }, false],
    [{ usedBytes: 1119 }, false],
    [{ fileBytes: 1281 }, false],
  ])("with %j, a compaction is due: %p", (facts, isDue) => {
    expect(setup(facts).onDisk.isExceeded()).toBe(isDue);
  });

  test.each([
    [{}, 80, false],
    [{ historyBytes: 280 }, 81, true],
    [{ historyBytes: 279 }, 81, false],
    [{ usedBytes: 1000 }, 500, false],
    [{ usedBytes: 1000, pendingBytes: 1 }, 200, true],
    [{ pendingBytes: 1, isDiskCrowded: true }, 200, false],
  ])("with %j, a write of %i bytes waits: %p", (facts, bytes, waits) => {
    expect(setup(facts).onDisk.shouldDelay(bytes)).toBe(waits);
  });

  test.each([
    ["live data has grown", {}, { fileBytes: 2000, usedBytes: 2000, historyBytes: 0 }, false],
    ["has grown within the limit", {}, { fileBytes: 1280 }, false],
    ["has shrunk", { fileBytes: 9000 }, { fileBytes: 1000 }, true],
  ])(
    "history may fill a file that %s, but no more, when others take the disk",
    (_, first, second, isDue) => {
      const { facts, onDisk } = setup(first);
      Object.assign(facts, second);
      onDisk.isExceeded();
      Object.assign(facts, { usableDiskBytes: 2100, usedBytes: 1100, historyBytes: 500 });
      expect(onDisk.isExceeded()).toBe(isDue);
    },
  );

  test.each([
    [{}, 1],
    [{ sizeBytes: 1280 }, 0],
    [{ usedBytes: 1121 }, 0],
    [{ openReadTransactions: 1 }, 0],
    [{ isDiskCrowded: true }, 0],
  ])("with %j, the file is defragmented %i times for each compaction", (facts, count) => {
    const { onDisk, run } = setup(facts);
    for (const round of [1, 2]) {
      onDisk.returnExcess();
      onDisk.returnExcess();
      expect(run).toHaveBeenCalledTimes(round * count);
      onDisk.noteCompaction();
    }
  });
});
