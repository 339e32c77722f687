import { expect, spyOn, test } from "bun:test";
import { runSteps } from "../../base/budget.ts";
import { Background, DiskError, MemoryDisk } from "../../io/index.ts";
import { SeededRandom } from "../../io/testing/seeded-random.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { forEachSeed } from "../../io/testing/test-seed.ts";
import { type Entry, NO_MEMBERS } from "../../raft/index.ts";
import { LogReader, WriteAheadLog } from "../../wal/index.ts";
import { CommittedLog } from "./committed-log.ts";
import { StoredLog } from "./stored-log.ts";

const DIRECTORY = "/wal";

/** Returns a log of 100 applied entries, of which a follower needs those after 10. */
function withSlowFollower() {
  const clock = new SimClock();
  const disk = new MemoryDisk();
  const wal = WriteAheadLog.create({ disk, directory: DIRECTORY }, { memberId: 1n, clusterId: 1n });
  const entries = Array.from(
    { length: 100 },
    (_, i): Entry => ({
      index: i + 1,
      term: 1 + (i >> 4),
      kind: 0,
      data: new Uint8Array(99).fill(i),
    }),
  );
  wal.append(entries, { term: 7, vote: 0n, commit: 100 });
  wal.flush(() => {});
  clock.advance(10);
  const log = new StoredLog(
    { previous: { index: 0, term: 0 }, unloaded: null, entries },
    disk,
    DIRECTORY,
  );
  const loads = { count: 0 };
  log.loading = { background: new Background(clock), onLoaded: () => loads.count++ };
  log.saveSnapshot({ index: 100, term: 7, configuration: NO_MEMBERS });
  log.dropFromMemory(40, 10);
  log.dropFromMemory(90, 10);
  return { clock, disk, log, entries, loads };
}

test("entries that a follower needs leave the memory, and are read in the background", () => {
  const { clock, log, entries, loads } = withSlowFollower();
  expect([log.firstIndex(), log.firstLoadedIndex(), log.neededAfter()]).toEqual([11, 91, 10]);
  for (const { index, term } of entries) expect(log.termAt(index)).toBe(index < 10 ? -1 : term);
  expect([log.entries(11, 101, 1e6), log.entries(11, 101, 1e6)]).toEqual([[], []]);
  clock.advance(10);
  expect(loads.count).toBe(1);
  expect(log.entries(11, 101, 1)).toEqual([entries[10]!]);
  expect(log.entries(12, 101, 1e6)).toEqual(entries.slice(11, 90));
  log.dropFromMemory(90, 95);
  expect([log.firstIndex(), log.neededAfter()]).toEqual([91, Number.POSITIVE_INFINITY]);
});

test("entries for a member that may return are read from disk, but do not keep its files", () => {
  const { clock, log, entries } = withSlowFollower();
  log.dropFromMemory(95, Number.POSITIVE_INFINITY, 50);
  expect([log.firstIndex(), log.firstLoadedIndex()]).toEqual([51, 96]);
  expect(log.neededAfter()).toBe(Number.POSITIVE_INFINITY);
  log.entries(51, 101, 1e6);
  clock.advance(10);
  expect(log.entries(51, 101, 1e6)).toEqual(entries.slice(50, 95));
  log.dropFromMemory(95, 70, 60);
  expect([log.firstIndex(), log.neededAfter()]).toEqual([61, 70]);
});

test("entries that cannot be read are given up, so that the follower gets a snapshot", () => {
  const { clock, disk, log } = withSlowFollower();
  for (const name of disk.list(DIRECTORY)) disk.remove(`${DIRECTORY}/${name}`);
  expect(log.entries(11, 101, 1e6)).toEqual([]);
  clock.advance(10);
  expect([log.firstIndex(), log.termAt(10)]).toEqual([91, -1]);
});

