// Objects are gone or damaged. Whatever the others still hold must come back.

import { beforeEach, expect } from "bun:test";
import { long } from "../../../test/support/marks.ts";
import { concatBytes } from "../../base/bytes.ts";
import { storedRuns } from "../../bbolt/testing/edit-pages.ts";
import { DatabaseImage } from "../../database/index.ts";
import { FaultDisk } from "../../io/testing/fault-disk.ts";
import { readSwitches } from "../catalog/current-timeline.ts";
import { mergedName } from "../format/names.ts";
import { PeriodicPruner } from "../retention/periodic-pruner.ts";
import { pruneTimelines } from "../retention/prune-archive.ts";
import { Pruner } from "../retention/pruning.ts";
import { ArchiveFixture } from "../testing/archive-fixture.ts";
import { ArchivingMember } from "../testing/archived-log.ts";
import { beginCluster } from "../timeline/begin-epoch.ts";
import { surveyTimeline } from "../timeline/survey.ts";
import { appendObject, endOfTimeline } from "../timeline/timeline-end.ts";
import { BaseWriter } from "../writer/base-writer.ts";
import { PageCheck } from "./page-check.ts";
import { restoreDatabase } from "./restore-database.ts";
import { verifyTimeline } from "./verify.ts";

const { test } = long;

let fixture: ArchiveFixture;
let member: ArchivingMember;
let timeline: string;

/** Archives ten entries, each in an object of its own, and the database after the first and the fifth. */
beforeEach(async () => {
  fixture = new ArchiveFixture();
  const { log } = fixture;
  member = Object.assign(new ArchivingMember(log), { isLeading: true });
  for (let i = 1; i <= 10; i++) {
    fixture.write(member);
    await log.advance(2000);
    if (i === 1) timeline = (await log.files.timelines())[0]!;
    if (i !== 5) continue;
    const writing = new BaseWriter(log.files, member, log.clock).write(
      await endOfTimeline(log.files, timeline),
    );
    await log.advance(1000);
    expect(await writing).toBe(true);
  }
});

function damage(pattern: RegExp): void {
  const { objects } = fixture.store;
  const name = [...objects.keys()].sort().findLast((each) => pattern.test(each))!;
  objects.set(name, objects.get(name)!.slice(0, 100));
}

