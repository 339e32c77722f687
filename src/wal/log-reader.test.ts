// Reads committed entries back from a log that goes on, changes its mind about entries that were not
// committed, and spreads over many segments.
import { expect, test } from "bun:test";
import { runSteps } from "../base/budget.ts";
import { FaultDisk } from "../io/testing/fault-disk.ts";
import { SeededRandom } from "../io/testing/seeded-random.ts";
import { forEachSeed } from "../io/testing/test-seed.ts";
import type { Entry } from "../raft/index.ts";
import { LogReader, WriteAheadLog } from "./index.ts";

const DIRECTORY = "/member/wal";
const METADATA = { memberId: 5n, clusterId: 6n };

test("LogReader returns each committed entry once, as it counts in the end", () => {
  forEachSeed(20, (seed) => {
    const random = new SeededRandom(seed);
    const disk = new FaultDisk();
    disk.makeDirectory("/member");
    const options = { disk, directory: DIRECTORY, segmentBytes: 512 + 8 * random.below(400) };
    const log = WriteAheadLog.create(options, METADATA);
    const entries: Entry[] = [];
    const read: Entry[] = [];
    let reader = new LogReader(disk, DIRECTORY, 0);
    let commit = 0;
    let term = 1;
    const readAll = (): void => {
      if (random.chance(0.2)) reader = new LogReader(disk, DIRECTORY, read.length);
      const applied = commit - random.below(2);
      while (read.length < applied) {
        const some = runSteps(reader.read(applied));
        if (some === null) throw new Error(`entry ${read.length + 1} is missing`);
        read.push(...some);
      }
    };
    for (let round = 0; round < 60; round++) {
      if (random.chance(0.2)) {
        // A new leader replaces entries that were not committed.
        term++;
        entries.length = commit + random.below(entries.length - commit + 1);
      }
      const added = Array.from({ length: random.below(5) }, (_, i) => {
        const data = new Uint8Array(random.below(100)).fill(random.below(256));
        return { term, index: entries.length + i + 1, kind: 0, data };
      });
      if (added.length === 0) continue;
      entries.push(...added);
      commit += random.below(entries.length - commit + 1);
      log.append(added, random.chance(0.7) ? { term, vote: 1n, commit } : null);
      log.flush(() => {});
      while (disk.step());
      if (random.chance(0.3)) readAll();
      // Whatever has been replaced, nothing follows the last entry.
      const atEnd = new LogReader(disk, DIRECTORY, entries.length);
      expect(runSteps(atEnd.read(entries.length + 1))).toBeNull();
    }
    readAll();
    expect(read).toEqual(entries.slice(0, read.length));
    expect(runSteps(new LogReader(disk, DIRECTORY, 0).read(0))).toEqual([]);
  });
});

test("LogReader has nothing of a log that begins later", () => {
  const disk = new FaultDisk();
  disk.makeDirectory("/member");
  const options = { disk, directory: DIRECTORY, segmentBytes: 1024 };
  const log = WriteAheadLog.create(options, METADATA);
  for (let index = 1; index <= 50; index++) {
    const entry = { term: 1, index, kind: 0, data: new Uint8Array(100) };
    log.append([entry], { term: 1, vote: 1n, commit: index });
    log.flush(() => {});
    while (disk.step());
  }
  const reader = new LogReader(disk, DIRECTORY, 0);
  expect(runSteps(reader.read(50))?.[0]?.index).toBe(1);
  expect(log.releaseBefore(30).length).toBeGreaterThan(0);
  expect(runSteps(reader.read(50))).toBeNull();
  expect(runSteps(new LogReader(disk, DIRECTORY, 2).read(50))).toBeNull();
  expect(runSteps(new LogReader(disk, DIRECTORY, 30).read(50))?.[0]?.index).toBe(31);
});
