// Two instances of a single member must never serve at the same time.
import { expect, test } from "bun:test";
import { ArchiveFixture } from "../testing/archive-fixture.ts";
import { ArchivingMember } from "../testing/archived-log.ts";
import { OWNERSHIP_LEASE_MS, skipAhead } from "./timeline-end.ts";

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