test("after any series of drops, the log serves exactly the entries that somebody may need", () => {
  forEachSeed(12, (seed) => {
    const random = new SeededRandom(seed);
    const {
      clock,
      disk,
      entries,
      log: { loading },
    } = withSlowFollower();
    const log = new StoredLog(
      { previous: { index: 0, term: 0 }, unloaded: null, entries },
      disk,
      DIRECTORY,
    );
    log.loading = loading;
    log.saveSnapshot({ index: 100, term: 7, configuration: NO_MEMBERS });
    for (let dropped = 1, gone = 0; dropped < 100; dropped += random.pick([0, 1, 7, 35])) {
      const [needed, wanted] = [0, 0].map(() => dropped - random.pick([-1, 0, 1, 9, 50]));
      log.dropFromMemory(dropped, needed, wanted);
      gone = Math.max(gone, Math.min(needed, wanted, dropped));
      const kept = Math.max(gone, needed);
      expect([log.firstIndex(), log.firstLoadedIndex(), log.neededAfter()]).toEqual([
        gone + 1,
        dropped + 1,
        kept < dropped ? kept : Infinity,
      ]);
      expect(entries.map(({ index }) => log.termAt(index))).toEqual(
        entries.map(({ index, term }) => (index < gone ? -1 : term)),
      );
      for (const start of [dropped + 1, Math.max(dropped, gone + 1), gone + 1]) {
        for (let loads = 0; loads < 8 && log.entries(start, start + 1, 1e6).length === 0; loads++)
          clock.advance(0);
        expect(log.entries(start, start + 1, 1e6)).toEqual([entries[start - 1]]);
      }
    }
  });
});

test.each([
  [90, 11],
  [89, 41],
  [50, 41],
  [49, 91],
])(
  "with room for %d unloaded entries, whole groups are given up before entry %d",
  (count, first) => {
    const { log } = withSlowFollower();
    log.dropFromMemory(90, 10, 10, count * log.bytesOf(100));
    expect(log.firstIndex()).toBe(first);
  },
);

test("nothing stays on disk for followers if it cannot be read in the background", () => {
  const { log } = withSlowFollower();
  log.loading = null;
  log.dropFromMemory(95, 10);
  expect(log.firstIndex()).toBe(96);
});

test("the eight latest positions are read, and a ninth displaces the oldest", () => {
  const { clock, log, loads } = withSlowFollower();
  for (let start = 11; start < 20; start++) log.entries(start, 101, 1);
  clock.advance(10);
  expect([loads.count, log.entries(12, 101, 1).length, log.entries(11, 101, 1)]).toEqual([
    8,
    1,
    [],
  ]);
});

test.each([
  [
    "a snapshot",
    (log) => log.installSnapshot({ index: 200, term: 9, configuration: NO_MEMBERS }),
    201,
    0,
  ],
  ["the release of its entry", (log) => log.dropFromMemory(90, 21), 22, 0],
  ["the release of earlier entries", (log) => log.dropFromMemory(90, 20), 21, 1],
])(
  "after %s, a read continues only if its entry is still in the log",
  (_, change, first, count) => {
    const { clock, log, loads } = withSlowFollower();
    log.entries(21, 101, 1);
    change(log);
    clock.advance(10);
    expect([log.firstIndex(), loads.count]).toEqual([first, count]);
  },
);

test("unapplied entries on disk are never given up, and are read at once", () => {
  const {
    disk,
    entries,
    log: { loading },
  } = withSlowFollower();
  const unloaded = {
    termEnds: [
      { index: 16, term: 1 },
      { index: 20, term: 2 },
    ],
    membershipThrough: 18,
  };
  const log = new StoredLog(
    { previous: { index: 0, term: 0 }, unloaded, entries: entries.slice(20) },
    disk,
    DIRECTORY,
  );
  log.loading = loading;
  log.saveSnapshot({ index: 5, term: 1, configuration: NO_MEMBERS });
  expect([log.entries(5, 9, 1e6), log.entries(6, 9, 1e6)]).toEqual([[], entries.slice(5, 8)]);
  log.dropFromMemory(5, Infinity);
  expect([log.firstIndex(), log.membershipThrough()]).toEqual([6, 18]);
});