test("an older copy of the database makes up for a damaged one", async () => {
  damage(/\/part\//);
  expect((await fixture.restore({ kind: "newest" })).index).toBe(10);
  damage(/\/base\//);
  expect((await fixture.restore({ kind: "newest" })).index).toBe(10);
});

test("merged objects may overlap, as they do after a replaced instance has resumed", async () => {
  const { log, store } = fixture;
  const { logs } = await log.files.listing(timeline);
  for (const files of [logs.slice(-4, -1), logs.slice(-3)]) {
    const bytes = concatBytes(files.map(({ name }) => store.objects.get(name)!));
    await store.create(mergedName(timeline, files[0]!.first, files.at(-1)!.last), bytes);
  }
  expect((await fixture.restore({ kind: "newest" })).index).toBe(10);
});

test("an older base makes up for one that was archived with a corrupt page", async () => {
  const { log } = fixture;
  const openDatabase = member.openDatabase.bind(member);
  member.openDatabase = async () => {
    const image = await openDatabase();
    const content = new Uint8Array(image.totalBytes);
    image.readAt(0, content);
    const { page, at } = storedRuns(content).at(-1)!;
    content[at + page.keyAt(0)]! ^= 1;
    image.readAt = (position, target) => Buffer.from(content).copy(target, 0, position);
    return image;
  };
  const end = await endOfTimeline(log.files, timeline);
  const writing = new BaseWriter(log.files, member, log.clock).write(end);
  await log.advance(1000);
  expect(await writing).toBe(true);
  expect((await fixture.restore({ kind: "newest" })).index).toBe(10);

  const disk = new FaultDisk();
  const verify = (pages: PageCheck) => verifyTimeline(log.files, timeline, () => {}, pages);
  expect(await verify(new PageCheck(disk, "/db", log.files.tools))).toEqual([
    expect.stringMatching(/^the base at entry 10 is corrupt: page \d+: does not match/),
  ]);
  const withoutRoom = new PageCheck(disk, "/missing/db", log.files.tools);
  expect(await verify(withoutRoom)).toEqual([]);
  expect(withoutRoom.failure?.code).toBe("ENOENT");
});

test("a timeline that begins with the first entry is restored from its empty base", async () => {
  fixture = new ArchiveFixture();
  const { files } = fixture.log;
  const instance = { id: files.randomId(), host: "first", isSynced: false };
  await beginCluster(files, instance, member.clusterId, member.replay);
  expect(await fixture.restore({ kind: "newest" })).toMatchObject({ index: 0, revision: 1 });
});

test("a restored database survives the loss of either meta page", async () => {
  for (const position of [0, 4096]) {
    const disk = new FaultDisk();
    const options = { disk, path: "db", timeline, onProgress: () => {} };
    await restoreDatabase(fixture.log.files, { ...options, moment: { kind: "newest" } });
    disk.open("db").writeAt(new Uint8Array(4096), 0, 4096, position);
    expect(DatabaseImage.open(disk, "db")).toMatchObject({ appliedIndex: 10 });
  }
});

test("pruning keeps the older base while the newer one is corrupt", async () => {
  const { log } = fixture;
  damage(/\/part\//);
  const reported = [];
  await new Pruner(log.files, log.clock.wallMs(), 0, (_, latestOf) => reported.push(latestOf)).trim(
    timeline,
  );
  expect((await fixture.restore({ kind: "newest" })).index).toBe(10);
  expect(reported).toEqual([timeline]);
});

test("what was before a missing object is restored, and the error says how", async () => {
  const { store, log } = fixture;
  const listing = await log.files.listing(timeline);
  const file = listing.logs.at(-2)!;
  store.objects.delete(file.name);
  const [before, after] = [log.moments[7]!, log.moments[9]!];
  expect((await fixture.restore({ kind: "time", wallMs: before.wallMs - 1 })).index).toBe(7);
  const newest = fixture.restore({ kind: "newest" });
  await expect(newest).rejects.toThrow(
    /objects \d+ to \d+ are missing.* --entry 8 --with-users --data-dir DIR$/,
  );
  expect((await fixture.restore({ kind: "entry", index: 8 })).index).toBe(8);
  const { moments } = await surveyTimeline(log.files, timeline);
  expect(moments!.newest.index).toBe(after.index);
});

test("a damaged copy of the database holds up neither the next one nor what is too old", async () => {
  const { log } = fixture;
  damage(/\/base\//);
  await expect(new Pruner(log.files, log.clock.wallMs(), 0).trim(timeline)).resolves.toBe(0);
  void member.archiver.stop(0);
  fixture.write(Object.assign(new ArchivingMember(log), { isLeading: true }));
  await log.advance(10_000);
  expect(log.logger.messages().join()).not.toContain("failed to");
});

test("a timeline whose first object expired goes on, and is found again", async () => {
  const { store, log } = fixture;
  store.objects.delete(`timelines/${timeline}`);
  void member.archiver.stop(0);
  const next = Object.assign(new ArchivingMember(log), { isLeading: true });
  fixture.write(next);
  await log.advance(5000);
  expect(await log.files.timelines()).toEqual([timeline]);
  expect((await fixture.restore({ kind: "newest" })).index).toBe(11);
  store.objects.delete(`timelines/${timeline}`);
  for (let i = 0; i < 130; i++) {
    fixture.write(next);
    await log.advance(60_000);
  }
  expect(await log.files.timelines()).toEqual([timeline]);
});

test("a damaged log object holds up neither merging nor what is too old", async () => {
  const { store, log } = fixture;
  const { logs } = await log.files.listing(timeline);
  const { name, first } = logs.at(-2)!;
  store.objects.set(name, store.objects.get(name)!.slice(0, 100));
  for (let i = 0; i < 40; i++) {
    fixture.write(member);
    await log.advance(2000);
  }
  const { merged } = await log.files.listing(timeline);
  expect(merged.at(-1)!.last).toBeGreaterThan(30);
  expect(merged.filter((file) => file.first <= first && file.last >= first)).toEqual([]);
});

test("a corrupt log object that a merge finds is replaced by a new base", async () => {
  damage(/\/log\//);
  for (let i = 0; i < 20; i++) {
    fixture.write(member);
    await fixture.log.advance(2000);
  }
  expect((await fixture.restore({ kind: "newest" })).index).toBe(30);
});

test("corrupt bases that a restore test finds are replaced by a new one", async () => {
  const { objects } = fixture.store;
  for (const [name, bytes] of objects)
    if (name.includes("/part/")) objects.set(name, bytes.slice(0, 100));
  await fixture.log.advance(100_000);
  expect((await fixture.restore({ kind: "newest" })).index).toBe(10);
});

test("the database alone is a moment, whatever happened to the log after it", async () => {
  const { store, log } = fixture;
  const { logs } = await log.files.listing(timeline);
  for (const { name } of logs) store.objects.set(name, new Uint8Array(100));
  expect((await fixture.restore({ kind: "entry", index: 5 })).index).toBe(5);
});

test("a log object that contradicts a merged one is reported", async () => {
  const { store, log } = fixture;
  const previous = await endOfTimeline(log.files, timeline);
  const append = async (instance: string) => {
    const next = { ...previous, instance, entries: [], marks: [] };
    return (await appendObject(log.files, previous, next))!.file;
  };
  const { name, last } = await append("original");
  const before = (await log.files.listing(timeline)).logs.at(-2)!;
  const both = concatBytes([before.name, name].map((each) => store.objects.get(each)!));
  await store.create(mergedName(timeline, last - 1, last), both);
  await fixture.archived();
  store.objects.delete(name);
  await append("replica");
  await expect(fixture.archived()).rejects.toThrow("conflicts with the rest of the archived log");
});

test.each([
  ["nothing", null, 2],
  ["the base that stays", "parts", 3],
  ["the log after the base that stays", "logs", 3],
])(
  "a redundant base is removed only if it can be replaced (corrupt: %s)",
  async (_, kind, count) => {
    const { log, store } = fixture;
    await Promise.all([member.archiver.stop(0), log.advance(1000)]);
    await new BaseWriter(log.files, member, log.clock).write(
      await endOfTimeline(log.files, timeline),
    );
    const listing = await log.files.listing(timeline);
    const corrupt = kind === "parts" ? listing.parts[0] : listing.logs[2];
    if (kind !== null) damage(new RegExp(corrupt.name));
    await log.advance(7_200_000);
    const deps = { archive: log.files, clock: log.clock, logger: log.logger, retentionMs: 0 };
    await new PeriodicPruner(deps, () => {}).pruneIfDue(timeline);
    expect(await store.list(`${timeline}/base/`)).toHaveLength(count);
    expect((await fixture.restore({ kind: "entry", index: 7 })).index).toBe(7);
  },
);

test("small log objects stay if the merged object is corrupt, and a new base is written", async () => {
  const { log, store } = fixture;
  const create = store.create.bind(store);
  let corrupt = "";
  store.create = (name, bytes) => {
    if (corrupt === "" && /merged\/.*-0*1\d$/.test(name)) corrupt = name;
    return create(name, name === corrupt ? bytes.slice(0, 100) : bytes);
  };
  for (let i = 0; i < 40; i++) {
    fixture.write(member);
    await log.advance(2000);
  }
  expect((await fixture.restore({ kind: "newest" })).index).toBe(50);
  store.objects.delete(corrupt);
  expect(await fixture.archived()).toBe(50);
});

test.each([".DS_Store", "Thumbs.db", "", "0000000000000NaN", "0000000000000001 (1)"])(
  "a foreign object named %j is ignored in every folder",
  async (stray) => {
    const { log, store } = fixture;
    await Promise.all([member.archiver.stop(0), log.advance(1000)]);
    const before = await surveyTimeline(log.files, timeline);
    const folders = ["log", "merged", "base", "part", "takeover", "clock", "proof", "verdict"];
    const strays = [
      "current",
      "timelines",
      "clock",
      ...folders.map((each) => `${timeline}/${each}`),
    ].map((folder) => `${folder}/${stray}`);
    for (const name of strays) store.objects.set(name, new Uint8Array(1));
    expect(await surveyTimeline(log.files, timeline)).toEqual(before);
    expect(await readSwitches(log.files)).toMatchObject([{ timeline, number: 1 }]);
    expect(await fixture.archived()).toBe(10);
    expect((await fixture.restore({ kind: "time", wallMs: log.clock.wallMs() })).index).toBe(10);
    expect(await pruneTimelines(log.files, log.clock.wallMs())).toBeGreaterThan(0);
    expect(strays.filter((name) => !store.objects.has(name))).toEqual([]);
  },
);
