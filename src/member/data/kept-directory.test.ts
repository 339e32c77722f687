// The archive of a directory of `open` belongs to that directory, until another one takes it over on request.
import { expect, spyOn, test } from "bun:test";
import { cpSync, mkdirSync, mkdtempDisposableSync, renameSync } from "node:fs";
import { tmpdir } from "node:os";
import { MissingKey, WriterState } from "../../archive/index.ts";
import { appendObject, endOfTimeline } from "../../archive/timeline/timeline-end.ts";
import { ObjectStoreError } from "../../io/index.ts";
import { RecordingLogger } from "../../io/testing/recording-logger.ts";
import * as inodes from "../archive/directory-inode.ts";
import { readEpoch, withFormer } from "../archive/epoch-file.ts";
import { policyOf } from "../policy.ts";
import { archivedMember, MEMBER_DIRECTORY } from "../testing/archived-member.ts";
import { addFact } from "./inspect-start.ts";
import { planStart } from "./plan-start.ts";
import { Takeover } from "./take-over.ts";

const ELSEWHERE = { timeline: "0000000000000005-0009", epoch: 0, timelineId: "elsewhere" };

/** Returns a directory whose inode is 1, beside an archive whose member has just stopped. */
async function directory({ takesOver = false, isInMemory = false, isComplete = false } = {}) {
  const member = await archivedMember();
  const { files, timeline, clock } = member;
  const logger = new RecordingLogger();
  const options = { ...member.options, logger };
  const config = {
    archive: "a",
    "archive-sync": isInMemory,
    "archive-takeover": takesOver,
    "in-memory": isInMemory,
  };
  const policy = policyOf(config, { embedding: "opened", isRestart: true });
  const append = async (state) => {
    const end = await endOfTimeline(files, timeline);
    const wallMs = clock.wallMs();
    await appendObject(files, end, { ...end, state, isComplete, wallMs, entries: [], marks: [] });
  };
  await append(WriterState.stopped);
  const own = { timeline, epoch: 0, timelineId: (await files.timeline(timeline)).id };
  const takeover = new Takeover(files, options, policy);
  return Object.assign(member, {
    own,
    logger,
    append,
    takeover,
    /** Returns the plan of a start with a log. */
    async plan(epoch, more = {}) {
      using _inode = spyOn(inodes, "lastingInodeOf").mockReturnValue("1");
      member.writeLog();
      member.writeEpoch(epoch);
      const database = { appliedIndex: 3, memberCount: 1, removedIds: [] };
      const facts = { ...takeover.inspect({ hasLog: true }), database, ...more };
      const start = { archive: files, options, policy };
      return planStart(await member.finish(addFact(start, facts, "comparison")));
    },
    restoreEmpty() {
      const facts = { archiveUrl: "a", hasLog: false, founding: { founderCount: 1 }, epoch: null };
      const known = { ...facts, stopRecord: null, allowsTakeover: true, current: { timeline } };
      return member.finish(takeover.carryOut({ kind: "restore", timeline }, known));
    },
  });
}

test.each([
  ["the original", "1", false, /^the disk has every/, 0],
  ["a directory whose file system keeps no inodes", undefined, false, /^the disk has every/, 0],
  ["a copy", "2", false, /is a copy of.*archiveTakeover: true/, 0],
  ["a copy with the option", "2", true, /^the disk has every/, 1],
])("the start of %s", async (_, inode, takesOver, reason, warningCount) => {
  const member = await directory({ takesOver });
  const startMs = member.clock.monotonicMs();
  expect((await member.plan({ ...member.own, inode })).reason).toMatch(reason);
  expect(member.logger.messages()).toHaveLength(warningCount);
  expect(member.clock.monotonicMs() - startMs >= 15_000).toBe(takesOver);
});

test("a copy does not start while it cannot reach the archive", async () => {
  const member = await directory();
  member.store.list = () => Promise.reject(new ObjectStoreError("the store is down"));
  await expect(member.plan({ ...member.own, inode: "2" })).rejects.toThrow("is down");
});

test("a start for which calls are waiting gives a silent archive three seconds", async () => {
  const member = await directory();
  member.store.list = () => new Promise(() => {});
  const startMs = member.clock.monotonicMs();
  expect((await member.plan(member.own)).kind).toBe("restart");
  expect(member.clock.monotonicMs() - startMs).toBeWithin(3000, 4000);
});

test("a copy has another inode, and a renamed directory the same", () => {
  using parent = mkdtempDisposableSync(`${tmpdir()}/cairn-inode-`);
  const [original, renamed, copy] = ["a", "b", "c"].map((name) => `${parent.path}/${name}`);
  mkdirSync(original);
  const inode = inodes.lastingInodeOf(original);
  renameSync(original, renamed);
  cpSync(renamed, copy, { recursive: true });
  expect(inodes.lastingInodeOf(renamed)).toBe(inode);
  expect(inodes.lastingInodeOf(copy) === inode).toBe(inode === undefined);
  // Like an overlay, /proc may renumber its files.
  expect(inodes.lastingInodeOf("/proc")).toBeUndefined();
});

