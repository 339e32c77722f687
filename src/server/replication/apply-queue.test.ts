import { expect, test } from "bun:test";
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
