import { expect, test } from "bun:test";
import { WriterState } from "../format/log-object.ts";
import { ArchiveFixture } from "../testing/archive-fixture.ts";
import { ArchivingMember } from "../testing/archived-log.ts";
import { checkMark } from "./check-mark.ts";

/** Checks each mark of an object with the entries from 11 on, after a replay that has reached revision 5. */
function reported(terms, marks, fields = {}) {
  const object = {
    number: 3,
    state: WriterState.running,
    last: { index: 10 + terms.length },
    entries: terms.map((term) => ({ term })),
    marks: Object.entries(marks).map(([index, revision]) => ({
      wallMs: 0,
      index: +index,
      revision,
    })),
    ...fields,
  };
  return object.marks
    .filter((_, at) => checkMark(object, at, 5) !== null)
    .map(({ index }) => index);
}

test("only a revision below that of a mark is reported", () => {
  expect(reported([1, 1, 1, 1], { 11: 4, 12: 5, 13: 6 })).toEqual([13]);
});

test("a mark that a new leader may have taken from a later entry proves nothing", () => {
  expect(reported([1, 2, 2, 2], { 11: 6, 12: 6, 13: 7 })).toEqual([13]);
  expect(reported([1, 2], { 11: 6, 12: 6 }, { writeIndex: 12 })).toEqual([]);
  expect(reported([1, 1], { 12: 6 })).toEqual([]);
});

test("the last mark counts if its writer's term has begun, or the writer has shut down", () => {
  expect(reported([1, 1], { 12: 6 }, { writeIndex: 7 })).toEqual([12]);
  expect(reported([1, 1], { 12: 6 }, { state: WriterState.stopped })).toEqual([12]);
});

test("a restore test that finds a difference fails, and the next one passes with a new base", async () => {
  const fixture = new ArchiveFixture();
  const { log } = fixture;
  const member = new ArchivingMember(log);
  member.isLeading = true;
  fixture.write(member);
  await log.advance(5000);
  const revision = log.machine.store.revision();
  // The log does not have this change.
  log.machine.store.raise(100);
  for (let count = 0; count < 10; count++) {
    fixture.write(member);
    await log.advance(300);
  }
  await log.advance(100_000);
  expect(log.logger.messages().join()).toContain("restore test failed");
  const [timeline] = await log.files.timelines();
  const copy = await log.restoreCopy(timeline, log.entries.length);
  expect(copy.revision).toBeGreaterThan(revision + 100);
});
