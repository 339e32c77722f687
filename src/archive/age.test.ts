// Runs each operation on an archive of three hours and on one of a month, and compares what that costs.

import { expect, test } from "bun:test";
import { long } from "../../test/support/marks.ts";
import { EMPTY_BYTES } from "../base/bytes.ts";
import { RetryingStore, silentLogger } from "../io/index.ts";
import { PagedStore } from "../io/testing/paged-store.ts";
import { isTried } from "../io/testing/test-seed.ts";
import { markCurrent, readCurrent } from "./catalog/current-timeline.ts";
import { ArchiveFiles } from "./format/archive-files.ts";
import { digestOf, ObjectKind, sealObject } from "./format/envelope.ts";
import { encodeBase, NO_FILE } from "./format/manifests.ts";
import { baseName, logName, mergedName, partName, takeoverName } from "./format/names.ts";
import { promoteTimeline } from "./promotion/promote.ts";
import { findCorruption, verifyTimeline } from "./restore/verify.ts";
import { PeriodicPruner } from "./retention/periodic-pruner.ts";
import { ArchiveFixture } from "./testing/archive-fixture.ts";
import { ArchivingMember, TEST_TOOLS } from "./testing/archived-log.ts";
import { ScriptedCluster } from "./testing/scripted-cluster.ts";
import { coverageOf } from "./timeline/coverage.ts";
import { findMoment } from "./timeline/find-moment.ts";
import { latestReadableObject } from "./timeline/readable-end.ts";
import { measureTimeline, surveyArchive } from "./timeline/survey.ts";
import { appendObject, endOfTimeline } from "./timeline/timeline-end.ts";

const HOUR_MS = 3_600_000;
const MONTH_HOURS = 720;
const RETENTION_MS = MONTH_HOURS * HOUR_MS;
/** Parts, merged files and takeovers of each hour. */
const EACH = 4;
const OBJECTS_PER_HOUR = 100;
const LATEST_NUMBER = (MONTH_HOURS + 1) * OBJECTS_PER_HOUR;
/** A process reads the first page of one long listing, to see whether the store sorts it. */
const EXTRA_REQUESTS = 1;

/** Returns a real archive, whose base follows a made-up history of hourly bases. */
async function archiveOfAge(hours) {
  const fixture = new ArchiveFixture();
  const { clock, log, store } = fixture;
  const { files } = log;
  const first = new ArchivingMember(log);
  for (let count = 0; count <= MONTH_HOURS; count++) fixture.write(first);
  first.isLeading = true;
  await log.advance(3000);
  first.isLeading = false;
  const [timeline] = await files.timelines();
  const end = await endOfTimeline(files, timeline);
  const { bases, logs } = await files.listing(timeline);
  const latest = await files.base(timeline, bases[0].index);
  for (const { name } of [...bases, ...logs]) await store.remove(name);
  const empty = { ...end, instance: "first", entries: [], marks: [] };
  const appended = await appendObject(files, { ...end, number: LATEST_NUMBER - 1 }, empty);
  await appendObject(files, appended.end, empty);
  const moved = encodeBase({ ...latest, logNumber: LATEST_NUMBER });
  await files.create(bases[0].name, ObjectKind.base, moved);

  const contents = Array.from({ length: EACH }, (_, at) => Uint8Array.of(at));
  const digests = contents.map((content) => digestOf(TEST_TOOLS, latest.salt, content));
  const seal = async (kind, content) => (await sealObject(TEST_TOOLS, kind, content)).bytes;
  const parts = await Promise.all(contents.map((content) => seal(ObjectKind.part, content)));
  for (let index = MONTH_HOURS - hours + 1; index <= MONTH_HOURS; index++) {
    const wallMs = clock.wallMs() - (MONTH_HOURS + 1 - index) * HOUR_MS;
    const put = (name, bytes = EMPTY_BYTES) => {
      store.objects.set(name, bytes);
      store.modifiedMs.set(name, wallMs);
    };
    const logNumber = index * OBJECTS_PER_HOUR;
    const mark = { wallMs, index, revision: 1 };
    const base = { ...latest, mark, logNumber, digests, index: NO_FILE };
    put(baseName(timeline, index), await seal(ObjectKind.base, encodeBase(base)));
    for (let at = 0, span = OBJECTS_PER_HOUR / EACH; at < EACH; at++) {
      const number = logNumber + at * span + 1;
      put(partName(timeline, index, digests[at]), parts[at]);
      put(mergedName(timeline, number, number + span - 1));
      put(logName(timeline, number));
      put(takeoverName(timeline, number));
    }
  }
  return { fixture, timeline, epoch: first.epoch };
}

/**
 * Counts the requests, and the names in the largest listing that was held. Manifests are left out of the latter,
 * because a month of them fits in one page.
 */
