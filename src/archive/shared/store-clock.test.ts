import { expect, test } from "bun:test";
import { SeededRandom } from "../../io/testing/seeded-random.ts";
import { testSeed } from "../../io/testing/test-seed.ts";
import { currentInstant } from "../timeline/ownership.ts";
import { StoreClock } from "./store-clock.ts";

test("the bounds enclose the store's time, whatever the local clock shows", () => {
  const random = new SeededRandom(testSeed);
  let [storeMs, suspendedMs, offsetMs] = [1e12, 0, 0];
  const local = { monotonicMs: () => storeMs - suspendedMs, wallMs: () => storeMs + offsetMs };
  const time = new StoreClock(local);
  for (let round = 0; round < 200; round++) {
    offsetMs = random.below(200_000) - 100_000;
    const sent = currentInstant(local);
    storeMs += random.below(50);
    const dateMs = storeMs - (storeMs % 1000);
    storeMs += random.below(50);
    time.observe(dateMs, sent);
    expect(time.latestMs() - time.earliestMs()).toBeLessThan(1105);
    expect(Math.abs(time.nowMs() - storeMs)).toBeLessThan(1105);
    const pauseMs = random.below(5000);
    storeMs += pauseMs;
    if (random.chance(0.2)) suspendedMs += pauseMs;
    expect(storeMs).toBeWithin(time.earliestMs(), time.latestMs() + 1);
  }
});
