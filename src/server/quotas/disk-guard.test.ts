import { describe, expect, mock, test } from "bun:test";
import { RecordingLogger } from "../../io/testing/recording-logger.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { DiskGuard } from "./disk-guard.ts";
import { AMPLE_ROOM_BYTES as AMPLE, DiskState } from "./peer-disks.ts";
import { gettersOf } from "./testing/getters.ts";
import { errDiskFull } from "./waiting-writes.ts";

const { full, needsCompaction, freeing, hasRoom } = DiskState;
/** The largest write that needs no room beyond the reserve. */
const COVERED = 1600 * 1024;
const [DOWN, SILENT] = ["down", "silent"];

const disk = (roomBytes, state = roomBytes > 0 ? hasRoom : full, others = {}) => ({
  roomBytes,
  state,
  revision: 9,
  compactRevision: 5,
  writtenBytes: 100,
  ...others,
});
const volumeOf = (name, report) => ({
  ...report,
  name,
  directory: `/${name}`,
  availableBytes: 70,
  reported: { freeInodes: 100, capacityBytes: 900 },
});

/** Starts the guard of voter 1, whose log has the disk `own`. The voters from 2 on have reported `others`. */
function start(own, others = [], given = {}) {
  const facts = {
    pendingBytes: 0,
    usedBytes: 33,
    isOutdated: false,
    hasLogGrown: false,
    leastBytes: 70,
    holdsEntries: false,
    largestCostBytes: 0,
    revision: 9,
    compactRevision: 5,
    ...given,
  };
  const [clock, logger] = [new SimClock(), new RecordingLogger()];
  const volume = volumeOf("log", own);
  const volumes = [volumeOf("database", disk(Infinity)), volume];
  const peer = (id) => others[Number(id) - 2];
  const voters = [own, ...others].map((_, i) => BigInt(i + 1));
  const parts = {
    account: gettersOf(facts, {
      measureDisk: mock(),
      updateDiskRoom: mock(),
      diskRoomBytes: () => volume.roomBytes,
    }),
    free: gettersOf(facts, { volumes, readInBackground: mock((done) => done()) }),
    relief: gettersOf(facts, { relieve: mock(({ state }) => state) }),
    peers: {
      hasReports: others.some((other) => typeof other === "object"),
      reportOf: (id) => (typeof peer(id) === "object" ? peer(id) : undefined),
      announce: mock(),
      forget: mock(),
    },
    waiting: gettersOf(facts),
    store: gettersOf(facts),
    wal: { writtenBytes: 100 },
    node: { memberId: 1n, raft: { configuration: { voters }, countedVoters: voters } },
    wake: mock(),
    clock,
    logger,
    isConnectedPeer: (id) => peer(id) !== DOWN,
    canFailOver: () => facts.canFailOver,
  };
  const guard = new DiskGuard(parts);
  guard.measure();
  expect(parts.account.measureDisk).not.toHaveBeenCalled();
  guard.start();
  /** Returns the number of measurements since the previous call. */
  const measuredWithin = (ms) => {
    clock.advance(ms);
    const { length } = parts.account.measureDisk.mock.calls;
    parts.account.measureDisk.mockClear();
    return length;
  };
  parts.account.measureDisk.mockClear();
  return { ...parts, guard, facts, volume, measuredWithin };
}

