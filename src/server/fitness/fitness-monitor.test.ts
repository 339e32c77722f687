// The meter, the judgement and the monitor together, on member 1 of three. A tick takes 100 ms.
import { expect, mock, test } from "bun:test";
import { RecordingLogger } from "../../io/testing/recording-logger.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { FitnessMonitor } from "./fitness-monitor.ts";
import { ProgressMeter } from "./progress-meter.ts";

const timeouts = { electionTimeoutMs: 1000, requestTimeoutMs: 7000 };

/** The member's disk hangs and its peers are ahead, unless the facts are changed. */
function setup() {
  const [clock, logger] = [new SimClock(), new RecordingLogger()];
  const facts = {
    applied: 0,
    commit: 0,
    last: 0,
    synced: 0,
    leader: 2n,
    voters: [1n, 2n, 3n],
    peers: { 2: 9, 3: 9 },
    offeredIndex: 0,
    syncMs: 1,
    isConnected: true,
  };
  const meter = new ProgressMeter({
    timeouts,
    tickMs: 100,
    node: {
      memberId: 1n,
      raft: { configuration: facts },
      appliedIndex: () => facts.applied,
      commit: () => facts.commit,
      lastIndex: () => facts.last,
      leader: () => facts.leader,
      isLeader: () => false,
      term: () => 1,
    },
    queue: { appliedCount: 0, lossCount: 0, oldestAgeMs: () => facts.writeAgeMs ?? 0 },
    wal: { syncedIndex: () => facts.synced },
    snapshots: Object.assign(facts, { receivedBytes: () => 0 }),
    peerAppliedIndex: (peer) => facts.peers[peer] ?? 0,
    connectedMs: () => (facts.isConnected ? Number.POSITIVE_INFINITY : Number.NaN),
    totalBytes: () => ({ proposed: 0, applied: 0 }),
    syncMs: () => facts.syncMs,
    isFull: () => facts.isFull === true,
    isRestoring: () => facts.isRestoring === true,
    isRepairing: () => facts.isRepairing === true,
  });
  const reports = { tick() {}, all: () => [] };
  const appliedIndex = () => facts.applied;
  const monitor = new FitnessMonitor({ meter, reports, timeouts, clock, logger, appliedIndex });
  const tick = (changes, count = 1) => {
    Object.assign(facts, changes);
    for (let i = 0; i < count; i++) {
      clock.advance(100);
      monitor.tick();
    }
  };
  return { monitor, meter, facts, logger, tick };
}

/** Returns the ticks at which the member begins to end streams and to reject requests, and the cause. */
function firstStall(change) {
  const { monitor, tick } = setup();
  let streamsTick = null;
  for (let count = 1; count <= 200; count++) {
    tick(change(count, monitor));
    if (monitor.endsStreams) streamsTick ??= count;
    if (monitor.cause !== null) return [streamsTick, count, monitor.cause];
  }
  return streamsTick;
}

/** Facts in which the quorum takes 16 ticks for an entry, and only then moves ahead. */
const slowQuorum = (tick) =>
  tick <= 16 ? { last: 1, peers: {} } : { commit: 1, peers: { 2: 9, 3: 9 } };

test.each([
  ["a hung disk", () => ({}), [30, 30, "disk"]],
  ["a full backlog", () => ({ syncMs: 0, isFull: true }), [30, 30, "disk"]],
  ["a pending snapshot", () => ({ syncMs: 0, offeredIndex: 9 }), [30, 30, "snapshot"]],
  ["a repair", () => ({ isRepairing: true }), [30, 30, "repair"]],
  ["a link without entries", () => ({ syncMs: 0 }), [30, 70, "link"]],
  ["an unreachable leader", () => ({ syncMs: 0, peers: {}, isConnected: false }), [30, 30, "link"]],
  ["a disk beside a slow quorum", slowQuorum, [80, 80, "disk"]],
  ["a disk after an outage", (tick) => slowQuorum(tick - 50), [100, 100, "disk"]],
  [
    "a snapshot beside a slow quorum",
    (tick) => ({ ...slowQuorum(tick), offeredIndex: 9 }),
    [36, 36, "snapshot"],
  ],
  [
    "a disk whose quorum moves ahead late",
    (tick) => ({ peers: tick > 40 ? { 2: 9, 3: 9 } : {} }),
    [60, 60, "disk"],
  ],
])("a member is stalled by %s", (_name, change, expected) => {
  expect(firstStall(change)).toEqual(expected);
});

