import type { SimClock } from "./sim-clock.ts";

const SIMULATED_MS_MAX = 600_000;

/** Runs the clock's timers until the promise settles, and returns the simulated time that it took. */
export async function timeUntilSettled(
  clock: SimClock,
  promise: Promise<unknown>,
): Promise<number> {
  const startMs = clock.monotonicMs();
  const drainMicrotasks = () => new Promise((resolve) => setImmediate(resolve, false));
  const settled = promise.then(() => true);
  while (!(await Promise.race([settled, drainMicrotasks()]))) {
    if (!clock.runNext(startMs + SIMULATED_MS_MAX)) throw new Error("the promise never settles");
  }
  return clock.monotonicMs() - startMs;
}
