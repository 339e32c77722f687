// A member that becomes the leader must continue its cluster's timeline, instead of taking itself for a restored copy.

import { expect, spyOn, test } from "bun:test";
import { pause } from "../../io/index.ts";
import { readCurrent } from "../catalog/current-timeline.ts";
import { ArchiveFixture } from "../testing/archive-fixture.ts";
import { ArchivingMember } from "../testing/archived-log.ts";
import { endOfTimeline } from "../timeline/timeline-end.ts";

async function archivingLeader() {
  const fixture = new ArchiveFixture();
  const leader = Object.assign(new ArchivingMember(fixture.log), { isLeading: true });
  fixture.write(leader);
  await fixture.log.advance(5000);
  return { fixture, log: fixture.log, leader };
}

/** Elects a member whose log begins with a snapshot at the last entry, and returns the end of the latest timeline. */
async function electJoinedMember(fixture: ArchiveFixture) {
  const { log } = fixture;
  const joined = new ArchivingMember(log, null, { hasJoined: true });
  Object.assign(joined, { isLeading: true, trimmedIndex: log.entries.length });
  fixture.write(joined);
  await log.advance(5000);
  return endOfTimeline(log.files, (await log.files.timelines()).at(-1)!);
}

test("a member that has joined from a snapshot continues the current timeline", async () => {
  const { fixture, log, leader } = await archivingLeader();
  leader.isLeading = false;
  const { timeline } = (await readCurrent(log.files))!;
  expect(await electJoinedMember(fixture)).toMatchObject({ timeline, last: { index: 2 } });
});

test("a member that has joined continues a timeline whose leader crashed right after a gap", async () => {
  const { fixture, log, leader } = await archivingLeader();
  // The timeline after the gap becomes current only with its base, which this leader never writes.
  spyOn(leader, "openDatabase").mockReturnValue(new Promise(() => {}));
  for (let i = 0; i < 3; i++) fixture.write(leader);
  leader.trimmedIndex = 3;
  await log.advance(5000);
  leader.isLeading = false;
  const [before, timeline] = await log.files.timelines();
  expect(await log.files.timeline(timeline!)).toMatchObject({ origin: "gap" });
  expect(await readCurrent(log.files)).toMatchObject({ timeline: before });
  expect(await electJoinedMember(fixture)).toMatchObject({ timeline, last: { index: 5 } });
});

test("a leader begins no timeline if another one has begun it since its search", async () => {
  const fixture = new ArchiveFixture();
  const { log } = fixture;
  const [slow, fast] = [new ArchivingMember(log), new ArchivingMember(log)];
  const overtaken = Promise.withResolvers<void>();
  // After a search without a result, a leader reads the entry at which its timeline would begin.
  const read = spyOn(slow, "read").mockImplementationOnce(async (after, bytesMax) => {
    await overtaken.promise;
    return slow.read(after, bytesMax);
  });
  slow.isLeading = true;
  fixture.write(slow, fast);
  await log.advance(2000);
  expect(read).toHaveBeenCalledTimes(1);
  expect(await log.files.timelines()).toEqual([]);
  fast.isLeading = true;
  await log.advance(5000);
  fast.isLeading = false;
  overtaken.resolve();
  fixture.write(slow, fast);
  await log.advance(5000);
  expect(await log.files.timelines()).toHaveLength(1);
  expect(await fixture.archived()).toBe(2);
});

test("a leader that was replaced during its search begins no timeline", async () => {
  const fixture = new ArchiveFixture();
  const { log } = fixture;
  const member = Object.assign(new ArchivingMember(log), { isLeading: true });
  spyOn(member, "read").mockImplementationOnce((after, bytesMax) => {
    member.isLeading = false;
    return member.read(after, bytesMax);
  });
  fixture.write(member);
  await log.advance(5000);
  expect(await log.files.timelines()).toEqual([]);
});

test("a stop completes a first base that has later entries than the stop", async () => {
  const fixture = new ArchiveFixture();
  const { log } = fixture;
  const member = Object.assign(new ArchivingMember(log), { isLeading: true });
  spyOn(member, "openDatabase").mockImplementationOnce(() => {
    fixture.write(member);
    return member.openDatabase();
  });
  fixture.write(member);
  const [loss] = await Promise.all([member.archiver.stop(8000), log.advance(8000)]);
  expect(loss).toBeNull();
});

test("the stop of a follower ends a check of the archive that is waiting for the leader", async () => {
  const { fixture, log, leader } = await archivingLeader();
  fixture.write(leader);
  await log.advance(5000);
  const follower = Object.assign(new ArchivingMember(log), { appliedIndex: 1 });
  spyOn(follower, "hasLeader").mockReturnValue(true);
  spyOn(follower, "catchUp").mockReturnValue(new Promise(() => {}));
  await log.advance(2000);
  expect(follower.archiver.position()).toBeNull();
  const [loss] = await Promise.all([follower.archiver.stop(1000), log.advance(1000)]);
  expect(loss).toBeNull();
});

test("a stopping leader that finds its successor's entries waits for a quorum only while it leads", async () => {
  const { fixture, log, leader } = await archivingLeader();
  spyOn(leader, "catchUp").mockReturnValue(new Promise(() => {}));
  const successor = Object.assign(new ArchivingMember(log), { isLeading: true });
  fixture.write(successor);
  fixture.write(successor);
  await log.advance(5000);
  leader.appliedIndex = 2;
  const stopped = leader.archiver.stop(3000);
  await log.advance(1000);
  leader.catchUp.mockClear();
  await log.advance(1000);
  // The leader must keep waiting for its first ReadIndex, because each retry would time out on a slow quorum.
  expect(leader.catchUp).not.toHaveBeenCalled();
  expect(leader.archiver.loss()).not.toBeNull();
  leader.isLeading = false;
  await log.advance(1000);
  expect(await stopped).toBeNull();
});

test("a stopping follower waits for a slow leader to tell a copy's timeline from its own", async () => {
  const { fixture, log, leader } = await archivingLeader();
  leader.isLeading = false;
  spyOn(leader, "catchUp").mockImplementation(() => pause(log.clock, 1000).then(() => true));
  const copy = Object.assign(new ArchivingMember(log, null, { mustFork: true }), {
    isLeading: true,
  });
  fixture.write(leader, copy);
  fixture.write(copy);
  await log.advance(5000);
  expect(await log.files.timelines()).toHaveLength(2);
  const [loss] = await Promise.all([leader.archiver.stop(3000), log.advance(3000)]);
  expect(loss).toBeNull();
  expect(await fixture.archived()).toBe(2);
});
