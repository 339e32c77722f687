/**
 * Ends an HTTP/1.1 connection that has neither a running request nor complete headers for too long.
 * Setting a timer after each response is expensive, so one timer checks the deadline when it fires.
 */
import type { ResponsiveClock, Timer } from "../../io/index.ts";

export class HeaderTimeout {
  readonly #clock: ResponsiveClock;
  readonly #timeoutMs: number;
  readonly #onTimeout: () => void;
  #timer: Timer | null = null;
  #deadlineMs = 0;
  #runningCount = 0;
  #isStopped = false;

  constructor(clock: ResponsiveClock, timeoutMs: number, onTimeout: () => void) {
    this.#clock = clock;
    this.#timeoutMs = timeoutMs;
    this.#onTimeout = onTimeout;
    this.#restart();
  }

  beginRequest(): void {
    this.#runningCount++;
  }

  endRequest(): void {
    if (--this.#runningCount === 0 && !this.#isStopped) this.#restart();
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  #restart(): void {
    this.#deadlineMs = this.#clock.startMs() + this.#timeoutMs;
    this.#timer ??= this.#clock.setTimer(this.#timeoutMs, () => this.#check());
  }

  #check(): void {
    this.#timer = null;
    if (this.#runningCount > 0) return;
    const leftMs = this.#deadlineMs - this.#clock.monotonicMs();
    if (leftMs >= 1) this.#timer = this.#clock.setTimer(leftMs, () => this.#check());
    else this.#onTimeout();
  }
}
