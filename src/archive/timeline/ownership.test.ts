// Two instances of a single member must never serve at the same time.
import { expect, spyOn, test } from "bun:test";
import { encodePutRequest } from "../../api/index.ts";
import { utf8 } from "../../base/bytes.ts";
import { ENTRY_COMMAND } from "../../base/entry-kind.ts";
import { pause } from "../../io/index.ts";
import { SeededRandom } from "../../io/testing/seeded-random.ts";
import { CommandKind } from "../../state/machine/index.ts";
import { commandOf } from "../../state/machine/testing/machine-fixture.ts";
import { ArchiveProblem, MissingKey } from "../format/archive-problem.ts";
import { logName } from "../format/names.ts";
import { ArchiveFixture } from "../testing/archive-fixture.ts";
import { ArchivingMember } from "../testing/archived-log.ts";
import { appendObject, OWNERSHIP_LEASE_MS, skipAhead } from "./timeline-end.ts";

/** Returns an owner that has just renewed its strict lease. */
async function startOwner() {
  const fixture = new ArchiveFixture();
  const instance = { id: "owner", host: "member", isSynced: true };
  const owner = new ArchivingMember(fixture.log, null, { instance, needsArchive: true });
  Object.assign(owner, { isLeading: true, isAloneInCluster: true });
  fixture.write(owner);
  await fixture.log.advance(5000);
  owner.archiver.isOwner();
  await fixture.log.advance(200);
  expect(owner.archiver.isOwner()).toBe(true);
  return { fixture, owner, clock: fixture.clock, timeline: owner.epoch.timeline };
}

test.each(["wallMs", "monotonicMs"])("the lease ends if only %s advances", async (name) => {
  const { owner, clock } = await startOwner();
  const times = { wallMs: clock.wallMs(), monotonicMs: clock.monotonicMs() };
  times[name] += OWNERSHIP_LEASE_MS;
  Object.assign(clock, { wallMs: () => times.wallMs, monotonicMs: () => times.monotonicMs });
  expect(owner.archiver.isOwner()).toBe(false);
});

test.each([true, false])(
  "a successor waits out the lease, and so does the next one (synced: %p)",
  async (isSynced) => {
    const { fixture, clock, timeline } = await startOwner();
    for (let successor = 0; successor < 2; successor++) {
      const { exclusiveMs } = await fixture.takeOver(timeline, isSynced);
      expect(exclusiveMs).toBeGreaterThan(clock.monotonicMs() + OWNERSHIP_LEASE_MS);
    }
  },
);

test("skipping ahead in the log stops before another instance's takeover", async () => {
  const { fixture, owner, timeline } = await startOwner();
  const from = owner.archiver.position();
  for (let object = 0; object < 4; object++) {
    fixture.write(owner);
    await fixture.log.advance(2000);
  }
  const { previous } = await fixture.takeOver(timeline, true);
  expect(await skipAhead(fixture.log.files, from)).toEqual(previous);
  expect(await skipAhead(fixture.log.files, previous)).toBeNull();
});

/** Returns an idle owner, and a function that puts back a copy of the bucket from before its takeover. */
async function startSecondOwner(isSynced = true) {
  const { fixture, owner: first, timeline } = await startOwner();
  const { log, store } = fixture;
  const copy = new Map(store.objects);
  fixture.write(first);
  await Promise.all([first.archiver.stop(1000), log.advance(1000)]);
  const instance = { id: "second", host: "member", isSynced };
  const owner = new ArchivingMember(log, first.epoch, { instance, needsArchive: isSynced });
  Object.assign(owner, { isLeading: true, isAloneInCluster: true });
  for (let object = 0; object < 2; object++) {
    fixture.write(owner);
    await log.advance(5000);
  }
  const putBack = () => {
    store.objects.clear();
    for (const [name, bytes] of copy) store.objects.set(name, bytes);
  };
  return { fixture, owner, timeline, putBack };
}

