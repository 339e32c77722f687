/** Estimates the store's time from the dates of its responses, because it is the only clock that all programs share. */
import type { Clock } from "../../io/index.ts";
import { currentInstant, type Instant } from "../timeline/ownership.ts";

/** HTTP dates are rounded down to whole seconds. */
const PRECISION_MS = 1000;
/** Maximum difference in speed between this machine's clock and the store's. */
const DRIFT = 0.001;

/** Returns the time since an instant. The monotonic clock may stand still while the machine is suspended. */
export function ageOf(clock: Clock, { monotonicMs, wallMs }: Instant): number {
  return Math.max(clock.monotonicMs() - monotonicMs, clock.wallMs() - wallMs);
}

export class StoreClock {
  readonly #clock: Clock;
  #lowMs = 0;
  #receivedMs: number;
  #highMs = 0;
  #sent: Instant;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#sent = currentInstant(clock);
    this.#receivedMs = this.#sent.monotonicMs;
  }

  /** Notes the date of a response that has just arrived. */
  observe(dateMs: number, sent: Instant): void {
    this.#highMs = dateMs + PRECISION_MS;
    this.#sent = sent;
    const previousMs = this.earliestMs();
    this.#lowMs = previousMs > this.latestMs() ? dateMs : Math.max(previousMs, dateMs);
    this.#receivedMs = this.#clock.monotonicMs();
  }

  /** Returns a time that has certainly been reached, by which keys may expire. */
  earliestMs(): number {
    return Math.floor(this.#lowMs + (this.#clock.monotonicMs() - this.#receivedMs) * (1 - DRIFT));
  }

  /** Returns a time that has certainly not been passed, from which a TTL may count. */
  latestMs(): number {
    return Math.ceil(this.#highMs + ageOf(this.#clock, this.#sent) * (1 + DRIFT));
  }

  /** Returns the time for a timestamp. The machine's own clock is more precise, as long as the store agrees with it. */
  nowMs(): number {
    const [earliestMs, ownMs] = [this.earliestMs(), Math.floor(this.#clock.wallMs())];
    return ownMs > earliestMs && ownMs <= earliestMs + PRECISION_MS ? ownMs : earliestMs;
  }
}
