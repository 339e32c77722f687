/**
 * Detects that the process was frozen, as serverless functions are between requests, or that the machine was suspended.
 * A router may have dropped a connection in the meantime without notice.
 */
import type { Clock, Timer } from "../../io/index.ts";

const TICK_MS = 1000;
/** Minimum gap between two ticks that counts as a freeze. */
const FROZEN_MS = 3000;

export class FreezeDetector {
  readonly #clock: Clock;
  readonly #onFrozen: () => void;
  #timer: Timer | null = null;
  #tickMs = 0;
  /** The monotonic clock stands still while a virtual machine is suspended, but the wall clock does not. */
  #tickWallMs = 0;

  constructor(clock: Clock, onFrozen: () => void) {
    this.#clock = clock;
    this.#onFrozen = onFrozen;
    this.#tick();
  }

  /** Reports a freeze at most once. After a thaw, a call can come before the overdue tick, so calls check, too. */
  check(): void {
    if (this.#timer === null) return;
    const clock = this.#clock;
    const gapMs = Math.max(clock.monotonicMs() - this.#tickMs, clock.wallMs() - this.#tickWallMs);
    if (gapMs <= FROZEN_MS) return;
    this.stop();
    this.#onFrozen();
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  #tick(): void {
    this.#tickMs = this.#clock.monotonicMs();
    this.#tickWallMs = this.#clock.wallMs();
    this.#timer = this.#clock.setTimer(TICK_MS, () => {
      this.check();
      if (this.#timer !== null) this.#tick();
    });
    this.#timer.unref?.();
  }
}
