import { expect, test } from "bun:test";
import { ResponsiveClock } from "../../io/index.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { HeaderTimeout } from "./header-timeout.ts";

function start() {
  const clock = new SimClock(0);
  const firedAt = [];
  const onTimeout = () => firedAt.push(clock.monotonicMs());
  const timeout = new HeaderTimeout(ResponsiveClock.of(clock), 1000, onTimeout);
  return { clock, firedAt, timeout };
}

test.each([300, 5000])("the time counts from the end of a request that took %d ms", (ms) => {
  const { clock, firedAt, timeout } = start();
  timeout.beginRequest();
  clock.advance(ms);
  timeout.endRequest();
  clock.advance(10_000);
  expect(firedAt).toEqual([ms + 1000]);
});

test("a pipelined request may take any time after the one before it has ended", () => {
  const { clock, firedAt, timeout } = start();
  timeout.beginRequest();
  timeout.beginRequest();
  timeout.endRequest();
  clock.advance(10_000);
  expect(firedAt).toEqual([]);
});

test("a request that ends after its connection leaves no timer", () => {
  const { clock, timeout } = start();
  timeout.beginRequest();
  clock.advance(2000);
  timeout.stop();
  timeout.endRequest();
  expect(clock.pendingCount).toBe(0);
});
