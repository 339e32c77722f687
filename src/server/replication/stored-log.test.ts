import { expect, test } from "bun:test";
import { Background, MemoryDisk } from "../../io/index.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { type Entry, NO_MEMBERS } from "../../raft/index.ts";
import { WriteAheadLog } from "../../wal/index.ts";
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
