import { expect, mock, test } from "bun:test";
import { openTestDatabase } from "../../database/testing/open-test-database.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { isArchiveError } from "../format/archive-problem.ts";
import { ArchiveFixture } from "../testing/archive-fixture.ts";
import { ArchivingMember } from "../testing/archived-log.ts";
import { BaseWriter } from "./base-writer.ts";

test("a base waits for a database that is behind the log without a busy loop", async () => {
  const clock = new SimClock();
  const startMs = clock.monotonicMs();
  const applied = mock(() => ({ index: 1, revision: 1 }));
  const writer = new BaseWriter(new ArchiveFixture().log.files, { applied }, clock);
  void writer.write({ timeline: "any", number: 1, last: { index: 2 } });
  for (let i = 0; i < 20; i++) {
    clock.runNext(Number.POSITIVE_INFINITY);
    await new Promise(setImmediate);
  }
  expect(applied).toHaveBeenCalledTimes(21);
  expect(clock.monotonicMs() - startMs).toBeGreaterThanOrEqual(100);
});

test("a base whose database was revoked fails with an error that the archiver retries", async () => {
  const snapshot = openTestDatabase().openSnapshot();
  const source = {
    applied: () => ({ index: 1, revision: 1 }),
    openIndex: () => null,
    openDatabase: async () => snapshot,
  };
  const readAt = snapshot.readAt.bind(snapshot);
  snapshot.readAt = (position, target) => {
    snapshot.revoke();
    return readAt(position, target);
  };
  const writer = new BaseWriter(new ArchiveFixture().log.files, source, new SimClock());
  const end = { timeline: "any", number: 1, last: { index: 1 } };
  const error = await writer.write(end).catch((thrown) => thrown);
  expect([isArchiveError(error), error.message]).toEqual([
    true,
    expect.stringContaining("stalled"),
  ]);
});

test.each([
  [32, 16, 1, true],
  [31, 15.5, 1, false],
  [100, 51, 1, false],
  [100, 1, 0, false],
])("from %d to %p MiB with %d later entries, a base is due: %p", (from, to, entries, isDue) => {
  // The largest size is either that of the base, or one that the database has reached since.
  for (const [sizeBytes, peakBytes] of [
    [from * 2 ** 20, 0],
    [0, from * 2 ** 20],
  ]) {
    const base = { sizeBytes, mark: { index: 5 } };
    const writer = new BaseWriter(new ArchiveFixture().log.files, {}, new SimClock());
    writer.peakBytes = peakBytes;
    expect(writer.hasShrunk(base, 5 + entries, to * 2 ** 20)).toBe(isDue);
  }
});

test.each([
  [true, 2],
  [false, 1],
])(
  "a shrunken store whose archive is its only copy (%p) stops with %d bases",
  async (archiveIsOnlyCopy, count) => {
    const fixture = new ArchiveFixture();
    const { log, store } = fixture;
    const member = new ArchivingMember(log, null, { archiveIsOnlyCopy });
    Object.assign(member, { isLeading: true, isAloneInCluster: true });
    fixture.write(member);
    await log.advance(5000);
    fixture.write(member);
    await log.advance(2000);
    // A base that is really 16 MiB larger would make this test slow.
    member.databaseBytes = () => -(16 << 20);
    await Promise.all([member.archiver.stop(5000), log.advance(5000)]);
    expect([...store.objects.keys()].filter((name) => name.includes("/base/"))).toHaveLength(count);
  },
);

test("a store that has grown and shrunk since its base gets exactly one new base", async () => {
  const fixture = new ArchiveFixture();
  const { log, store } = fixture;
  const member = new ArchivingMember(log, null, { archiveIsOnlyCopy: true });
  Object.assign(member, { isLeading: true, isAloneInCluster: true });
  const counts = [];
  for (const sizeBytes of [0, 20 << 20, 0, 0]) {
    member.databaseBytes = () => sizeBytes;
    fixture.write(member);
    await log.advance(330_000);
    counts.push([...store.objects.keys()].filter((name) => name.includes("/base/")).length);
  }
  expect(counts).toEqual([1, 1, 2, 2]);
});

test.each([
  [true, 2],
  [false, 1],
])(
  "a store whose archive is its only copy (%p) has %d bases after 1,100 writes",
  async (archiveIsOnlyCopy, count) => {
    const fixture = new ArchiveFixture();
    const { log, store } = fixture;
    const member = new ArchivingMember(log, null, { archiveIsOnlyCopy });
    Object.assign(member, { isLeading: true, isAloneInCluster: true });
    fixture.write(member);
    await log.advance(5000);
    for (let written = 0; written < 1100; written++) fixture.write(member);
    await log.advance(330_000);
    expect([...store.objects.keys()].filter((name) => name.includes("/base/"))).toHaveLength(count);
  },
);
