import { expect, test } from "bun:test";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { DiskBackpressure } from "./disk-backpressure.ts";

function setup(role) {
  const clock = new SimClock();
  const free = { databaseBytes: 3e6, isOutdated: () => false };
  const wal = { sizeBytes: 8e6 };
  const trims = [];
  const disk = new DiskBackpressure({
    account: { isDiskExhausted: () => free.databaseBytes < 5e6 },
    free,
    wal,
    logTrimmer: { isPending: () => trims.length > 0, shrink: (done) => trims.push(done) },
    clock,
    isSingleVoter: () => role === "single",
    isLeader: () => role !== "follower",
  });
  const state = () => [disk.holdsEntries(), disk.abandonsReaders()];
  return { clock, free, wal, trims, state };
}

test("a follower whose log fills its disk trims it, and accepts entries again once it has shrunk", () => {
  const { free, wal, trims, state } = setup("follower");
  expect([state(), state(), trims.length]).toEqual([[true, true], [true, true], 1]);
  [free.databaseBytes, wal.sizeBytes] = [9e6, 2e6];
  expect(state()).toEqual([false, false]);
});

test("a leader waits for the archive before it gives up the log, and does not wait forever", () => {
  const { clock, state } = setup("leader");
  expect(state()).toEqual([true, false]);
  clock.advance(2000);
  expect(state()).toEqual([true, true]);
  clock.advance(1000);
  expect(state()).toEqual([false, true]);
});

test("nothing waits if other files fill the disk, or on a single voter", () => {
  const crowded = setup("follower");
  crowded.wal.sizeBytes = 1e6;
  expect([crowded.state(), setup("single").state()].flat()).not.toContain(true);
});