function observe({ store, clock }) {
  const paged = new PagedStore(store, "honors", 1000);
  const retrying = new RetryingStore(paged, clock, TEST_TOOLS.random);
  const cost = { requests: 0, names: 0, readsAtOnce: 0 };
  let [copies, reads] = [0, 0];
  const hold = (count) => {
    cost.names = Math.max(cost.names, count);
  };
  store.faults = {
    delay: async () => {
      cost.requests++;
      cost.readsAtOnce = Math.max(cost.readsAtOnce, ++reads);
      await null;
      reads--;
    },
  };
  const isCounted = ({ name }) => !name.includes("/base/");
  const [listPage, listAll] = [paged.list.bind(paged), retrying.list.bind(retrying)];
  // A parsed listing copies each of its objects, which reads this property.
  const copied = { enumerable: true, get: () => hold(++copies) };
  paged.list = async (...parameters) => {
    copies = 0;
    const page = await listPage(...parameters);
    for (const each of page.objects.filter(isCounted))
      Object.defineProperty(each, "copied", copied);
    return page;
  };
  retrying.list = async (prefix) => {
    const objects = await listAll(prefix);
    hold(objects.filter(isCounted).length);
    return objects;
  };
  return { files: new ArchiveFiles(retrying, TEST_TOOLS, clock), cost };
}

async function lead({ fixture, epoch }, isAlone, retentionMs = RETENTION_MS) {
  const member = new ArchivingMember(fixture.log, epoch, { retentionMs });
  Object.assign(member, { isLeading: true, isAloneInCluster: isAlone });
  await expectArchivedWrite(fixture, member);
  return member;
}

async function expectArchivedWrite(fixture, member) {
  fixture.write(member);
  await fixture.log.advance(2000);
  expect([member.archiver.isCaughtUp(), member.archiver.isRestorable()]).toEqual([true, true]);
}

/** Returns a retention period after which exactly the first base has expired. */
const withoutFirstBase = ({ hours }) => (hours - 1.5) * HOUR_MS;

/** The archive has one base for each hour, and the latest one. */
async function removedBases({ fixture, timeline, hours }) {
  return hours + 1 - (await fixture.store.list(`${timeline}/base/`)).length;
}

function prune({ fixture: { clock }, files, timeline }, retentionMs = RETENTION_MS) {
  const deps = { archive: files, clock, logger: silentLogger, retentionMs };
  return new PeriodicPruner(deps, () => {}).pruneIfDue(timeline);
}

async function makeCopy({ fixture, timeline }) {
  const copy = await ScriptedCluster.restore(fixture.log.files, timeline);
  await copy.begin("copy", false);
  return copy.timeline;
}

const INSTANCE = { id: "operator", host: "operator", isSynced: false };
const FINDS_LEFTOVERS = {
  reason: "only a complete listing shows orphans, and each manifest has its own time",
  perHour: 1.1,
};

/**
 * `requests` and `names` say why that cost must grow, and by how much at most for each hour of the archive's age.
 * `prepare` runs first, and is not counted.
 */