const NEXT_STEPS = {
  read: ({ owner }) => owner.archiver.isOwner(),
  write: ({ fixture, owner }) => fixture.write(owner),
  stop: ({ owner }) => void owner.archiver.stop(5000),
};

async function expectStepDown(run, step) {
  const { fixture, owner } = run;
  const names = [...fixture.store.objects.keys()];
  NEXT_STEPS[step](run);
  await fixture.log.advance(2000);
  expect([owner.takenOver?.name, [...fixture.store.objects.keys()]]).toEqual(["TakenOver", names]);
}

test.each(Object.keys(NEXT_STEPS))("a %s leaves an older copy to its new owner", async (step) => {
  const run = await startSecondOwner();
  run.putBack();
  const { end } = await run.fixture.takeOver(run.timeline, true);
  expect(end.epoch).toBeLessThan(run.owner.epoch.epoch);
  await expectStepDown(run, step);
});

test.each(Object.keys(NEXT_STEPS))("a %s repairs an older copy without an owner", async (step) => {
  const run = await startSecondOwner();
  const { fixture, owner } = run;
  run.putBack();
  NEXT_STEPS[step](run);
  await fixture.log.advance(5000);
  expect(owner.takenOver).toBeNull();
  expect((await fixture.restore({ kind: "newest" })).index).toBe(owner.appliedIndex);
});

test("a backup leaves an older copy to its new owner", async () => {
  const run = await startSecondOwner(false);
  run.putBack();
  await run.fixture.takeOver(run.timeline);
  await expectStepDown(run, "write");
});

test("a repair does not rely on the lease", async () => {
  const run = await startSecondOwner();
  run.owner.archiver.isOwner();
  await run.fixture.log.advance(1);
  run.putBack();
  await run.fixture.takeOver(run.timeline, true);
  await expectStepDown(run, "stop");
});

test("a machine that was reverted to the upload of a base does not complete it", async () => {
  const { fixture, owner, putBack } = await startSecondOwner();
  const { log, store } = fixture;
  const bases = () => [...store.objects.keys()].filter((name) => name.includes("/base/"));
  const resumed = Promise.withResolvers();
  const openDatabase = owner.openDatabase.bind(owner);
  owner.openDatabase = () => resumed.promise.then(openDatabase);
  putBack();
  const before = bases();
  owner.archiver.isOwner();
  await log.advance(8000);
  const end = owner.archiver.position();
  await appendObject(log.files, end, { ...end, entries: [], marks: [] });
  resumed.resolve();
  await log.advance(100);
  expect([owner.takenOver?.name, bases()]).toEqual(["TakenOver", before]);
});

test("another object with the last number is noticed although its writer's clock is slow", async () => {
  const run = await startSecondOwner();
  const end = run.owner.archiver.position();
  await run.fixture.store.remove(logName(run.timeline, end.number));
  const object = { ...end, instance: "other", wallMs: 1, entries: [], marks: [] };
  await appendObject(run.fixture.log.files, { ...end, number: end.number - 1 }, object);
  await expectStepDown(run, "write");
});

test.each([0, 2])("a reverted machine finds its future, less %d removed objects", async (count) => {
  const run = await startSecondOwner();
  const { log, store } = run.fixture;
  let end = run.owner.archiver.position();
  for (let at = 0; at < 3; at++) {
    if (at < count) await store.remove(logName(run.timeline, end.number));
    ({ end } = await appendObject(log.files, end, { ...end, entries: [], marks: [] }));
  }
  await expectStepDown(run, "read");
});

test.each([
  [new ArchiveProblem("corrupt"), false],
  [new MissingKey("newer"), true],
])(
  "an unreadable last object ends its owner only if it has an unknown key (%#)",
  async (error, isReplaced) => {
    const { fixture, owner, timeline } = await startSecondOwner();
    const last = logName(timeline, owner.archiver.position().number);
    const read = fixture.store.read.bind(fixture.store);
    fixture.store.read = (name) => (name === last ? Promise.reject(error) : read(name));
    expect(owner.archiver.isOwner()).toBe(false);
    await fixture.log.advance(1);
    expect([owner.archiver.isOwner(), owner.takenOver !== null]).toEqual([!isReplaced, isReplaced]);
  },
);