test("a read error makes the follower get a snapshot", () => {
  const { clock, disk, log, loads } = withSlowFollower();
  disk.open = () => {
    throw new DiskError("open", DIRECTORY, "EIO", "unreadable");
  };
  log.entries(11, 101, 1);
  clock.advance(10);
  expect([log.firstIndex(), loads.count]).toEqual([91, 1]);
});

test("CommittedLog reads from any position up to the commit index, and from memory if it can", () => {
  const { disk, log, entries } = withSlowFollower();
  const committed = new CommittedLog({ storage: log, commit: () => 95 }, disk, DIRECTORY);
  const read = (after, bytesMax = 1e6) => runSteps(committed.read(after, bytesMax));
  for (const after of [20, 0, 89, 90, 94, 95, 96])
    expect(read(after)).toEqual(entries.slice(after, 95));
  for (const name of disk.list(DIRECTORY)) disk.remove(`${DIRECTORY}/${name}`);
  expect([read(89), read(90, 1)]).toEqual([null, [entries[90]]]);
});

test("a read that needs several steps ends once, and a programming error in it is not hidden", () => {
  const { clock, log, entries, loads } = withSlowFollower();
  using read = spyOn(LogReader.prototype, "read").mockImplementationOnce(function* () {
    yield;
    yield;
    return null;
  });
  log.entries(11, 101, 1);
  clock.advance(10);
  expect([loads.count, log.entries(log.firstIndex(), 101, 1)]).toEqual([1, [entries[90]]]);
  read.mockImplementationOnce(() => null);
  log.dropFromMemory(95, 10);
  log.entries(91, 101, 1);
  expect(() => clock.advance(10)).toThrow(TypeError);
});

test("CommittedLog continues with the same reader", () => {
  const { disk, log, entries } = withSlowFollower();
  let commit = 20;
  const committed = new CommittedLog({ storage: log, commit: () => commit }, disk, DIRECTORY);
  using read = spyOn(LogReader.prototype, "read");
  for (; commit < 60; commit += 20)
    expect(runSteps(committed.read(commit - 20, 1e6))).toEqual(entries.slice(commit - 20, commit));
  expect(new Set(read.mock.contexts).size).toBe(1);
});

test("two reads of CommittedLog that overlap do not share a reader", () => {
  const { disk, log, entries } = withSlowFollower();
  let commit = 20;
  const committed = new CommittedLog({ storage: log, commit: () => commit }, disk, DIRECTORY);
  runSteps(committed.read(0, 1e6));
  commit = 40;
  const { read } = LogReader.prototype;
  using _pausing = spyOn(LogReader.prototype, "read").mockImplementation(function* (index) {
    yield;
    return yield* read.call(this, index);
  });
  const reads = [0, 1].map(() => committed.read(20, 1e6));
  for (const steps of reads) steps.next();
  for (const steps of reads) expect(runSteps(steps)).toEqual(entries.slice(20, 40));
});

test("repeated requests for entries that are being loaded start no further read", () => {
  const { clock, log, loads } = withSlowFollower();
  for (let i = 0; i < 12; i++) log.entries(11 + (i % 2), 101, 1);
  clock.advance(10);
  expect(loads.count).toBe(2);
});

test.each([1, 2, 3])(
  "a start with unloaded entries of %d terms continues behind the last of them",
  (terms) => {
    const termEnds = [1, 2, 3].slice(0, terms).map((term) => ({ index: 10 * term, term }));
    const log = new StoredLog({
      previous: { index: 0, term: 0 },
      unloaded: { termEnds },
      entries: [],
    });
    log.dropFromMemory(0, Infinity);
    expect([log.firstIndex(), log.lastIndex(), log.termAt(10 * terms)]).toEqual([
      1,
      10 * terms,
      terms,
    ]);
  },
);

test("the entry before a position that is being loaded gets a read of its own", () => {
  const { clock, log, entries } = withSlowFollower();
  for (const start of [21, 20]) log.entries(start, 101, 1);
  clock.advance(10);
  expect(log.entries(20, 101, 1)).toEqual([entries[19]]);
});
