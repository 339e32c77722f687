import { expect, test } from "bun:test";
import { SeededRandom } from "../../io/testing/seeded-random.ts";
import { ArchiveFixture } from "../testing/archive-fixture.ts";
import { ArchivingMember } from "../testing/archived-log.ts";
import { logAfter, readLog } from "../timeline/log-files.ts";
import { surveyTimeline } from "../timeline/survey.ts";
import { endOfTimeline } from "../timeline/timeline-end.ts";

test("a member that leads again goes on after the objects that others wrote and merged", async () => {
  const fixture = new ArchiveFixture();
  const { log } = fixture;
  const [first, second] = [new ArchivingMember(log), new ArchivingMember(log)];
  first.isLeading = true;
  for (let i = 0; i < 3; i++) {
    fixture.write(first, second);
    await log.advance(2000);
  }
  Object.assign(first, { isLeading: false });
  Object.assign(second, { isLeading: true });
  for (let i = 0; i < 150; i++) {
    fixture.write(first, second);
    await log.advance(1000);
  }
  Object.assign(second, { isLeading: false });
  Object.assign(first, { isLeading: true });
  fixture.write(first, second);
  await log.advance(5000);
  expect(await fixture.archived()).toBe(log.entries.length);
});

test("a write that is acknowledged while the last object is written is archived before the end", async () => {
  const fixture = new ArchiveFixture();
  const { log, store } = fixture;
  const member = new ArchivingMember(log);
  member.isLeading = true;
  fixture.write(member);
  await log.advance(5000);
  const { promise, resolve } = Promise.withResolvers<void>();
  store.faults = { delay: () => promise };
  fixture.write(member);
  await log.advance(2000);
  fixture.write(member);
  const stopped = member.archiver.stop(10_000);
  resolve();
  await log.advance(1000);
  expect(await stopped).toBeNull();
  expect(await fixture.archived()).toBe(log.entries.length);
});

test("an instance without writes learns that it was replaced", async () => {
  const fixture = new ArchiveFixture();
  const { log, store } = fixture;
  const member = Object.assign(new ArchivingMember(log), {
    isLeading: true,
    isAloneInCluster: true,
  });
  fixture.write(member);
  await log.advance(5000);
  const requests = store.calls.read;
  const [timeline] = await log.files.timelines();
  await fixture.takeOver(timeline!);
  await log.advance(601_000);
  expect(member.takenOver?.message).toContain("next took over this cluster");
  expect(store.calls.read - requests).toBeLessThan(10);
});

test("a copy is restored once in an interval, and a damaged archive is found", async () => {
  const fixture = new ArchiveFixture();
  const { log, store } = fixture;
  const member = new ArchivingMember(log);
  member.isLeading = true;
  for (let i = 0; i < 20; i++) fixture.write(member);
  await log.advance(65_000);
  expect(member.archiver.proof()).toMatchObject({ hasFailed: false });
  const [timeline] = await log.files.timelines();
  const { proofs } = await surveyTimeline(log.files, timeline!);
  expect(proofs).toMatchObject({ equal: { index: log.entries.length, problem: "" } });
  const part = [...store.objects].find(([name]) => name.includes("/part/"))!;
  store.objects.set(part[0], part[1].slice(0, 100));
  await log.advance(3_600_000);
  expect(member.archiver.proof()).toMatchObject({ hasFailed: true });
  const after = await surveyTimeline(log.files, timeline!);
  expect(after.proofs.newest!.problem).toContain("is truncated");
  expect(after.proofs.equal).toEqual(proofs.equal);
});

test("an object of which half was read is not merged in part", async () => {
  const fixture = new ArchiveFixture();
  const { log, store } = fixture;
  const random = new SeededRandom(1);
  const member = Object.assign(new ArchivingMember(log), { isLeading: true });
  store.faults = {
    get halvesReads() {
      return random.chance(0.1);
    },
  };
  for (let i = 0; i < 150; i++) {
    fixture.write(member);
    await log.advance(1000);
  }
  store.faults = {};
  await log.advance(60_000);
  expect([...store.objects.keys()].join()).toContain("/merged/");
  expect(await fixture.archived()).toBe(log.entries.length);
});

