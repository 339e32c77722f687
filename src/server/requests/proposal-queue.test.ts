import { expect, test } from "bun:test";
import { errStopped, errTimeout } from "../../api/index.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { newTestCall } from "../testing/test-call.ts";
import { newTestRandom } from "../testing/test-random.ts";
import { ProposalQueue } from "./proposal-queue.ts";

const TIMEOUT_MS = 7000;

test("ProposalQueue gives each waiter to whoever knows its id, once", () => {
  const queue = new ProposalQueue(new SimClock(), newTestRandom(), TIMEOUT_MS);
  const [first, second] = [newTestCall(), newTestCall()];
  const ids = [queue.register(first), queue.register(second)];
  expect(queue.size).toBe(2);
  expect(queue.take(ids[1]!)).toBe(second);
  expect(queue.take(ids[1]!)).toBeUndefined();
  expect(queue.take(12345)).toBeUndefined();
  expect(queue.take(ids[0]!)).toBe(first);
  expect(queue.size).toBe(0);
});

test("ProposalQueue fails who waited too long, not before, and counts it", () => {
  const clock = new SimClock();
  const queue = new ProposalQueue(clock, newTestRandom(), TIMEOUT_MS);
  const early = newTestCall();
  queue.register(early);
  clock.advance(3000);
  const late = newTestCall();
  const lateId = queue.register(late);
  clock.advance(TIMEOUT_MS - 3000 - 1);
  expect(early.answered).toBe(false);
  clock.advance(501);
  expect(early.error).toBe(errTimeout);
  expect(late.answered).toBe(false);
  expect(queue.failedCount).toBe(1);
  // The command is applied after its timeout. No caller waits any more, and none is answered twice.
  expect(queue.take(lateId)).toBe(late);
  clock.advance(60_000);
  expect(late.answered).toBe(false);
});

test("ProposalQueue waits for a command as long as it is applied in steps, but not for others", () => {
  const clock = new SimClock();
  const queue = new ProposalQueue(clock, newTestRandom(), TIMEOUT_MS);
  const calls = [newTestCall(), newTestCall(), newTestCall()];
  const ids = calls.map((call) => queue.register(call));
  queue.take(ids[1]);
  for (let step = 0; step < 20; step++) {
    queue.noteStep(ids[0]);
    clock.advance(1000);
  }
  expect(calls.map(({ answered }) => answered)).toEqual([false, false, true]);
  clock.advance(TIMEOUT_MS);
  expect(calls[0].error).toBe(errTimeout);
});

test("ProposalQueue needs no timer while nobody waits", () => {
  const clock = new SimClock();
  const queue = new ProposalQueue(clock, newTestRandom(), TIMEOUT_MS);
  expect(clock.runNext(Number.POSITIVE_INFINITY)).toBe(false);
  queue.take(queue.register(newTestCall()));
  clock.advance(1000);
  expect(clock.runNext(Number.MAX_SAFE_INTEGER)).toBe(false);
});

test("ProposalQueue fails all at a stop", () => {
  const clock = new SimClock();
  const queue = new ProposalQueue(clock, newTestRandom(), TIMEOUT_MS);
  const calls = [newTestCall(), newTestCall()];
  for (const call of calls) queue.register(call);
  queue.failAll(errStopped);
  expect(calls.map((call) => call.error)).toEqual([errStopped, errStopped]);
  expect(clock.runNext(Number.MAX_SAFE_INTEGER)).toBe(false);
});

test("ProposalQueue keeps one timer when who fails proposes anew at once", () => {
  const clock = new SimClock();
  const queue = new ProposalQueue(clock, newTestRandom(), TIMEOUT_MS);
  let failures = 0;
  const stubborn = {
    succeed: () => {},
    fail: () => {
      failures++;
      queue.register(stubborn);
    },
  };
  queue.register(stubborn);
  queue.failAll(errStopped);
  expect(failures).toBe(1);
  clock.advance(10 * (TIMEOUT_MS + 500));
  expect(failures).toBe(11);
  // Only one timer runs at a time.
  let timers = 0;
  const until = clock.monotonicMs() + 499;
  while (clock.runNext(until)) timers++;
  expect(timers).toBeLessThanOrEqual(1);
});

test("ProposalQueue takes ids that an earlier run did not use", () => {
  const clock = new SimClock();
  const before = new ProposalQueue(clock, newTestRandom(), TIMEOUT_MS);
  let last = 0;
  for (let i = 0; i < 1000; i++) last = before.register(newTestCall());
  // Ids of the next run differ too, even if it starts within a second.
  const after = new ProposalQueue(clock, newTestRandom(4_000_000_000), TIMEOUT_MS);
  const id = after.register(newTestCall());
  expect(Math.abs(id - last)).toBeGreaterThan(2 ** 31);
  expect(Number.isSafeInteger(id)).toBe(true);
  expect(after.take(last)).toBeUndefined();
});

test.each([
  ["is applied late", [0, 1], 0],
  ["is overtaken", [1], 1],
])("a command that has timed out and %s", (_, order, lossCount) => {
  const clock = new SimClock();
  const queue = new ProposalQueue(clock, newTestRandom(), TIMEOUT_MS);
  const ids = [queue.register(newTestCall())];
  clock.advance(TIMEOUT_MS + 500);
  ids.push(queue.register(newTestCall()));
  // A replay of the log brings the IDs of an earlier run.
  queue.takeApplied(ids[1] + 2 ** 32);
  for (const at of order) queue.takeApplied(ids[at]);
  expect(queue).toMatchObject({ lossCount, appliedCount: 1 });
});