describe("the room of a quorum", () => {
  test.each([
    ["a single voter with room", disk(1), [], hasRoom],
    ["a single full voter", disk(0), [], full],
    ["one of three full", disk(0), [SILENT, disk(1)], hasRoom],
    ["two of three full", disk(AMPLE), [disk(0), disk(0)], full],
    ["one full and one down", disk(1), [disk(0), DOWN], full],
    ["two of four full", disk(1), [disk(0), SILENT, disk(0)], full],
    ["two of five full", disk(0), [disk(0), SILENT, SILENT, SILENT], hasRoom],
    ["no quorum connected", disk(1), [disk(0), disk(1), DOWN, DOWN, DOWN, DOWN], full],
    [
      "a peer that needs a compaction",
      disk(0),
      [disk(0, needsCompaction), SILENT],
      needsCompaction,
    ],
    [
      "a report from before a compaction",
      disk(1),
      [disk(0, full, { compactRevision: 4 })],
      freeing,
    ],
  ])("%s", (_, own, others, state) => {
    const { guard } = start(own, others);
    expect([guard.stateFor(1), guard.fits(1)]).toEqual([state, state === hasRoom]);
    expect(guard.refuse()).toBe(state === full ? errDiskFull : null);
  });

  test("a learner without connected voters goes by its own disk", () => {
    const { guard, node } = start(disk(0), [DOWN]);
    node.raft.configuration.voters.shift();
    expect(guard.stateFor(0)).toBe(full);
  });

  test("a large write needs three times what the reserve does not cover", () => {
    const { guard, relief, volume } = start(disk(300), [], { largestCostBytes: COVERED + 100 });
    expect([guard.fits(COVERED + 99), guard.stateFor(COVERED + 99)]).toEqual([true, hasRoom]);
    expect([guard.fits(COVERED + 100), guard.stateFor(COVERED + 100)]).toEqual([false, full]);
    expect(relief.relieve).toHaveBeenLastCalledWith(volume, 300);
  });

  test.each([
    [99, 0, true],
    [100, 0, false],
    [0, 199, true],
    [0, 200, false],
  ])(
    "%i pending bytes count for each voter, and %i bytes of log since the report count too",
    (pendingBytes, logBytes, fits) => {
      const { guard, wal } = start(disk(AMPLE), [disk(600)], { pendingBytes });
      wal.writtenBytes += logBytes;
      expect(guard.fits(1)).toBe(fits);
    },
  );

  test("pending writes do not count while all disks have ample room", () => {
    const fits = (roomBytes) => start(disk(roomBytes), [], { pendingBytes: AMPLE }).guard.fits(1);
    expect([AMPLE, AMPLE - 1].map(fits)).toEqual([true, false]);
  });

  test("reports are current once a quorum has reached this member's revision", () => {
    const behind = disk(0, full, { revision: 8 });
    const areCurrent = (other) => start(disk(0), [behind, other]).guard.areReportsCurrent();
    expect([behind, disk(0)].map(areCurrent)).toEqual([false, true]);
  });

  test("a peer that connects is forgotten, and gets this member's report", () => {
    const { guard, peers } = start(disk(-4, freeing));
    guard.onConnected(2n);
    expect(peers.forget.mock.calls).toEqual([[2n]]);
    const report = { state: freeing, roomBytes: -4, revision: 9, compactRevision: 5 };
    expect(peers.announce.mock.calls).toEqual([[report], [report]]);
  });
});

describe("measuring", () => {
  test.each([
    ["onApplied", {}, 0],
    ["onApplied", { isOutdated: true }, 1],
    ["holdsEntries", { isOutdated: true }, 0],
    ["holdsEntries", { hasLogGrown: true }, 1],
    ["fits", { isOutdated: true }, 1],
    ["fits", { pendingBytes: 10 + 512 * 1024 }, 0],
    ["fits", { pendingBytes: 11 + 512 * 1024 }, 1],
  ])("%s with %j measures an ample disk %i times", (method, changes, count) => {
    const { guard, facts, measuredWithin } = start(disk(AMPLE), [], { pendingBytes: 10 });
    Object.assign(facts, changes);
    guard[method](1);
    expect([0, 5000].map(measuredWithin)).toEqual([count, 0]);
  });

  test("a tight disk is measured once after a burst of entries", () => {
    const { guard, measuredWithin } = start(disk(AMPLE - 1));
    for (let i = 0; i < 3; i++) guard.onApplied();
    expect([49, 1, 5000].map(measuredWithin)).toEqual([0, 1, 0]);
  });

  test.each([
    [freeing, false],
    [full, true],
  ])("measuring continues while space is being freed (%#), until a stop", (state, holdsEntries) => {
    const { guard, clock, measuredWithin } = start(disk(0, state), [], { holdsEntries });
    expect([measuredWithin(200), guard.holdsEntries()]).toEqual([4, holdsEntries]);
    guard.stop();
    guard.measure();
    expect([clock.pendingCount, measuredWithin(0)]).toEqual([0, 0]);
  });

  test.each([
    [1, 2, false, 0],
    [1, 2, true, 0],
    [1, 0, false, 1],
    [0, 1, false, 1],
    [0, -1, false, 0],
    [0, 0, true, 3],
  ])(
    "an idle member whose room goes from %i to %i (overstated: %p) blocks for %i measurements",
    (before, roomBytes, isOverstated, count) => {
      const { volume, account, peers, measuredWithin } = start(disk(before));
      account.updateDiskRoom = () => Object.assign(volume, { roomBytes, isOverstated });
      expect(measuredWithin(3000)).toBe(count);
      expect(peers.announce).toHaveBeenCalledTimes(4);
    },
  );

  test("a member without a limited disk keeps a timer only for the reports of its peers", () => {
    const timers = [SILENT, disk(1)].map((other) => {
      const { guard, clock } = start(disk(Infinity), [other], { leastBytes: Infinity });
      const { pendingCount } = clock;
      guard.stop();
      return pendingCount;
    });
    expect(timers).toEqual([0, 1]);
  });

  test("a reading that returns after a stop is ignored", () => {
    const { guard, free, clock, peers } = start(disk(1));
    free.readInBackground = (done) => clock.setTimer(5, done);
    clock.advance(1000);
    guard.stop();
    clock.advance(5000);
    expect(peers.announce).toHaveBeenCalledTimes(1);
  });

  test("the Raft loop is woken when entries are no longer held", () => {
    const { guard, facts, relief, wake } = start(disk(0));
    const wakes = [true, true, false, false].map((holdsEntries) => {
      relief.relieve = () => {
        facts.holdsEntries = holdsEntries;
        return full;
      };
      guard.measure();
      return wake.mock.calls.length;
    });
    expect(wakes).toEqual([0, 0, 1, 1]);
  });
});

