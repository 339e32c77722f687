// One byte changes in a log that spans several segments and replaces uncommitted entries. Whoever does not need that
// byte reads the same as before, and nobody reads anything else.
import { expect, test } from "bun:test";
import { runSteps } from "../base/budget.ts";
import { FaultDisk } from "../io/testing/fault-disk.ts";
import { isTried } from "../io/testing/test-seed.ts";
import type { Entry } from "../raft/index.ts";
import { LogReader, newestSnapshotMark, verifyLog, WalDamage, WriteAheadLog } from "./index.ts";

const DIRECTORY = "/member/wal";
const LAST = 12;
const HARD_STATE = { term: 5, vote: 5n, commit: LAST };

const entryOf = (index: number, term: number): Entry => ({
  index,
  term,
  kind: 0,
  data: new Uint8Array(40).fill(term),
});

/** Every third entry is first written by a leader that loses it. */
function buildLog() {
  const disk = new FaultDisk();
  disk.makeDirectory("/member");
  const options = { disk, directory: DIRECTORY, segmentBytes: 2048 };
  const log = WriteAheadLog.create(options, { memberId: 5n, clusterId: 6n });
  const entries: Entry[] = [];
  const write = (entry: Entry, commit: number): void => {
    log.append([entry], { term: entry.term, vote: BigInt(entry.term), commit });
    log.flush(() => {});
  };
  for (let index = 1, term = 1; index <= LAST; index++) {
    if (index % 3 === 0) write(entryOf(index, term++), index - 1);
    entries.push(entryOf(index, term));
    write(entries.at(-1)!, index - 1);
  }
  log.append([], HARD_STATE);
  log.saveSnapshotMark(LAST, HARD_STATE.term);
  log.flush(() => {});
  log.markSynced();
  return { disk, options, log, entries };
}

function readAll(disk: FaultDisk, after: number): Entry[] {
  const reader = new LogReader(disk, DIRECTORY, after);
  const entries: Entry[] = [];
  while (reader.after < LAST) {
    const some = runSteps(reader.read(LAST));
    if (some === null) break;
    entries.push(...some);
  }
  return entries;
}

test("a changed byte only shortens the log at its beginning, and the scrub names it", () => {
  const { disk, options, log, entries } = buildLog();
  const { segments } = verifyLog(disk, DIRECTORY);
  expect(segments.length).toBeGreaterThan(2);
  expect(runSteps(log.scrub())).toEqual([]);
  const counts = { passed: 0, damaged: 0 };
  for (const name of segments) {
    const file = `${DIRECTORY}/${name}`;
    const usedBytes = disk.contents(file).findLastIndex((byte) => byte !== 0);
    for (let at = 0; at < usedBytes; at += 5) {
      if (!isTried(at)) continue;
      disk.rot(file, at, 4);
      const { verdict, previous, passedDamage, finding, hardState } = verifyLog(disk, DIRECTORY);
      const damage = verdict === "damaged" ? finding : passedDamage;
      const found = runSteps(log.scrub());
      expect(found.map((each) => each.file)).toEqual(damage === null ? [] : [file]);
      const fromStart = readAll(disk, 0);
      expect(fromStart).toEqual(entries.slice(0, fromStart.length));
      if (verdict === "damaged") {
        expect(name).toBe(segments.at(-1)!);
        expect(() => newestSnapshotMark(disk, DIRECTORY)).toThrow(WalDamage);
        counts.damaged++;
      } else if (damage !== null) {
        expect(hardState).toEqual(HARD_STATE);
        expect(newestSnapshotMark(disk, DIRECTORY)?.index).toBe(LAST);
        const after = previous.index;
        expect(readAll(disk, after)).toEqual(entries.slice(after));
        const { recovered } = WriteAheadLog.open(options, previous.index);
        expect(recovered.entries).toEqual(entries.slice(previous.index));
        expect(recovered.hardState).toEqual(HARD_STATE);
        counts.passed++;
      }
      disk.rot(file, at, 4);
    }
  }
  expect(counts.damaged).toBeGreaterThan(0);
  expect(counts.passed).toBeGreaterThan(3 * counts.damaged);
});

test("entries that a corrupt batch has replaced do not pass for committed", () => {
  const { disk, entries } = buildLog();
  const file = `${DIRECTORY}/${verifyLog(disk, DIRECTORY).segments.at(-1)}`;
  disk.rot(file, Buffer.from(disk.contents(file)).lastIndexOf(entries.at(-1)!.data), 1);
  expect(readAll(disk, LAST - 1)).toEqual([]);
});
