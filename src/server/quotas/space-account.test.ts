import { describe, expect, test } from "bun:test";
import { decodePutRequest, encoded, encodePutRequest } from "../../api/index.ts";
import { utf8 } from "../../base/bytes.ts";
import { SEGMENT_DISK_SHARE } from "../../base/disk-budget.ts";
import { MemberWorld } from "../testing/member-world.ts";
import { newTestCall } from "../testing/test-call.ts";
import { SpaceAccount } from "./space-account.ts";
import { gettersOf } from "./testing/getters.ts";
import { MIB } from "./testing/sized-disk.ts";
import { errorOf, send } from "./testing/writes.ts";

const LARGE = "v".repeat(100_000);

/** Writes 2,000 small keys and ten versions of a large one. */
function mixedWorld() {
  const world = new MemberWorld().start();
  for (let i = 0; i < 2000; i++) world.put(`small/${i}`, "v".repeat(40));
  for (let i = 0; i < 10; i++) errorOf(world, world.put("large", LARGE));
  world.run(2000);
  return world;
}

function expectUse(world, expected) {
  const use = world.member.parts.account.use();
  for (const [kind, bytes] of Object.entries(expected)) {
    expect(Math.abs(use[kind] - bytes), `${kind} is ${use[kind]}`).toBeLessThanOrEqual(0.2 * bytes);
  }
  const { liveBytes, historyBytes, leaseBytes, otherBytes } = use;
  const { database } = world.member.state.storage;
  expect(liveBytes + historyBytes + leaseBytes + otherBytes).toBe(database.inUseBytes());
}

function compact(world, revision) {
  errorOf(world, send(world, "compact", { revision, physical: true }));
  world.run(2000);
}

test("history is measured in bytes, whatever its share of the revisions is", () => {
  const world = mixedWorld();
  expectUse(world, { liveBytes: 320_000, historyBytes: 950_000 });
  const { store } = world.member.state;
  expect(store.revision() - world.member.parts.account.history.middleRevision()).toBe(4);
  compact(world, store.revision() - 3);
  expectUse(world, { liveBytes: 320_000, historyBytes: 320_000 });
  compact(world, store.revision());
  expectUse(world, { liveBytes: 320_000, historyBytes: 0 });
});

test("the account survives a restart", () => {
  const world = mixedWorld();
  world.stop();
  world.start();
  expectUse(world, { liveBytes: 340_000, historyBytes: 900_000 });
  compact(world, world.member.state.store.revision());
  expectUse(world, { liveBytes: 340_000, historyBytes: 0 });
});

test("most of the space of idempotency records still counts as other state after a restart", () => {
  const world = new MemberWorld().start();
  const request = encoded(encodePutRequest, { key: utf8("key") });
  for (let i = 0; i < 500; i++) {
    const call = newTestCall({ idempotencyKey: `write ${i}` });
    world.member.services.kv.put(decodePutRequest(request), call);
    if (i % 100 === 99) world.run(1000);
  }
  compact(world, world.member.state.store.revision() - 1);
  const { otherBytes } = world.member.parts.account.use();
  expect(otherBytes).toBeGreaterThan(50_000);
  world.stop();
  world.start();
  expect(world.member.parts.account.use().otherBytes).toBeGreaterThan(otherBytes / 2);
});

test("deleted keys are history, and leases are not", () => {
  const world = new MemberWorld().start();
  for (let i = 0; i < 3000; i++) send(world, "leaseGrant", { TTL: 3600 });
  errorOf(world, world.put("key", LARGE));
  errorOf(world, send(world, "deleteRange", { key: utf8("key") }));
  world.run(2000);
  expectUse(world, { liveBytes: 0, historyBytes: 110_000, leaseBytes: 240_000 });
});