// A takeover and a restart of the original look the same in the archive.
test("a directory that is behind learns who has written since, and first what a copy does", async () => {
  const member = await directory();
  await member.takeOver();
  await member.append(WriterState.running);
  expect((await member.plan(member.own)).reason).toMatch(
    /last started on laptop at \d{4}-[^ ]* If .* copy.*"none".*--endpoints \/data .*Take an archive back/,
  );
});

/** Makes the latest object of the archive need a key that is not given. */
function encryptEnd({ store }) {
  const read = store.read.bind(store);
  const last = [...store.objects.keys()].findLast((name) => name.includes("/log/"));
  store.read = (name) =>
    name === last ? Promise.reject(new MissingKey("no key", ": use a flag")) : read(name);
}

test.each([
  ["a successor needs the key of the latest object", false, /^[^:]*: no key\. .*archiveKeyFile/],
  ["a bucket's store does not read its log before the first call", true, /^checked$/],
])("%s", async (_, isSynced, outcome) => {
  const member = await directory();
  const config = { archive: "a", "archive-sync": isSynced, "in-memory": true };
  const policy = policyOf(config, { embedding: "opened", firstCall() {} });
  const takeover = new Takeover(member.files, member.options, policy);
  const check = () =>
    member.finish(takeover.carryOut({ kind: "check-access" }, { isSynced, epoch: null }));
  expect((await check()).claim).toBe("checked");
  encryptEnd(member);
  expect(await check().then(({ claim }) => claim, String)).toMatch(outcome);
});

test("a directory without the key names the option of open", async () => {
  const member = await directory();
  encryptEnd(member);
  const facts = { epoch: member.own, database: { appliedIndex: 3 } };
  const start = member.takeover.carryOut({ kind: "inspect", fact: "comparison" }, facts);
  await expect(member.finish(start)).rejects.toThrow(/no key\. .*archiveKeyFile/);
});

test.each([
  ["returns to a former archive", {}, false, "restart"],
  ["does not return for a command", { mayChangeArchive: false }, false, "reject"],
  ["does not return after a takeover", {}, true, "reject"],
])("a directory %s", async (_, facts, isTakenOver, kind) => {
  const member = await directory();
  if (isTakenOver) await member.takeOver();
  const former = [{ ...member.own, timelineId: "another store's" }, member.own];
  expect((await member.plan({ ...ELSEWHERE, former, inode: "1" }, facts)).kind).toBe(kind);
  const expected = kind === "restart" ? member.own : ELSEWHERE;
  expect(readEpoch(member.disk, MEMBER_DIRECTORY)).toMatchObject({ ...expected, inode: "1" });
});

test("a directory remembers its last 16 timelines, and its copy none", () => {
  let stored = null;
  for (const id of [...Array(20).keys(), 19, 10])
    stored = withFormer({ timeline: "t", epoch: 0, timelineId: `${id}`, inode: "1" }, stored);
  expect(stored.former.map(({ timelineId }) => timelineId).join()).toBe(
    "19,18,17,16,15,14,13,12,11,9,8,7,6,5,4,3",
  );
  expect(withFormer({ ...ELSEWHERE, inode: "2" }, stored).former).toBeUndefined();
  expect(withFormer(ELSEWHERE, { timeline: "without an ID", epoch: 0 }).former).toEqual([]);
});

test.each([
  [0, true],
  [15_000, false],
])("an empty directory takes over %d ms after a stop, and waits: %p", async (ageMs, waits) => {
  const member = await directory({ takesOver: true });
  // The last write came ten seconds before the stop.
  const lastWrite = `revision 3 (${new Date(member.clock.wallMs() - 10_000).toISOString()})`;
  member.clock.advance(ageMs);
  const startMs = member.clock.monotonicMs();
  await member.restoreEmpty();
  expect(member.clock.monotonicMs() - startMs >= 15_000).toBe(waits);
  expect(member.logger.messages()).toContainEqual(expect.stringContaining("taken its archive"));
  expect(member.logger.messages()).toContainEqual(expect.stringContaining(lastWrite));
  // Its next start must not depend on the bucket.
  expect(readEpoch(member.disk, MEMBER_DIRECTORY).needsArchive).toBe(false);
});

test("it does not take over from a machine that keeps restarting", async () => {
  const member = await directory({ takesOver: true });
  const restart = async () => {
    await member.append(WriterState.stopped);
    member.clock.setTimer(10_000, restart);
  };
  member.clock.setTimer(10_000, restart);
  await expect(member.restoreEmpty()).rejects.toThrow("stop its programs first");
  expect((await endOfTimeline(member.files, member.timeline)).epoch).toBe(0);
});

test.each([
  [{ isInMemory: true }, "is the backup of a directory"],
  [{ isComplete: true }, "is a store, and not the backup"],
])("an archive of the other kind is not taken over: %j", async (settings, message) => {
  const member = await directory({ takesOver: true, ...settings });
  await expect(member.restoreEmpty()).rejects.toThrow(message);
  expect((await endOfTimeline(member.files, member.timeline)).epoch).toBe(0);
});
