import { expect, test } from "bun:test";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { realTimeOf } from "./caller.ts";
import { LocalClock } from "./local-clock.ts";

test("a pause right after a reading does not count, except in real time", () => {
  const base = new SimClock();
  const clock = new LocalClock(base);
  const startMs = clock.monotonicMs();
  base.monotonicMs = () => startMs + 11_000;
  expect(clock.monotonicMs() - startMs).toBeLessThanOrEqual(100);
  expect(realTimeOf({ clock }).monotonicMs() - startMs).toBe(11_000);
});