const OPERATIONS = {
  "a cold start with a takeover": {
    async run({ fixture, timeline }) {
      await fixture.restore({ kind: "newest" });
      await fixture.takeOver(timeline);
    },
  },
  "a single member's start, audit and first pruning": { run: (world) => lead(world, true) },
  "a new leader's first upload, audit and pruning": { run: (world) => lead(world, false) },
  "a start whose first pruning finds an expired base": {
    requests: { ...FINDS_LEFTOVERS, reason: "any later base may need the log of the expired one" },
    async run(world) {
      await lead(world, true, withoutFirstBase(world));
      expect(await removedBases(world)).toBe(1);
    },
  },
  "audits with merging": {
    async run(world) {
      const member = new ArchivingMember(world.fixture.log, world.epoch);
      member.isLeading = true;
      const before = (await world.fixture.store.list(`${world.timeline}/merged/`)).at(-1).name;
      for (let count = 0; count < 25; count++) {
        world.fixture.write(member);
        await world.fixture.log.advance(1000);
      }
      const after = (await world.fixture.store.list(`${world.timeline}/merged/`)).at(-1).name;
      expect(after).not.toBe(before);
    },
  },
  "the hourly pruning": { requests: FINDS_LEFTOVERS, run: (world) => prune(world) },
  "a pruning with an expired base": {
    requests: FINDS_LEFTOVERS,
    async run(world) {
      await prune(world, withoutFirstBase(world));
      expect(await removedBases(world)).toBe(1);
    },
  },
  "the survey of the console, archive list and util restore": {
    run: ({ files }) => surveyArchive(files),
  },
  "the size in the console and in archive list": {
    requests: { reason: "every object is counted", perHour: 0.02 },
    run: ({ files, timeline }) => measureTimeline(files, timeline),
  },
  "the ranges in the console, in archive list and for the doctor": {
    requests: { reason: "any log object may be missing", perHour: 0.02 },
    // The made-up files are empty, which would be damage.
    async prepare({ fixture: { store }, timeline }) {
      const { bytes } = await sealObject(TEST_TOOLS, ObjectKind.log, Uint8Array.of(0));
      const merged = Buffer.concat(Array(OBJECTS_PER_HOUR / EACH).fill(bytes));
      for (const { name } of await store.list(`${timeline}/merged/`))
        store.objects.set(name, merged);
    },
    run: async ({ files, timeline }) =>
      expect(await coverageOf(files, timeline)).toMatchObject({ ranges: [{ to: null }] }),
  },
  "the choice of a command's key": {
    run: ({ files, timeline }) => latestReadableObject(files, timeline),
  },
  "a restore test": {
    run: ({ fixture, timeline }) => fixture.log.restoreCopy(timeline, MONTH_HOURS + 1),
  },
  "a restore of the latest state": { run: ({ fixture }) => fixture.restore({ kind: "newest" }) },
  "the search for the oldest time": {
    requests: { reason: "the manifests of all later bases have to be ruled out", perHour: 1.1 },
    names: {
      reason: "only the replay shows where it ends, so the log is listed from the base onward",
      perHour: 2 * EACH,
    },
    async run({ fixture, files, timeline, hours }) {
      const moment = { kind: "time", wallMs: fixture.clock.wallMs() - (hours - 0.5) * HOUR_MS };
      const { value } = await findMoment(files, moment, [timeline]).next();
      expect(value.base.mark.index).toBe(MONTH_HOURS - hours + 1);
    },
  },
  "a promotion": {
    prepare: makeCopy,
    run: ({ files, prepared }) => promoteTimeline(files, INSTANCE, prepared),
  },
  "the pruning after a promotion": {
    requests: FINDS_LEFTOVERS,
    async prepare(world) {
      const [{ files }, copy] = [world.fixture.log, await makeCopy(world)];
      await markCurrent(files, await readCurrent(files), copy);
      return copy;
    },
    run: (world) => prune({ ...world, timeline: world.prepared }),
  },
  "the check of a replacement": {
    run: async ({ files, timeline }) => expect(await findCorruption(files, timeline)).toBeNull(),
  },
  "archive verify": {
    requests: {
      reason: "it reads every object, and leaves a note for each made-up one",
      perHour: 23,
    },
    names: {
      reason: "it compares every log file with the others that hold the same objects",
      perHour: 2 * EACH,
    },
    run: ({ files, timeline }) => verifyTimeline(files, timeline, () => {}),
  },
};

async function costOf({ prepare, run }, hours) {
  const world = await archiveOfAge(hours);
  const prepared = await prepare?.(world);
  const { files, cost } = observe(world.fixture);
  world.fixture.log.files = files;
  await run({ ...world, files, hours, prepared });
  return cost;
}

function expectGrowth(growth, slack, allowance, costs) {
  // A reason that no longer applies would hide a later regression.
  if (allowance !== undefined) expect(growth, costs).toBeGreaterThan(slack);
  expect(growth, costs).toBeLessThanOrEqual(slack + (allowance?.perHour ?? 0) * MONTH_HOURS);
}

for (const [at, [name, operation]] of Object.entries(OPERATIONS).entries()) {
  const declare = isTried(at) ? test : long.test;
  declare(`the cost of ${name} grows only as far as it has a reason`, async () => {
    const [young, old] = [await costOf(operation, 3), await costOf(operation, MONTH_HOURS)];
    const costs = JSON.stringify({ young, old });
    expectGrowth(old.requests - young.requests, EXTRA_REQUESTS, operation.requests, costs);
    expectGrowth(old.names - young.names, 10 * EACH, operation.names, costs);
    expect(old.readsAtOnce, costs).toBeLessThanOrEqual(16);
  });
}

test.each([
  ["a single member", true],
  ["a new leader", false],
])("%s archives its writes while its first pruning waits for the store", async (_, isAlone) => {
  const world = { ...(await archiveOfAge(5)), hours: 5 };
  const { fixture, timeline } = world;
  const [first] = await fixture.store.list(`${timeline}/base/`);
  const read = fixture.store.read.bind(fixture.store);
  const released = Promise.withResolvers();
  let isWaiting = false;
  fixture.store.read = async (name) => {
    isWaiting ||= name === first.name;
    if (name === first.name) await released.promise;
    return read(name);
  };
  const member = await lead(world, isAlone, withoutFirstBase(world));
  expect(isWaiting).toBe(true);
  await expectArchivedWrite(fixture, member);
  expect(await removedBases(world)).toBe(0);
  released.resolve();
  await fixture.log.advance(0);
  expect(await removedBases(world)).toBe(1);
});