describe("with ten keys in 1,000 bytes of rows, and five leases", () => {
  function setup(given = {}) {
    const facts = {
      revision: 9,
      compactRevision: -1,
      isCompacting: false,
      isInTransaction: false,
      keyCount: 10,
      indexSize: { revisions: 10 },
      recordSizes: { keyBytes: 100, valueBytes: 400, supersededBytes: 0 },
      historyIndexBytes: 7,
      inUseBytes: 4900,
      volatileBytes: 100,
      unappliedBytes: 300,
      pinnedBytes: 3,
      fileBytes: 6000,
      sizeBytes: 6000,
      growthStepBytes: 0,
      segmentBytesMax: 0,
      compactsWhenFull: true,
      ...given,
    };
    const newVolume = () => ({ availableBytes: 100 * MIB, reported: {} });
    const volumes = facts.hasLogDisk ? [newVolume(), newVolume()] : [newVolume()];
    const measure = (bytesOf) => {
      for (const volume of volumes) volume.reservedBytes = bytesOf(volume);
    };
    const account = new SpaceAccount({
      store: gettersOf(facts),
      database: gettersOf(facts),
      leases: { count: () => 5, expiringKeysMax: () => 2 },
      idempotency: { sizeBytes: () => 400 },
      unappliedBytes: () => facts.unappliedBytes,
      wal: { sizeBytes: MIB, segmentBytesMax: facts.segmentBytesMax },
      free: { volumes, database: volumes[0], log: volumes.at(-1), measure },
      limits: { quotaBytes: 6000, compactsWhenFull: facts.compactsWhenFull },
      isInMemory: facts.isInMemory,
    });
    return { facts, account, volumes };
  }
  /** Tombstones, rows of deadlines, and two copies of the leases. */
  const DELETION_BYTES = 750 + 200 + 800;

  test.each([
    [5000, [1250, 2500, 400, 850]],
    [3700, [1100, 2200, 400, 0]],
    [1900, [1000, 500, 400, 0]],
    [900, [500, 0, 400, 0]],
    [300, [0, 0, 300, 0]],
  ])(
    "%i used bytes with 2,000 bytes of old rows are divided into %j",
    (usedBytes, [liveBytes, historyBytes, leaseBytes, otherBytes]) => {
      for (const isOn of [true, false]) {
        const { facts, account } = setup({
          inUseBytes: usedBytes - 100,
          isInMemory: isOn,
          compactsWhenFull: isOn,
        });
        facts.recordSizes.supersededBytes = 2000;
        expect(account.use()).toEqual({
          liveBytes,
          historyBytes,
          leaseBytes,
          otherBytes,
          pinnedBytes: 3,
          logBytes: MIB,
        });
        expect(account.reclaimableBytes()).toBe(isOn ? historyBytes : 0);
        expect(account.historyMemoryBytes()).toBe(isOn ? historyBytes + 7 : 7);
      }
    },
  );

  test.each([
    [11, 2200],
    [110, 5000],
  ])("%i loaded revisions count as %i bytes of history", (revisions, bytes) => {
    expect(setup({ indexSize: { revisions } }).account.history.bytes()).toBe(bytes);
  });

  test.each([
    [{ compactsWhenFull: false }, 1099],
    [{ revision: 10 }, 999],
    [{ revision: 9 }, 1029],
  ])("with %j and tombstones in revision 9, the quota admits %i bytes", (facts, bytes) => {
    const { account } = setup(facts);
    account.exemptTombstones(9, 30);
    expect([account.fitsQuota(bytes), account.fitsQuota(bytes + 1)]).toEqual([true, false]);
  });

  test("the reserves cover the admitted writes, and that of the database covers deleting every key", () => {
    const { account, volumes } = setup({ hasLogDisk: true });
    account.reserve(1000, 0);
    account.measureDisk();
    expect(volumes.map(({ reservedBytes }) => reservedBytes - 5 * MIB)).toEqual([
      1750 + DELETION_BYTES,
      1750,
    ]);
  });

  const GROWING = { growthStepBytes: 4 * MIB - 500, segmentBytesMax: 2 * MIB };
  test.each([
    [{}, [94]],
    [GROWING, [89]],
    [{ ...GROWING, fileBytes: 0 }, [89]],
    [{ ...GROWING, fileBytes: 6000 + MIB }, [90]],
    [{ ...GROWING, fileBytes: 9 * MIB }, [93]],
    [{ ...GROWING, hasLogDisk: true }, [91, 93]],
    [{ segmentBytesMax: 64 * MIB, hasLogDisk: true }, [94, 95 - 96 * SEGMENT_DISK_SHARE]],
  ])(
    "with %j, the reserve and the next growth of the files leave %j of 100 MiB",
    (facts, roomMib) => {
      const { account, volumes } = setup(facts);
      volumes[0].availableBytes += DELETION_BYTES;
      account.measureDisk();
      expect(volumes.map(({ roomBytes }) => roomBytes / MIB)).toEqual(roomMib);
      expect(account.diskRoomBytes() / MIB).toBe(Math.min(...roomMib));
    },
  );

  test.each([
    [false, 103],
    [true, 102],
  ])(
    "a disk is crowded if the member can use less than half (separate log: %p)",
    (hasLogDisk, usableMib) => {
      const { account, volumes } = setup({ hasLogDisk, fileBytes: 2 * MIB });
      const isCrowded = (extraBytes, isOverstated) => {
        Object.assign(volumes[0], {
          isOverstated,
          reported: { capacityBytes: 2 * usableMib * MIB + extraBytes },
        });
        return account.isDiskCrowded();
      };
      expect([isCrowded(0, false), isCrowded(1, false), isCrowded(1, true)]).toEqual([
        false,
        true,
        false,
      ]);
    },
  );
});
