import { expect, mock, test } from "bun:test";
import { openTestDatabase } from "../../database/testing/open-test-database.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { isArchiveError } from "../format/archive-problem.ts";
import { ArchiveFixture } from "../testing/archive-fixture.ts";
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
