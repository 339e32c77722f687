// What a member with --archive-sync may show and skip before it has archived anything.

import { expect, test } from "bun:test";
import { ArchiveFixture } from "../testing/archive-fixture.ts";
import { ArchivingMember } from "../testing/archived-log.ts";
import { endOfTimeline } from "../timeline/timeline-end.ts";

async function archivedEntry() {
  const fixture = new ArchiveFixture();
  const first = new ArchivingMember(fixture.log);
  Object.assign(first, { isLeading: true, isAloneInCluster: true });
  fixture.write(first);
  await fixture.log.advance(5000);
  await Promise.all([first.archiver.stop(1000), fixture.log.advance(1000)]);
  return { fixture, epoch: first.epoch! };
}

test("a restarted member applies no unarchived entry before it is the leader", async () => {
  const { fixture, epoch } = await archivedEntry();
  const instance = { id: "restarted", host: "member", isSynced: true };
  const restarted = new ArchivingMember(fixture.log, epoch, { instance });
  restarted.isAloneInCluster = true;
  fixture.write(restarted);
  expect([restarted.committed(), await fixture.archived()]).toEqual([2, 1]);
  expect(restarted.archiver.applyLimit()).toBeLessThan(2);
});

test("a takeover is written only after its token has been saved", async () => {
  const { fixture, epoch } = await archivedEntry();
  const { log } = fixture;
  const saving = Promise.withResolvers<void>();
  const saved = [];
  const onEpoch = (next) => saved.push(next) && saving.promise;
  const restarted = new ArchivingMember(log, epoch, { onEpoch });
  Object.assign(restarted, { isLeading: true, isAloneInCluster: true, appliedIndex: 1 });
  const end = () => endOfTimeline(log.files, epoch.timeline);
  const before = await end();
  await log.advance(10_000);
  // After a crash, a member without the token would take its own takeover for that of another instance.
  expect(saved).toMatchObject([{ pendingToken: expect.any(String) }]);
  expect(await end()).toEqual(before);
  saving.resolve();
  await log.advance(10_000);
  expect((await end()).takeover).toMatchObject({ token: saved[0].pendingToken });
});

test("a takeover skips no revisions after a synced instance that wrote nothing", async () => {
  const { fixture, epoch } = await archivedEntry();
  const first = await fixture.takeOver(epoch.timeline, true);
  expect(first.end.takeover!.revisionBump).toBeGreaterThan(0);
  const second = await fixture.takeOver(epoch.timeline, true);
  expect(second.end.takeover!.revisionBump).toBe(0);
});
