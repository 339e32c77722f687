import { expect, mock, test } from "bun:test";
import { RecordingLogger } from "../../io/testing/recording-logger.ts";
import { ApplyStall } from "./apply-stall.ts";

function setup() {
  const logger = new RecordingLogger();
  const facts = { applied: 0, peers: { 2: 9, 3: 9 }, snapshot: 0, disk: true, restore: false };
  const stall = new ApplyStall({
    logger,
    electionTimeoutTicks: 10,
    voters: () => facts.voters ?? [1n, 2n, 3n],
    appliedIndex: () => facts.applied,
    peerAppliedIndex: (peer) => facts.peers[peer] ?? 0,
    offeredSnapshotIndex: () => facts.snapshot,
    isWaitingForDisk: () => facts.disk,
    diskToleranceTicks: () => facts.tolerance ?? 0,
    isRestoring: () => facts.restore,
    isRepairing: () => facts.repair === true,
  });
  return { stall, facts, logger };
}

/** Runs member 1 of three, whose disk hangs unless `change` says otherwise. Returns when and why it stalls. */
function firstStall(change) {
  const { stall, facts } = setup();
  for (let tick = 1; tick <= 200; tick++) {
    Object.assign(facts, change(tick, stall));
    stall.tick();
    if (stall.cause !== null) return [tick, stall.cause];
  }
  return null;
}

test("a hung disk or a pending snapshot stalls a member after three election timeouts", () => {
  expect(firstStall(() => ({}))).toEqual([30, "disk"]);
  expect(firstStall(() => ({ disk: false, snapshot: 9 }))).toEqual([30, "snapshot"]);
});

test("a member that waits for a repair does not blame its disk", () => {
  expect(firstStall(() => ({ repair: true }))).toEqual([30, "repair"]);
});

test("a slow quorum extends the wait for the disk, but not the wait for a snapshot", () => {
  expect(firstStall(() => ({ tolerance: 80 }))).toEqual([80, "disk"]);
  expect(firstStall(() => ({ tolerance: 80, snapshot: 9 }))).toEqual([30, "snapshot"]);
});

test.each([
  ["its link is slow", () => ({ disk: false })],
  ["it applies slowly", (tick) => ({ applied: Math.floor(tick / 29) })],
  ["it applies a long entry", (_tick, stall) => stall.noteProgress()],
  ["it loads a restore", () => ({ restore: true })],
  ["only a minority is ahead", () => ({ peers: { 2: 9, 3: 0 } })],
  [
    "the others' disks are as slow, but finish a little earlier",
    (tick) => {
      const index = Math.floor((tick + 10) / 50);
      return { applied: Math.floor(tick / 50), peers: { 2: index, 3: index } };
    },
  ],
])("a member is not stalled if %s", (_name, change) => {
  expect(firstStall(change)).toBeNull();
});

test("a wait for a snapshot is reported even if the member knows nothing about its peers", () => {
  const ticks = [];
  firstStall((tick, stall) => {
    stall.onSnapshotWait = () => ticks.push(tick);
    return { disk: false, snapshot: 9, peers: {} };
  });
  expect(ticks[0]).toBe(30);
});

test("a quorum must have been ahead for two election timeouts, and half of the voters are none", () => {
  expect(firstStall((tick) => ({ peers: tick > 40 ? { 2: 9, 3: 9 } : {}, applied: 1 }))).toEqual([
    60,
    "disk",
  ]);
  expect(firstStall(() => ({ voters: [1n, 2n, 3n, 4n] }))).toBeNull();
});

test("each stall is announced once, and ends as soon as an entry is applied", () => {
  const { stall, facts, logger } = setup();
  const listener = mock();
  stall.onStall(listener);
  for (const applied of [0, 1]) {
    for (let tick = 0; tick < 40; tick++) stall.tick();
    stall.onApplied();
    expect([stall.cause, listener.mock.calls.length]).toEqual(["disk", applied + 1]);
    facts.applied++;
    stall.onApplied();
    expect(stall.cause).toBeNull();
    expect(logger.lines.splice(0)).toMatchObject([
      {
        message: expect.stringContaining("cannot keep up"),
        fields: { "waiting-for": "disk", "applied-index": applied },
      },
      { message: expect.stringContaining("applying entries again") },
    ]);
  }
});

test("a wait for the disk is not reported as one for a snapshot", () => {
  firstStall((_, stall) => {
    stall.onSnapshotWait = () => expect.unreachable();
  });
});
