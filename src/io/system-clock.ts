import { performance } from "node:perf_hooks";
import timers from "node:timers";
import type { Clock, Timer } from "./clock.ts";

/** Longest timer of the runtimes, 24 days. They fire a longer one at once. */
const TIMER_MS_MAX = 2 ** 31 - 1;

// Taken once, so that the client keeps working when a user's test installs fake timers.
const { setTimeout: realSetTimeout, clearTimeout, setImmediate } = timers;
const monotonicNow = performance.now.bind(performance);
const wallNow = Date.now;

/** The system's clocks and timers. */
export class SystemClock implements Clock {
  readonly #setTimeout: typeof realSetTimeout;

  constructor(setTimeout = realSetTimeout) {
    this.#setTimeout = setTimeout;
  }

  monotonicMs(): number {
    return monotonicNow();
  }

  wallMs(): number {
    return wallNow();
  }

  setTimer(delayMs: number, fire: () => void): Timer {
    if (delayMs > TIMER_MS_MAX) return this.#setLongTimer(delayMs, fire);
    // The runtime drops the fraction, and a timer that fires too early would have to be set again.
    const setTimeout = this.#setTimeout;
    const handle = setTimeout(fire, Math.ceil(delayMs));
    return { cancel: () => clearTimeout(handle), unref: () => handle.unref() };
  }

  soon(fire: () => void): void {
    setImmediate(fire);
  }

  /** Joins timers of the length that the runtime takes. */
  #setLongTimer(delayMs: number, fire: () => void): Timer {
    let isUnref = false;
    const goOn = () => {
      part = this.setTimer(delayMs - TIMER_MS_MAX, fire);
      if (isUnref) part.unref?.();
    };
    let part = this.setTimer(TIMER_MS_MAX, goOn);
    return {
      cancel: () => part.cancel(),
      unref: () => {
        isUnref = true;
        part.unref?.();
      },
    };
  }
}
