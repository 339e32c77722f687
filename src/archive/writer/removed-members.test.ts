// The members that a recovery or a wake has left behind may still run, and must neither adopt nor extend its epoch.

import { expect, test } from "bun:test";
import { ArchiveFixture } from "../testing/archive-fixture.ts";
import { ArchivingMember } from "../testing/archived-log.ts";
import { beginEpoch } from "../timeline/begin-epoch.ts";
import { endOfTimeline } from "../timeline/timeline-end.ts";
import { findForeignWake } from "./left-behind.ts";
import { recoveryToken, wakeToken } from "./sleep.ts";

const OLD_IDS = [1n, 2n, 3n];
const RECOVERY = recoveryToken("a", [2n, 3n]);
const WAKE = wakeToken(4n, 0);

/** Archives one entry, and appends a takeover with each token. */
async function takenOver(...tokens: string[]) {
  const fixture = new ArchiveFixture();
  const { log } = fixture;
  const leader = Object.assign(new ArchivingMember(log), { isLeading: true });
  fixture.write(leader);
  await log.advance(5000);
  leader.isLeading = false;
  const earlier = leader.epoch!;
  const end = () => endOfTimeline(log.files, earlier.timeline);
  const instance = { id: "survivor", host: "survivor", isSynced: false };
  for (const token of tokens) {
    await beginEpoch(log.files, instance, await end(), { keepsRevision: true, token, check() {} });
  }
  const member = (epoch, memberIds: bigint[], fields = {}) =>
    Object.assign(new ArchivingMember(log, epoch, { hasJoined: true }), {
      memberIds,
      wasMember: (id: bigint) => memberIds.includes(id),
      appliedIndex: 1,
      ...fields,
    });
  const stop = async ({ archiver }: ArchivingMember) =>
    (await Promise.all([archiver.stop(5000), log.advance(6000)]))[0];
  return { fixture, log, earlier, end, member, stop };
}

test.each([
  { when: "has stored an earlier epoch", hasEpoch: true, hasGap: false },
  { when: "has stored no epoch", hasEpoch: false, hasGap: false },
  { when: "has stored an epoch before a gap", hasEpoch: true, hasGap: true },
])("a removed member that $when adopts no later one", async ({ hasEpoch, hasGap }) => {
  const { fixture, log, earlier, end, member, stop } = await takenOver(RECOVERY);
  const survivor = member({ ...earlier, epoch: (await end()).epoch }, [1n], { isLeading: true });
  for (let i = 0; i < 3; i++) fixture.write(survivor);
  if (hasGap) survivor.trimmedIndex = 3;
  await log.advance(5000);
  expect(await log.files.timelines()).toHaveLength(hasGap ? 2 : 1);
  const removed = member(hasEpoch ? earlier : null, OLD_IDS, { isConnected: false });
  expect(await stop(removed)).toContain("may be missing");
  expect(removed.epoch).toBeNull();
});

test.each([RECOVERY, WAKE])("a follower without an epoch adds nothing after %s", async (token) => {
  const { fixture, end, member, stop } = await takenOver(token);
  const removed = member(null, OLD_IDS);
  fixture.write(removed);
  expect(await stop(removed)).toContain("may be missing");
  expect((await end()).takeover?.token).toBe(token);
});

test("a removed leader without an epoch begins a timeline of its own", async () => {
  const { fixture, log, end, member } = await takenOver(RECOVERY);
  fixture.write(member(null, OLD_IDS, { isLeading: true }));
  await log.advance(5000);
  expect((await end()).takeover?.token).toBe(RECOVERY);
  expect(await log.files.timelines()).toHaveLength(2);
});

test.each([RECOVERY, WAKE])("a member that has joined after %s continues", async (token) => {
  const { fixture, log, end, member } = await takenOver(token);
  fixture.write(member(null, [1n, 4n, 5n], { isLeading: true }));
  await log.advance(5000);
  expect((await end()).last.index).toBe(2);
});

test("a wake fences all members but those of a later recovery that has restored the archive", async () => {
  const restoring = recoveryToken(5n, OLD_IDS);
  const isFenced = async (tokens: string[], ids: bigint[]) => {
    const { log, end } = await takenOver(...tokens);
    const isMember = (id: bigint) => ids.includes(id);
    const members = { isMember, wasMember: isMember };
    return (await findForeignWake(log.files, await end(), members)) !== null;
  };
  expect(await isFenced([WAKE, restoring], [5n])).toBe(false);
  expect(await isFenced([WAKE, restoring, recoveryToken("b", [6n])], [5n])).toBe(false);
  expect(await isFenced([WAKE, restoring], OLD_IDS)).toBe(true);
  expect(await isFenced([restoring, WAKE], [5n])).toBe(true);
});
