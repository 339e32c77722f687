import { expect, mock, test } from "bun:test";
import { RecordingLogger } from "../../io/testing/recording-logger.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { MemberWorld } from "../testing/member-world.ts";
import { StalledReaders } from "./stalled-readers.ts";
import { errorOf, VALUE } from "./testing/writes.ts";

const QUOTA_BYTES = 500_000;

function start(extra = {}) {
  const world = new MemberWorld({
    quotaBytes: QUOTA_BYTES,
    compactsWhenFull: true,
    ...extra,
  }).start();
  errorOf(world, world.put("key", VALUE));
  world.run(1000);
  return { world, database: world.member.state.storage.database };
}

function overwrite(world, count, between = () => {}) {
  for (let i = 0; i < count; i++) {
    expect(errorOf(world, world.put("key", VALUE))).toBeNull();
    between();
    world.run(500);
  }
}

test("a stalled download is ended before its pages exceed the quota", () => {
  const { world, database } = start();
  const errors = [];
  const call = {
    context: {},
    send: () => false,
    onDrain() {},
    onAbort() {},
    fail: (error) => errors.push(error),
  };
  world.member.services.maintenance.snapshot({}, call);
  overwrite(world, 100, () => expect(database.pinnedBytes()).toBeLessThan(QUOTA_BYTES));
  expect(errors.map(({ message }) => message)).toEqual([
    expect.stringContaining("stopped reading"),
  ]);
  expect(database.sizeBytes()).toBeLessThan(2 * QUOTA_BYTES);
});

test("the holder of an ended transfer gets an error at its next read, and may still close it", () => {
  const { world, database } = start();
  const snapshot = database.openSnapshot();
  overwrite(world, 40);
  expect(() => snapshot.readAt(0, new Uint8Array(10))).toThrow("the transfer stalled");
  snapshot.close();
  expect(database.openReadTransactions()).toBe(0);
});

test("a slow transfer and a hash are not ended, and neither is a stalled transfer that pins little", () => {
  const { world, database } = start();
  const [slow, hash] = [database.openSnapshot(), database.openSnapshot("scan")];
  overwrite(world, 2);
  world.run(600_000);
  overwrite(world, 1);
  overwrite(world, 40, () => slow.read(new Uint8Array(10)));
  expect([slow.appliedIndex, database.openReadTransactions()]).toEqual([hash.appliedIndex, 2]);
});

test("a stalled transfer is ended before it fills the disk, and the file shrinks again", () => {
  const { world, database } = start({ quotaBytes: 2 ** 31, isCatchupAutomatic: true });
  world.disk.capacityBytes = 12 << 20;
  database.openSnapshot();
  const value = "v".repeat(200_000);
  for (let i = 0; i < 70; i++) expect(errorOf(world, world.put("key", value))).toBeNull();
  expect(database.sizeBytes()).toBeLessThan(4.5 * 2 ** 20);
  expect(database.openReadTransactions()).toBe(0);
});

test.each([
  [49, false, null],
  [50, false, 30],
  [74, false, 30],
  [75, false, 2],
  [1, true, 2],
])(
  "with %i percent of the quota pinned (memory is short: %p), a transfer may stall for %p seconds",
  (pinnedBytes, lacksMemory, seconds) => {
    const [clock, logger, transfer] = [
      new SimClock(),
      new RecordingLogger(),
      { reads: 0, revoke: mock() },
    ];
    const database = { transfers: new Set([transfer]), pinnedBytes: () => pinnedBytes };
    const readers = new StalledReaders({
      account: { limits: { quotaBytes: 100 } },
      database,
      lacksMemory: () => lacksMemory,
      clock,
      logger,
    });
    for (let second = 0; second < 60 && transfer.revoke.mock.calls.length === 0; second++) {
      readers.check();
      clock.advance(1000);
    }
    const line = {
      message: expect.stringContaining("stalled transfer"),
      fields: { "stalled-seconds": seconds, "pinned-bytes": pinnedBytes },
    };
    expect(logger.lines).toMatchObject(seconds === null ? [] : [line]);
  },
);
