import type { Clock, Timer } from "./clock.ts";

/** Longest timer of the runtimes, 24 days. They fire a longer one at once. */
const TIMER_MS_MAX = 2 ** 31 - 1;

type TimerFunctions = Pick<typeof globalThis, "setTimeout" | "clearTimeout">;

// Taken once, so that the client keeps working when a user's test installs fake timers.
const GLOBAL_TIMERS: TimerFunctions = { setTimeout, clearTimeout };
const globalPerformance = globalThis.performance;
const wallNow = Date.now;

/** Clocks and timers that use only what every JavaScript runtime has, including browsers. */
export class WebClock implements Clock {
  readonly #timers: TimerFunctions;

  constructor(timers = GLOBAL_TIMERS) {
    this.#timers = timers;
  }

  monotonicMs(): number {
    // Some edge runtimes have only the wall clock.
    return globalPerformance?.now() ?? wallNow();
  }

  wallMs(): number {
    return wallNow();
  }

  setTimer(delayMs: number, fire: () => void): Timer {
    if (delayMs > TIMER_MS_MAX) return this.#setLongTimer(delayMs, fire);
    // Browsers reject these functions as methods of another object.
    const { setTimeout, clearTimeout } = this.#timers;
    // The runtime drops the fraction, and a timer that fires too early would have to be set again.
    const handle = setTimeout(fire, Math.ceil(delayMs));
    return { cancel: () => clearTimeout(handle), unref: () => handle.unref?.() };
  }

  soon(fire: () => void): void {
    this.setTimer(0, fire);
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
