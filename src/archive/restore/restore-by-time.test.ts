// Restores by time around steps of the clock and changes of the current timeline.

import { beforeEach, expect, mock, test } from "bun:test";
import { encodePutRequest } from "../../api/index.ts";
import { utf8 } from "../../base/bytes.ts";
import { DiskError } from "../../io/index.ts";
import { FaultDisk } from "../../io/testing/fault-disk.ts";
import { ENTRY_COMMAND } from "../../raft/index.ts";
import { CommandKind } from "../../state/machine/index.ts";
import { commandOf } from "../../state/machine/testing/machine-fixture.ts";
import { MissingMoment } from "../format/archive-problem.ts";
import { promoteTimeline } from "../promotion/promote.ts";
import { ArchiveFixture } from "../testing/archive-fixture.ts";
import { type ArchivedLog, ArchivingMember } from "../testing/archived-log.ts";
import { endOfTimeline } from "../timeline/timeline-end.ts";
import { BaseWriter } from "../writer/base-writer.ts";
import { restoreDatabase } from "./restore-database.ts";

const DAY_MS = 86_400_000;

let fixture: ArchiveFixture;
let log: ArchivedLog;
let member: ArchivingMember;
beforeEach(async () => {
  fixture = new ArchiveFixture();
  log = fixture.log;
  member = Object.assign(new ArchivingMember(log), { isLeading: true, isAloneInCluster: true });
  await write(4);
});

async function write(count: number, ...members: ArchivingMember[]) {
  for (let i = 0; i < count; i++) {
    fixture.write(member, ...members);
    await log.advance(3000);
  }
}

function shiftClock(ms: number) {
  const { wallMs } = log.clock;
  log.clock.wallMs = () => wallMs.call(log.clock) + ms;
}

function restoreAt(wallMs: number) {
  const options = { disk: new FaultDisk(), path: "db", timeline: "", onProgress() {} };
  return restoreDatabase(log.files, {
    ...options,
    checksClock: true,
    moment: { kind: "time", wallMs },
  });
}

/** Expects the state after an entry or a rejection, but never another state. */
async function expectExactOrMissing(wallMs: number, index: number) {
  const result = await restoreAt(wallMs).catch((error) => error);
  expect(result instanceof MissingMoment ? index : result.mark.index).toBe(index);
}

test("later times can be restored although a step of the clock casts doubt on the only base", async () => {
  shiftClock(-100_000);
  await write(1);
  shiftClock(100_000);
  await write(3);
  const { wallMs, index } = log.moments.at(-2)!;
  expect((await restoreAt(wallMs + 1001)).mark.index).toBe(index);
  await expect(restoreAt(log.moments[2]!.wallMs)).rejects.toThrow("clock was wrong");
});

test("a base that is written under a slow clock does not answer for earlier times", async () => {
  const end = await endOfTimeline(log.files, member.epoch!.timeline);
  shiftClock(-400 * DAY_MS);
  expect(await new BaseWriter(log.files, member, log.clock).write(end)).toBe(true);
  shiftClock(400 * DAY_MS);
  const { wallMs, index } = log.moments[1]!;
  expect((await restoreAt(wallMs + 1001)).mark.index).toBe(index);
});

test("a stop under a slow clock does not answer for earlier times", async () => {
  shiftClock(-11_000);
  await Promise.all([member.archiver.stop(8000), log.advance(8000)]);
  const { wallMs, index } = log.moments[1]!;
  await expectExactOrMissing(wallMs + 1001, index);
});

test("a write that waits for the store while a slow clock is corrected is not dated back", async () => {
  const [timeline] = await log.files.timelines();
  await Promise.all([member.archiver.stop(0), log.advance(60_000)]);
  const before = { wallMs: log.clock.wallMs() - 30_000, index: log.entries.length };
  fixture.store.faults = { next: () => "refused" };
  shiftClock(-DAY_MS);
  member = Object.assign(new ArchivingMember(log, member.epoch), { isLeading: true });
  await write(1);
  shiftClock(DAY_MS);
  await log.advance(1000);
  fixture.store.faults = {};
  await log.advance(30_000);
  expect((await endOfTimeline(log.files, timeline!)).last.index).toBe(before.index + 1);
  await expectExactOrMissing(before.wallMs, before.index);
});

