import { expect, test } from "bun:test";
import { budget, STEP_UNITS } from "../../base/budget.ts";
import { Background } from "../../io/index.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { ApplyQueue } from "./apply-queue.ts";

const ENTRIES = [1, 2, 3].map((index) => ({ term: 1, index, kind: 0, data: new Uint8Array(10) }));

function setup() {
  const clock = new SimClock();
  const given: number[] = [];
  const applied: number[] = [];
  /** Attempts that the second entry still needs. */
  let left = 4;
  const room = { isThere: true };
  const queue = new ApplyQueue({
    background: new Background(clock),
    apply: ({ index }) => {
      given.push(index);
      if (index !== 2 || --left === 0) return true;
      // Each attempt takes a whole slice.
      clock.advance(3);
      return false;
    },
    limit: () => (room.isThere ? Number.POSITIVE_INFINITY : 0),
    onApplied: (index) => applied.push(index),
  });
  return { clock, queue, given, applied, room };
}

test("an entry that needs more time gets it in later turns, before those behind it", () => {
  const { clock, queue, given, applied } = setup();
  queue.push(ENTRIES);
  queue.run();
  expect(given).toEqual([1, 2]);
  expect(applied).toEqual([1]);
  // Further requests for a run change nothing meanwhile.
  queue.run();
  expect(given).toEqual([1, 2]);
  clock.advance(100);
  expect(given).toEqual([1, 2, 2, 2, 2, 3]);
  expect(applied).toEqual([1, 3]);
});

test("an entry that a received snapshot overtook is not given again", () => {
  const { clock, queue, given } = setup();
  queue.push(ENTRIES);
  queue.run();
  queue.clear();
  clock.advance(100);
  expect(given).toEqual([1, 2]);
});

test("entries wait while there is no room for what they write, and nobody looks again and again", () => {
  const { clock, queue, given, applied, room } = setup();
  room.isThere = false;
  queue.push(ENTRIES);
  queue.run();
  expect(clock.runNext(Number.MAX_SAFE_INTEGER)).toBe(false);
  expect(given).toEqual([]);
  room.isThere = true;
  queue.run();
  clock.advance(100);
  expect(applied).toEqual([1, 3]);
});

/** Returns a queue of the three entries, and what it reports. */
function reporting(apply, limit = () => Infinity) {
  const reports = [];
  const queue = new ApplyQueue({
    background: new Background(new SimClock()),
    apply,
    limit,
    onApplied: (index) => reports.push(index),
    onPaused: () => reports.push("paused"),
  });
  for (const page of [[], ENTRIES.slice(0, 2), ENTRIES.slice(2)]) queue.push(page);
  queue.run();
  return { queue, reports };
}

test.each([1, 2, 3])("entries are applied exactly up to a limit of %d", (limit) => {
  expect(
    reporting(
      () => true,
      () => limit,
    ).reports,
  ).toEqual([limit]);
});

test("a step ends when its budget is spent", () => {
  const { reports } = reporting(() => {
    budget.spend(STEP_UNITS + 1);
    return true;
  });
  expect(reports).toEqual([1, 2, 3]);
});

test("the limit is checked again after an entry that took several steps", () => {
  let steps = 0;
  const { reports } = reporting(
    () => ++steps > 2,
    () => (steps > 2 ? 1 : 3),
  );
  expect(reports).toEqual(["paused", "paused", 1]);
});

test("the last entry resumes after the limit has interrupted it", () => {
  let [steps, limit] = [0, 0];
  const { queue, reports } = reporting(
    () => ++steps !== 3,
    () => (steps < 3 ? 3 : limit),
  );
  limit = 3;
  queue.run();
  expect(reports).toEqual([2, "paused", 3]);
});

test("a cleared queue continues with the first of the next entries", () => {
  const { queue, reports } = reporting(
    () => true,
    () => 1,
  );
  queue.clear();
  queue.push(ENTRIES);
  queue.run();
  expect(reports).toEqual([1, 1]);
});
