// A cold start reads each file of the log, so the owner keeps their number small.
import { expect, test } from "bun:test";
import { pause } from "../io/index.ts";
import { logAfter } from "./log-files.ts";
import { ArchiveFixture } from "./testing/archive-fixture.ts";
import { ArchivingMember } from "./testing/archived-log.ts";

const REQUEST_MS = 20;

function startSynced({ log }: ArchiveFixture, id: string, epoch = null, options = {}) {
  const instance = { id, host: "member", isSynced: true };
  const settings = { instance, needsArchive: true, objectsPerMerge: 1000, ...options };
  const member = new ArchivingMember(log, epoch, settings);
  return Object.assign(member, { isLeading: true, isAloneInCluster: true });
}

test("the owner keeps merging while it removes the objects that were merged", async () => {
  const fixture = new ArchiveFixture();
  const { log, store, clock } = fixture;
  const member = startSynced(fixture, "first");
  fixture.write(member);
  await log.advance(5000);
  const { timeline } = member.epoch!;
  const slow = { delay: () => pause(clock, REQUEST_MS) };
  store.faults = slow;
  let filesMax = 0;
  for (let i = 0; i < 320; i++) {
    fixture.write(member);
    member.archiver.applyLimit();
    await log.advance(REQUEST_MS);
    if (i < 240) continue;
    store.faults = {};
    const listing = log.files.listing(timeline);
    store.faults = slow;
    filesMax = Math.max(filesMax, logAfter(await listing, 1).files.length);
  }
  expect(store.calls.remove).toBeGreaterThan(200);
  expect(filesMax).toBeLessThan(20);
});

test("a successor does not merge its predecessor's objects before it serves", async () => {
  const fixture = new ArchiveFixture();
  const { log, store, clock } = fixture;
  const first = startSynced(fixture, "first");
  for (let i = 0; i < 5; i++) {
    fixture.write(first);
    first.archiver.applyLimit();
    await log.advance(4000);
  }
  await first.archiver.stop(0);
  const { timeline } = first.epoch!;
  await fixture.takeOver(timeline, true);
  const { end, exclusiveMs, listing } = await fixture.takeOver(timeline, true);
  const started = { end, exclusiveMs, creator: "first", log: { listing, after: 0 } };
  const second = startSynced(fixture, "second", { timeline, epoch: end.epoch }, { started });
  second.appliedIndex = log.entries.length;
  const merged = () => [...store.objects.keys()].filter((name) => name.includes("/merged/"));
  await log.advance(exclusiveMs - clock.monotonicMs());
  expect(merged()).toEqual([]);
  await log.advance(5000);
  expect(merged()).toHaveLength(1);
});