test("a shorter log that ends with an unknown key ends its former owner", async () => {
  const run = await startSecondOwner();
  const { store } = run.fixture;
  run.putBack();
  const { end } = await run.fixture.takeOver(run.timeline, true);
  expect(end.number).toBeLessThan(run.owner.archiver.position().number);
  const read = store.read.bind(store);
  store.read = (name) =>
    name === logName(run.timeline, end.number)
      ? Promise.reject(new MissingKey("newer"))
      : read(name);
  await expectStepDown(run, "read");
});

test("an emptied archive whose current timeline has an unknown key ends its former owner", async () => {
  const run = await startSecondOwner();
  const { store } = run.fixture;
  for (const name of store.objects.keys())
    if (!name.startsWith("current/")) store.objects.delete(name);
  const read = store.read.bind(store);
  store.read = (name) =>
    name.startsWith("current/") ? Promise.reject(new MissingKey("newer")) : read(name);
  await expectStepDown(run, "read");
});

test("a check reads only the header of the last object, if the store can do that", async () => {
  const { fixture, owner, timeline } = await startSecondOwner();
  const { log, store } = fixture;
  store.readStart = async (name, length) => store.objects.get(name).slice(0, length);
  const read = spyOn(store, "read");
  expect(owner.archiver.isOwner()).toBe(false);
  await log.advance(1);
  expect(owner.archiver.isOwner()).toBe(true);
  expect(read).not.toHaveBeenCalledWith(logName(timeline, owner.archiver.position().number));
});

test("a write takes two round trips after a lapse, and one within the lease", async () => {
  const { fixture, owner } = await startSecondOwner();
  fixture.store.faults = { delay: () => pause(fixture.clock, 100) };
  for (const roundTrips of [2, 1]) {
    fixture.write();
    owner.committed = () => fixture.log.entries.length;
    owner.read = async (after) => fixture.log.entries.slice(after);
    expect(owner.archiver.applyLimit()).toBe(owner.appliedIndex);
    await fixture.log.advance(roundTrips * 100 + 1);
    expect(owner.archiver.applyLimit()).toBe(++owner.appliedIndex);
  }
});

test("a write that arrives during the check after a lapse joins the first upload", async () => {
  const { fixture, owner } = await startSecondOwner();
  fixture.store.faults = { delay: () => pause(fixture.clock, 100) };
  owner.committed = () => fixture.log.entries.length;
  owner.read = async (after) => fixture.log.entries.slice(after);
  for (const waitMs of [10, 191]) {
    fixture.write();
    expect(owner.archiver.applyLimit()).toBe(owner.appliedIndex);
    await fixture.log.advance(waitMs);
  }
  expect(owner.archiver.applyLimit()).toBe(owner.appliedIndex + 2);
});

test.each([
  [100, 5, 0],
  [20_000, 2, 1],
])("checks read a last object of %d bytes %d times", async (bytes, reads, addedObjects) => {
  const { fixture, owner, timeline } = await startOwner();
  const { log, store } = fixture;
  const put = { key: utf8("a"), value: new Uint8Array(bytes) };
  new SeededRandom(1).fill(put.value);
  const data = commandOf(CommandKind.put, 2, encodePutRequest, put);
  log.apply({ index: ++owner.appliedIndex, term: log.entries[0].term, kind: ENTRY_COMMAND, data });
  await log.advance(4000);
  const { number } = owner.archiver.position();
  const read = spyOn(store, "read");
  for (let check = 0; check < 5; check++) {
    owner.archiver.isOwner();
    await log.advance(4000);
  }
  expect(read.mock.calls.filter(([name]) => name === logName(timeline, number))).toHaveLength(
    reads,
  );
  expect(owner.archiver.position().number).toBe(number + addedObjects);
});