test.each([
  ["the cluster is idle", () => ({ syncMs: 0, peers: {} })],
  ["it knows no leader", () => ({ syncMs: 0, leader: 0n })],
  ["it applies slowly", (tick) => ({ applied: Math.floor(tick / 29) })],
  ["it applies a long entry", (_tick, monitor) => monitor.onLongWork()],
  ["it loads a restore", () => ({ isRestoring: true })],
  ["only a minority is ahead", () => ({ peers: { 2: 9, 3: 0 } })],
  ["only half of the voters are ahead", () => ({ voters: [1n, 2n, 3n, 4n] })],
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

test("each stall is announced once, and ends as soon as an entry is applied", () => {
  const { monitor, facts, logger, tick } = setup();
  const listener = mock();
  monitor.onStall(listener);
  for (const applied of [0, 1]) {
    tick({ syncMs: 1 }, 40);
    tick({ syncMs: 0 }, 5);
    monitor.onApplied();
    expect([monitor.cause, listener.mock.calls.length]).toEqual(["disk", applied + 1]);
    facts.applied++;
    monitor.onApplied();
    expect([monitor.cause, monitor.endsStreams]).toEqual([null, false]);
    expect(logger.lines.splice(0)).toMatchObject([
      {
        message: expect.stringMatching(/cannot keep up.*rejects requests/),
        fields: { "waiting-for": "disk", "applied-index": applied },
      },
      { message: expect.stringContaining("applying entries again") },
    ]);
  }
});

test("the time of a commit rises at once up to a limit, and halves with each fast one", () => {
  const { meter, facts, tick } = setup();
  const times = [0, 8, 500, 0, 0].map((ticks) => {
    tick({ peers: {}, last: facts.last + 1 }, ticks);
    tick({ commit: facts.last });
    return meter.measurements([]).commitMs;
  });
  expect(times).toEqual([0, 800, 10_000, 5000, 2500]);
});

test.each([
  ["only this member learns of late", { peers: { 2: 3 } }],
  ["was replaced", { last: 2, commit: 2 }],
])("the commit of an entry that %s is not timed", (_name, change) => {
  const { meter, tick } = setup();
  tick({ peers: {}, last: 3 }, 10);
  tick(change);
  expect(meter.measurements([]).commitMs).toBe(0);
});

test.each([
  [999, 1, true],
  [1000, 1, false],
  [6999, 0, true],
  [7000, 0, false],
])(
  "after a sync of %d ms with %d entries committed meanwhile, readiness is %p",
  (syncMs, commit, isReady) => {
    const { monitor, facts } = setup();
    Object.assign(facts, { syncMs, commit });
    expect(monitor.current().isDiskReady).toBe(isReady);
  },
);

test("writes that wait behind a long entry or a restore are not stalled", () => {
  const { monitor, meter, tick } = setup();
  tick({ writeAgeMs: 2000 }, 80);
  expect(meter.report().stalledMs).toBe(8000);
  monitor.onLongWork();
  expect(meter.report()).toMatchObject({ stalledMs: 0, sinceSuccessMs: 0 });
  tick({ isRestoring: true }, 80);
  expect(meter.report().stalledMs).toBeLessThanOrEqual(100);
});

test("a stall of writes outlasts a pause between retries, but not a request timeout without any", () => {
  const { meter, tick } = setup();
  const stalledMs = [69, 70].map((pauseTicks) => {
    tick({ writeAgeMs: 0 }, 70);
    tick({ writeAgeMs: 1000 }, 10);
    tick({ writeAgeMs: 999 }, pauseTicks);
    expect(meter.report().stalledMs).toBe(0);
    tick({ writeAgeMs: 1000 });
    return meter.report().stalledMs;
  });
  expect(stalledMs).toEqual([8000, 100]);
});

test("a series of slow syncs is logged once, and each of them is counted", () => {
  const { monitor, logger, tick } = setup();
  for (let ms = 0; ms < 60_000; ms += 100) tick({ peers: {}, syncMs: (ms % 2000) + 0.4 });
  tick({ syncMs: 0 }, 99);
  expect([monitor.syncStallCount, logger.lines]).toMatchObject([
    30,
    [{ message: expect.stringMatching(/stalled.*not campaign/), fields: { "stalled-ms": 1000 } }],
  ]);
  tick({});
  expect(logger.messages()[1]).toContain("has recovered");
  tick({ syncMs: 1000 });
  expect(logger.lines.map(({ level }) => level)).toEqual(["warn", "info", "warn"]);
});
