// Tests how a process that was suspended makes up for missed ticks.
import { expect, mock, test } from "bun:test";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { Ticker } from "./ticker.ts";

function started() {
  const clock = new SimClock();
  const counts = { ticks: 0, missed: 0, late: 0 };
  const ticker = new Ticker({
    clock,
    intervalMs: 100,
    tick: () => counts.ticks++,
    missed: (ticks) => {
      counts.missed += ticks;
    },
    late: () => counts.late++,
    mayRest: () => false,
  });
  ticker.wake();
  return { clock, ticker, counts };
}

test("Ticker delivers two of the ticks that were missed, and counts the others", () => {
  const { clock, ticker, counts } = started();
  clock.stand(4050);
  ticker.catchUp();
  expect(counts).toEqual({ ticks: 2, missed: 38, late: 1 });
  clock.stand(40);
  ticker.catchUp();
  clock.stand(20);
  ticker.catchUp();
  expect(counts).toEqual({ ticks: 3, missed: 38, late: 1 });
});

test.each([
  [99, 0, 0, 0],
  [100, 1, 0, 0],
  [199, 1, 0, 0],
  [200, 2, 0, 1],
  [300, 2, 1, 1],
])(
  "a pause of %d ms causes %d ticks, %d missed ones and %d warnings",
  (pauseMs, ticks, missed, late) => {
    const { clock, ticker, counts } = started();
    clock.stand(pauseMs);
    ticker.catchUp();
    expect(counts).toEqual({ ticks, missed, late });
  },
);

test("the delay is averaged over 16 ticks, and a suspension counts as 700 ms", () => {
  const { clock, ticker } = started();
  const delays = [5000, 50, 50].map((pauseMs) => {
    clock.stand(pauseMs);
    ticker.catchUp();
    return ticker.delayMs;
  });
  expect(delays).toEqual([43.75, 43.75, (43.75 * 15) / 16]);
});

test("a late tick does not shift the following ones", () => {
  const { clock, ticker, counts } = started();
  clock.stand(130);
  ticker.wake();
  clock.advance(0);
  clock.runNext(Infinity);
  expect([clock.monotonicMs(), counts.ticks, clock.pendingCount]).toEqual([1200, 2, 1]);
});

test("a resting or stopped ticker has no timer, and does not make up for that time", () => {
  const clock = new SimClock();
  const [tick, mayRest] = [mock(), mock(() => true)];
  const ticker = new Ticker({ clock, intervalMs: 100, tick, mayRest });
  const expectSilence = (ticks) => {
    ticker.wake();
    expect(clock.pendingCount).toBe(0);
    clock.stand(1000);
    ticker.catchUp();
    expect(tick).toHaveBeenCalledTimes(ticks);
  };
  expectSilence(0);
  mayRest.mockReturnValueOnce(false);
  ticker.wake();
  clock.advance(100);
  expectSilence(1);
  mayRest.mockReturnValue(false);
  tick.mockImplementation(() => ticker.stop());
  ticker.wake();
  clock.advance(100);
  expectSilence(2);
});
