// A cold start reads each file of the log, so the owner keeps their number small.
import { expect, test } from "bun:test";
import { runSteps } from "../../base/budget.ts";
import { pause } from "../../io/index.ts";
import { parseListing } from "../format/names.ts";
import { ArchiveFixture } from "../testing/archive-fixture.ts";
import { ArchivingMember } from "../testing/archived-log.ts";
import { logAfter } from "../timeline/log-files.ts";

const REQUEST_MS = 20;

function startSynced({ log }: ArchiveFixture, id: string, epoch = null, options = {}) {
  const instance = { id, host: "member", isSynced: true };
  const settings = { instance, needsArchive: true, objectsPerMerge: 1000, ...options };
  const member = new ArchivingMember(log, epoch, settings);
  return Object.assign(member, { isLeading: true, isAloneInCluster: true });
}

test("the owner keeps merging during a slow audit, and while it removes the merged objects", async () => {
  const fixture = new ArchiveFixture();
  const { log, store, clock } = fixture;
  const member = startSynced(fixture, "first");
  fixture.write(member);
  await log.advance(5000);
  store.faults = { delay: () => pause(clock, REQUEST_MS) };
  const list = store.list.bind(store);
  store.list = (prefix) => pause(clock, 10 * REQUEST_MS).then(() => list(prefix));
  let filesMax = 0;
  for (let i = 0; i < 400; i++) {
    fixture.write(member);
    member.archiver.applyLimit();
    await log.advance(REQUEST_MS);
    const objects = [...store.objects.keys()].map((name) => ({ name, bytes: 0, modifiedMs: 0 }));
    filesMax = Math.max(filesMax, logAfter(runSteps(parseListing(objects)), 1).files.length);
  }
  expect(store.calls.remove).toBeGreaterThan(100);
  expect(filesMax).toBeLessThanOrEqual(10);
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
  for (let i = 0; i < 3; i++) await fixture.takeOver(timeline, true);
  const { end, exclusiveMs, listing } = await fixture.takeOver(timeline, true);
  const started = { end, exclusiveMs, creator: "first", log: { listing, after: 0 } };
  const second = startSynced(fixture, "second", { timeline, epoch: end.epoch }, { started });
  second.appliedIndex = log.entries.length;
  const merged = () => [...store.objects.keys()].filter((name) => name.includes("/merged/"));
  const before = merged();
  await log.advance(exclusiveMs - clock.monotonicMs());
  expect(merged()).toEqual(before);
  await log.advance(5000);
  expect(merged()).not.toEqual(before);
});