test("a restore goes on while the leader puts log objects together and removes the small ones", async () => {
  const fixture = new ArchiveFixture();
  const { log } = fixture;
  const member = new ArchivingMember(log);
  member.isLeading = true;
  const writeSome = async (count: number) => {
    for (let i = 0; i < count; i++) {
      fixture.write(member);
      await log.advance(1000);
    }
  };
  await writeSome(50);
  const [timeline] = await log.files.timelines();
  const before = logAfter(await log.files.listing(timeline!), 0);
  const numbers: number[] = [];
  for await (const { number } of readLog(log.files, timeline!, before, 0)) {
    numbers.push(number);
    if (number === 1) await writeSome(250);
  }
  expect(numbers).toEqual(numbers.map((_, i) => i + 1));
  expect(numbers.length).toBeGreaterThanOrEqual(before.files.length);
  expect((await log.files.listing(timeline!)).logs[0]!.first).toBeGreaterThan(10);
});

test("a store that overwrites objects is refused", async () => {
  const { store, log } = new ArchiveFixture();
  store.faults = { ignoresConditions: true };
  await expect(log.files.prepare()).rejects.toThrow("ignores conditional writes");
});

test("an archive is refused that was copied to a store that overwrites objects", async () => {
  const { store, log } = new ArchiveFixture();
  await log.files.prepare();
  store.faults = { ignoresConditions: true };
  await expect(log.files.prepare()).rejects.toThrow("ignores conditional writes");
});

test.each([
  ["the only copy continues", true, 2],
  ["a backup is suspended", false, 1],
])("if the store begins to overwrite objects, %s", async (_name, archiveIsOnlyCopy, index) => {
  const fixture = new ArchiveFixture();
  const { log, store } = fixture;
  const member = new ArchivingMember(log, null, { archiveIsOnlyCopy });
  member.isLeading = true;
  fixture.write(member);
  await log.advance(5000);
  store.faults = { ignoresConditions: true };
  await expect(log.files.prepare()).rejects.toThrow("ignores conditional writes");
  fixture.write(member);
  await log.advance(5000);
  expect(await fixture.archived()).toBe(index);
});

test("the database of an instance that is replaced meanwhile does not count", async () => {
  const fixture = new ArchiveFixture();
  const { log } = fixture;
  const member = Object.assign(new ArchivingMember(log), {
    isLeading: true,
    isAloneInCluster: true,
  });
  const timelineOf = async () => (await log.files.timelines())[0]!;
  const openDatabase = member.openDatabase.bind(member);
  member.openDatabase = async () => {
    // This write never reaches the archive.
    fixture.write(member);
    const image = await openDatabase();
    await fixture.takeOver(await timelineOf());
    return image;
  };
  fixture.write(member);
  await log.advance(60_000);
  expect(member.takenOver?.message).toContain("next took over this cluster");
  expect((await log.files.listing(await timelineOf())).bases).toEqual([]);
});

test("an instance that slept looks at once whether it was replaced", async () => {
  const fixture = new ArchiveFixture();
  const { log } = fixture;
  const member = Object.assign(new ArchivingMember(log), {
    isLeading: true,
    isAloneInCluster: true,
  });
  fixture.write(member);
  await log.advance(5000);
  const [timeline] = await log.files.timelines();
  await fixture.takeOver(timeline!);
  const { wallMs } = log.clock;
  log.clock.wallMs = () => wallMs.call(log.clock) + 3_600_000;
  expect(member.archiver.isOwner()).toBe(false);
  await log.advance(100);
  expect(member.takenOver).not.toBeNull();
});

test("only an instance that cannot start without the archive says that nothing is missing", async () => {
  const fixture = new ArchiveFixture();
  const { log } = fixture;
  const first = Object.assign(new ArchivingMember(log), {
    isLeading: true,
    isAloneInCluster: true,
  });
  fixture.write(first);
  await log.advance(5000);
  await Promise.all([first.archiver.stop(1000), log.advance(1000)]);
  const [timeline] = await log.files.timelines();
  const end = await endOfTimeline(log.files, timeline!);
  expect(end).toMatchObject({ isComplete: false, last: { index: 1 } });
  const { epoch } = (await fixture.takeOver(timeline!)).end;
  const second = new ArchivingMember(log, { timeline: timeline!, epoch }, { needsArchive: true });
  Object.assign(second, { isLeading: true, isAloneInCluster: true });
  fixture.write(second);
  await log.advance(5000);
  await Promise.all([second.archiver.stop(1000), log.advance(1000)]);
  expect(await endOfTimeline(log.files, timeline!)).toMatchObject({ isComplete: true });
});

test("a new leader does not take all that it followed for missing", async () => {
  const fixture = new ArchiveFixture();
  const { log, store } = fixture;
  const member = new ArchivingMember(log);
  for (let i = 0; i < 10; i++) {
    fixture.write(member);
    await log.advance(60_000);
  }
  expect([member.archiver.lagSeconds(), member.archiver.isRetentionStalled()]).toEqual([
    null,
    null,
  ]);
  store.faults = { next: () => "refused" };
  member.isLeading = true;
  await log.advance(5000);
  expect(member.archiver.lagSeconds()).toBeWithin(1, 10);
});

