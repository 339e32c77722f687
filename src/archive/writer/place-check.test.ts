import { expect, test } from "bun:test";
import { ArchiveFixture } from "../testing/archive-fixture.ts";
import { ArchivingMember } from "../testing/archived-log.ts";
import { PlaceCheck } from "./place-check.ts";

test("a member finds out that its archive is not the leader's", async () => {
  const shared = new ArchiveFixture();
  const { clock, logger, files: archive } = shared.log;
  const leader = Object.assign(new ArchivingMember(shared.log), { isLeading: true });
  const timeline = () => leader.archiver.timeline();
  const leading = new PlaceCheck({ archive, clock, logger, timeline, askLeader: async () => null });
  const askLeader = () => leading.answer();
  const checkOf = (files: typeof archive) => {
    const check = new PlaceCheck({ archive: files, clock, logger, timeline: () => "", askLeader });
    check.start();
    return check;
  };
  const own = new ArchiveFixture();
  const [same, apart] = [checkOf(archive), checkOf(own.log.files)];
  await shared.log.advance(130_000);
  expect([same.isApart, apart.isApart]).toEqual([false, false]);
  shared.write(leader);
  await shared.log.advance(1_200_000);
  expect([same.isApart, apart.isApart]).toEqual([false, true]);
  expect(logger.messages().filter((line) => line.includes("a different archive"))).toHaveLength(1);
  // The store of a member may not answer for a while, which says nothing.
  own.store.faults = { next: () => "refused" };
  await shared.log.advance(1_200_000);
  expect(apart.isApart).toBe(true);
  for (const check of [same, apart]) check.stop();
});
