import { SimClock } from "./sim-clock.ts";

/**
 * A simulated clock for tests that use real sockets. Timers fire only when the test advances the
 * clock, while `soon` runs on the real event loop, so that I/O continues when time stands still.
 */
export class SteppedClock extends SimClock {
  /** Wall time at monotonic time zero. Real certificates are checked against the current date. */
  wallOffsetMs = Date.now();

  override wallMs(): number {
    return this.wallOffsetMs + this.monotonicMs();
  }

  override soon(fire: () => void): void {
    setImmediate(fire);
  }

  /** Advances the clock by `stepMs` in each turn of the event loop until the promise settles. */
  async advanceDuring<Result>(promise: Promise<Result>, stepMs = 1): Promise<Result> {
    let isSettled = false;
    const step = (): void => {
      if (isSettled) return;
      this.advance(stepMs);
      setImmediate(step);
    };
    setImmediate(step);
    try {
      return await promise;
    } finally {
      isSettled = true;
    }
  }
}
