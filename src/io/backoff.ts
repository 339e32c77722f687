/**
 * Exponential backoff with jitter. Each delay is twice as long as the previous one, up to a limit.
 * The random part keeps clients that failed at the same time from retrying at the same time.
 */
import type { Random } from "./random.ts";

export class Backoff {
  readonly #delayMsMin: number;
  readonly #random: Pick<Random, "uint32">;
  #failures = 0;

  constructor(delayMsMin: number, random: Pick<Random, "uint32">) {
    this.#delayMsMin = delayMsMin;
    this.#random = random;
  }

  reset(): void {
    this.#failures = 0;
  }

  /** Counts a failure and returns the delay before the next attempt. */
  nextMs(delayMsMax: number): number {
    const fullMs = Math.min(delayMsMax, this.#delayMsMin * 2 ** Math.min(this.#failures, 30));
    this.#failures++;
    return fullMs * (0.5 + this.#random.uint32() / 2 ** 33);
  }
}