test.each([
  [70, 75],
  [0, 5],
])(
  "a new leader that cannot read the archive continues from a lag of %i s",
  async (before, after) => {
    const fixture = new ArchiveFixture();
    const { log, store } = fixture;
    const member = new ArchivingMember(log);
    store.faults = { next: () => "refused" };
    fixture.write(member);
    await log.advance(600_000);
    member.archiver.noteLeaderLag(300);
    member.archiver.noteLeaderLag(before);
    member.isLeading = true;
    await log.advance(5000);
    expect(member.archiver.lagSeconds()).toBeWithin(after - 1, after + 2);
  },
);

test("no restore is tried before the first copy of the database is whole", async () => {
  const fixture = new ArchiveFixture();
  const { log, store } = fixture;
  const member = Object.assign(new ArchivingMember(log), { isLeading: true });
  const { promise, resolve } = Promise.withResolvers<void>();
  const create = store.create.bind(store);
  store.create = async (name, bytes) => {
    if (name.includes("/part/")) await promise;
    return create(name, bytes);
  };
  fixture.write(member);
  await log.advance(300_000);
  resolve();
  await log.advance(100_000);
  expect(member.archiver.proof()).toMatchObject({ hasFailed: false });
  expect(log.logger.messages().join()).not.toContain("restore test failed");
});

test.each([
  [
    "resources",
    () => Promise.reject(new Error("not enough memory for a restore test: 1 MB are free")),
  ],
  ["mismatch", async () => ({ hash: 1, revision: 1, compactRevision: 0 })],
  ["error", () => Promise.reject(new Error("403 AccessDenied"))],
])("a restore test reports the failure %s", async (failure, restoreCopy) => {
  const fixture = new ArchiveFixture();
  const member = new ArchivingMember(fixture.log, null, { proofIntervalMs: 120_000, restoreCopy });
  member.isLeading = true;
  fixture.write(member);
  await fixture.log.advance(150_000);
  expect(member.archiver.proof()).toMatchObject({ hasFailed: true, failure });
});

test("a failed restore test is retried after the interval if that is shorter than an hour", async () => {
  const fixture = new ArchiveFixture();
  const { log } = fixture;
  let attempts = 0;
  const member = new ArchivingMember(log, null, {
    proofIntervalMs: 120_000,
    restoreCopy: (timeline, { index }) =>
      ++attempts === 1 ? Promise.reject(new Error("killed")) : log.restoreCopy(timeline, index),
  });
  member.isLeading = true;
  fixture.write(member);
  await log.advance(150_000);
  expect([attempts, member.archiver.proof()?.hasFailed]).toEqual([1, true]);
  await log.advance(100_000);
  expect([attempts, member.archiver.proof()?.hasFailed]).toEqual([2, false]);
});

test("a member that loses and regains its leadership during a restore test completes it", async () => {
  const fixture = new ArchiveFixture();
  const { log } = fixture;
  const reelected = Promise.withResolvers<void>();
  let attempts = 0;
  const member = new ArchivingMember(log, null, {
    proofIntervalMs: 3_600_000,
    restoreCopy: (timeline, { index }) =>
      ++attempts && reelected.promise.then(() => log.restoreCopy(timeline, index)),
  });
  member.isLeading = true;
  fixture.write(member);
  await log.advance(70_000);
  expect(attempts).toBe(1);
  for (const isLeading of [false, true]) {
    member.isLeading = isLeading;
    await log.advance(3000);
  }
  reelected.resolve();
  await log.advance(70_000);
  expect([attempts, member.archiver.proof()?.hasFailed]).toEqual([1, false]);
});

test("an entry that may be a restore is archived with the revision that it produces", async () => {
  const fixture = new ArchiveFixture();
  const member = Object.assign(new ArchivingMember(fixture.log), { isLeading: true });
  fixture.write(member);
  await fixture.log.advance(5000);
  let applied = member.applied();
  member.applied = () => applied;
  member.isRestoring = (index) => applied.index < index;
  fixture.write(member);
  await fixture.log.advance(2000);
  applied = { index: member.committed(), revision: 1e9 };
  await fixture.log.advance(2000);
  const [timeline] = await fixture.log.files.timelines();
  const { moments } = await surveyTimeline(fixture.log.files, timeline);
  expect(moments.newest).toMatchObject(applied);
});
