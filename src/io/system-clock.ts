import { performance } from "node:perf_hooks";
import timers from "node:timers";
import { WebClock } from "./web-clock.ts";

// Taken once, so that the client keeps working when a user's test installs fake timers.
const { setTimeout: realSetTimeout, clearTimeout, setImmediate } = timers;
const monotonicNow = performance.now.bind(performance);

/** The system's clocks and timers. */
export class SystemClock extends WebClock {
  constructor(setTimeout: typeof globalThis.setTimeout = realSetTimeout) {
    super({ setTimeout, clearTimeout });
  }

  override monotonicMs(): number {
    return monotonicNow();
  }

  override soon(fire: () => void): void {
    setImmediate(fire);
  }
}