test("a time at which the cluster ran with another archive is not restored", async () => {
  await Promise.all([member.archiver.stop(8000), log.advance(8000)]);
  await write(3);
  const { wallMs } = log.moments.at(-2)!;
  const elsewhere = { timeline: "0000000000000005-0002", epoch: 0 };
  member = Object.assign(new ArchivingMember(log, elsewhere), {
    isLeading: true,
    isAloneInCluster: true,
  });
  await write(2);
  await expect(restoreAt(wallMs)).rejects.toThrow("timeline is ambiguous");
  const operator = { id: "operator", host: "laptop", isSynced: false };
  await promoteTimeline(log.files, operator, member.epoch!.timeline);
  await expect(restoreAt(wallMs)).rejects.toThrow("the archive has a gap");
});

test("a disk that is too small fails a restore before it takes the cluster over", async () => {
  await write(200);
  const disk = new FaultDisk();
  const takeOver = mock();
  const onProgress = (step) => {
    if (step === "log") disk.capacityBytes = Math.min(disk.capacityBytes, disk.usedBytes());
  };
  const options = {
    disk,
    path: "db",
    timeline: "",
    moment: { kind: "newest" },
    onProgress,
    takeOver,
  };
  await expect(restoreDatabase(log.files, options)).rejects.toThrow(DiskError);
  expect(takeOver).not.toHaveBeenCalled();
});

test("a restore of an entry has the time of that entry, not of the one before", async () => {
  const { wallMs, index } = log.moments[2]!;
  expect((await fixture.restore({ kind: "entry", index })).wallMs).toBeGreaterThanOrEqual(wallMs);
});

test("a promoted copy does not answer for the time before its promotion", async () => {
  const production = member.epoch!.timeline;
  const options = { isLeading: true, isAloneInCluster: true, clusterId: 6n };
  const copy = Object.assign(new ArchivingMember(log), options);
  await write(2, copy);
  const data = commandOf(CommandKind.put, 1, encodePutRequest, { key: utf8("k") });
  log.apply = (entry) => {
    delete log.apply;
    log.apply({ ...entry, kind: ENTRY_COMMAND, data });
  };
  await write(2, copy);
  const { timeline } = copy.epoch!;
  await promoteTimeline(log.files, { id: "operator", host: "laptop", isSynced: false }, timeline);
  await write(2, copy);
  expect((await restoreAt(log.moments[5]!.wallMs + 1001)).timeline).toBe(production);
  // Production has a later entry, but it changes no key, so the clients may have moved to the copy.
  await expect(restoreAt(log.moments[6]!.wallMs + 1001)).rejects.toThrow("--timeline");
  expect((await restoreAt(log.moments[8]!.wallMs + 1001)).timeline).toBe(timeline);
});

test.each([
  ["slow", () => 120_000, /clock seems to have been 12\d s behind/],
  ["fast", () => -120_000, /clock seems to have been 1[12]\d s ahead/],
  ["right, although an upload was late", (name) => (name.endsWith("2") ? 120_000 : 0), /^$/],
  [
    "right, although the archive was copied",
    (_, storedMs) => log.clock.wallMs() + DAY_MS - storedMs,
    /^$/,
  ],
])("the store's timestamps show that the member's clock was %s", async (_, offsetMs, warning) => {
  await write(4);
  const { modifiedMs } = fixture.store;
  for (const [name, ms] of modifiedMs) modifiedMs.set(name, ms + offsetMs(name, ms));
  expect((await restoreAt(log.moments[2]!.wallMs + 1001)).caveat ?? "").toMatch(warning);
});