describe("what the operator sees", () => {
  test.each([
    [disk(0), [], "the disk of the log (/log) is almost full"],
    [disk(1), [disk(0)], "the disks of too many other members are almost full"],
    [disk(0, freeing), [], null],
    [disk(1, full), [], null],
  ])("the reason names the disk (%#)", (own, others, reason) => {
    expect(start(own, others).guard.fullReason()).toBe(reason);
  });

  test("a sample leaves out what the file system does not report", () => {
    const { guard, volume } = start(disk(0));
    Object.assign(volume, {
      availableBytes: Infinity,
      reported: { capacityBytes: 0, freeInodes: Infinity },
    });
    expect(guard.sample()).toEqual([
      { name: "database", isFull: false, freeBytes: 70, capacityBytes: 900, freeInodes: 100 },
      { name: "log", isFull: true },
    ]);
  });

  test.each([
    ["rejecting writes", []],
    ["this member will stop serving", [SILENT, SILENT]],
  ])("a warning every ten seconds says: %s", (text, others) => {
    const { clock, logger } = start(disk(0), others);
    clock.advance(9999);
    expect(logger.messages()).toEqual([expect.stringContaining(`almost full; ${text}`)]);
    clock.advance(1);
    expect(logger.lines[1].fields).toEqual({ path: "/log", "free-bytes": 70, "in-use-bytes": 33 });
  });

  test("the log says once that a full disk has room again", () => {
    const { guard, volume, logger } = start(disk(0));
    Object.assign(volume, disk(1));
    guard.measure();
    guard.measure();
    expect(logger.messages().slice(1)).toEqual(["the disk has room for writes again"]);
  });

  test("each shortage of inodes causes one warning", () => {
    const { guard, volume, logger } = start(disk(1));
    for (const freeInodes of [99, 98, 100, 97]) {
      volume.reported.freeInodes = freeInodes;
      guard.measure();
    }
    expect(logger.lines.map(({ fields }) => fields)).toEqual(
      [99, 97].map((count) => ({ path: "/log", "free-inodes": count })),
    );
  });
});

test.each([
  ["a quorum has room", disk(0), [disk(0), disk(1), SILENT, SILENT], true],
  ["the others send no reports", disk(0, needsCompaction), [SILENT, SILENT], true],
  ["space is being freed", disk(0, freeing), [SILENT, SILENT], false],
  ["only a large write lacks room", disk(1, full), [SILENT, SILENT], false],
  ["writes are rejected anyway", disk(0), [disk(0), SILENT], false],
])("a member knows whether writes use up its reserve if %s", (_, own, others, expected) => {
  expect(start(own, others).guard.isFullBesideQuorum()).toBe(expected);
});

test("only a peer that has reported a full disk lacks room", () => {
  const { guard } = start(disk(0), [disk(0), disk(1), SILENT]);
  expect([2n, 3n, 4n].map((peer) => guard.lacksRoom(peer))).toEqual([true, false, false]);
});

test("the holder of a witness does not need room on its peer's disk", () => {
  const { guard, node } = start(disk(1), [disk(0)]);
  expect(guard.stateFor(0)).toBe(full);
  node.raft.countedVoters = [1n];
  expect(guard.stateFor(0)).toBe(hasRoom);
});

test.each([
  ["its peer", disk(1), disk(0), true, hasRoom],
  ["this member", disk(0), disk(1), true, hasRoom],
  ["both", disk(0), disk(0), true, full],
  ["its peer, while the witness is not ready", disk(1), disk(0), false, full],
])("two voters with a witness, and a full disk on %s", (_, own, other, isReady, state) => {
  const { guard } = start(own, [other], { canFailOver: isReady });
  expect([guard.stateFor(1), guard.fits(1)]).toEqual([state, state === hasRoom]);
});
