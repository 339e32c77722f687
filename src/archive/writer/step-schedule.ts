/** Decides when the archiver takes its next step, and lets it sleep until then. */
import { Backoff, type Timer } from "../../io/index.ts";
import type { ArchiverOptions } from "./archiver-options.ts";
import type { ArchiverState } from "./archiver-parts.ts";

export const POLL_MS = 1000;
/** Time between two checks whether this member leads, until it archives. */
export const FIRST_MS = 100;
const RETRY_MS_MIN = 500;
const RETRY_MS_MAX = 30_000;
/** Maximum delay of a retry while clients or a stop wait for it. */
const URGENT_RETRY_MS_MAX = 1000;
/** Time between two checks of a follower, and between two checks of an idle writer. */
export const CHECK_MS = 30_000;

export class StepSchedule {
  readonly #options: ArchiverOptions;
  readonly #state: ArchiverState;
  readonly #backoff: Backoff;
  #timer: Timer | null = null;
  #resume: (() => void) | null = null;
  /** Whether something changed while a step was running. */
  #isWoken = false;
  #writeDueMs = 0;
  #retryAtMs = 0;
  #delayedUntilMs = 0;

  constructor(options: ArchiverOptions, state: ArchiverState) {
    this.#options = options;
    this.#state = state;
    this.#backoff = new Backoff(RETRY_MS_MIN, options.archive.tools.random);
  }

  pause(): Promise<void> {
    const { clock } = this.#options;
    const isWoken = this.#isWoken;
    this.#isWoken = false;
    if (isWoken) return Promise.resolve();
    const nowMs = clock.monotonicMs();
    const writeMs = this.#delayedUntilMs > nowMs ? this.#delayedUntilMs : this.#writeDueMs;
    const dueMs = Math.max(writeMs, this.#retryAtMs);
    const pollMs = this.#state.stop === null ? POLL_MS : FIRST_MS;
    const delayMs = dueMs > nowMs ? Math.min(dueMs - nowMs, pollMs) : FIRST_MS;
    return new Promise((resolve) => {
      this.#resume = resolve;
      this.#timer = clock.setTimer(delayMs, () => this.wake());
    });
  }

  wake(): void {
    const resume = this.#resume;
    this.#resume = null;
    this.#timer?.cancel();
    if (resume === null) this.#isWoken = true;
    else resume();
  }

  /** `isAwaited` says whether a synced write or a base waits for the log. */
  isDue(isAwaited: boolean): boolean {
    const { stop, isObjectRequired } = this.#state;
    const nowMs = this.#options.clock.monotonicMs();
    if (nowMs < this.#retryAtMs || nowMs < this.#delayedUntilMs) return false;
    return nowMs >= this.#writeDueMs || stop !== null || isObjectRequired || isAwaited;
  }

  /** Keeps the minimum time between two objects. */
  noteWrite(sentMs: number): void {
    const delayMs = this.#state.stop === null ? (this.#options.syncDelayMs ?? 0) : 0;
    this.#delayedUntilMs = delayMs > 0 ? sentMs + delayMs : 0;
  }

  /** Plans the step that follows the one that began at `startMs`. */
  noteStep(startMs: number, isWriter: boolean, hasPosition: boolean): void {
    const { clock, intervalMs } = this.#options;
    // The next object begins early enough to be there when its oldest write is one interval old.
    const tookMs = clock.monotonicMs() - startMs;
    const delayMs = isWriter ? Math.max(intervalMs / 4, intervalMs - tookMs) : POLL_MS / 2;
    this.#writeDueMs = startMs + (hasPosition ? delayMs : FIRST_MS);
  }

  noteSuccess(): void {
    this.#backoff.reset();
  }

  /** Returns the time until the retry, which grows with each failure. */
  noteFailure(): number {
    const isUrgent = this.#options.instance.isSynced || this.#state.stop !== null;
    const delayMs = this.#backoff.nextMs(isUrgent ? URGENT_RETRY_MS_MAX : RETRY_MS_MAX);
    this.retryAfter(delayMs);
    return delayMs;
  }

  retryAfter(delayMs: number): void {
    this.#retryAtMs = this.#options.clock.monotonicMs() + delayMs;
  }

  skipRetryDelay(): void {
    this.#retryAtMs = 0;
  }

  /** A stop does not wait out any earlier delay. */
  noteStop(): void {
    this.#retryAtMs = 0;
    this.#delayedUntilMs = 0;
    this.#backoff.reset();
  }
}
