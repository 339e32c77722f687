/**
 * Decides up to which time a member may expire what clients renew, such as leases and login tokens.
 *
 * Expiry times are in real time. But a client cannot reach a process that is paused, so after a pause the member waits
 * for a short grace period, in which it reads the renewals that were waiting. It does not credit the lost time:
 * whatever ran out during one pause expires after one grace period, even if further pauses follow.
 */
import type { Clock, Timer } from "./clock.ts";

/** Lateness of a timer that does not count as a pause. */
const TOLERANCE_MS = 100;
/** The grace period is as long as the pause, up to this limit. It leaves a client time to log in again. */
const GRACE_MS_MAX = 2000;

export class GraceClock {
  readonly #clock: Clock;
  readonly #isStalled: () => boolean;
  #expiredUpToMs: number;
  /** End of the pause whose grace period is running, or null. */
  #resumedMs: number | null = null;
  #graceEndMs = 0;

  /** A check at which `isStalled` returns true counts as the end of a long pause. */
  constructor(clock: Clock, isStalled: () => boolean = () => false) {
    this.#clock = clock;
    this.#isStalled = isStalled;
    this.#expiredUpToMs = clock.monotonicMs();
  }

  /** Returns the monotonic time up to which expiry times have passed. It advances only with each check. */
  expiredUpToMs(): number {
    return this.#expiredUpToMs;
  }

  /** Ends any grace period. */
  reset(): void {
    this.#expiredUpToMs = this.#clock.monotonicMs();
    this.#resumedMs = null;
  }

  /** Advances the time after `delayMs`, and then calls `onChecked`. The owner repeats this while it has items. */
  scheduleCheck(delayMs: number, onChecked: () => void): Timer {
    const clock = this.#clock;
    const dueMs = clock.monotonicMs() + delayMs;
    let isCanceled = false;
    const timer = clock.setTimer(delayMs, () => {
      const nowMs = clock.monotonicMs();
      const check = (): void => {
        if (isCanceled) return;
        this.#advance(nowMs, nowMs - dueMs);
        onChecked();
      };
      // The runtime may run the first callback before it polls the sockets again, but not the second.
      clock.soon(() => clock.soon(check));
    });
    return {
      cancel: () => {
        isCanceled = true;
        timer.cancel();
      },
    };
  }

  #advance(nowMs: number, lateMs: number): void {
    if (this.#isStalled()) {
      this.#beginGrace(nowMs, GRACE_MS_MAX);
      return;
    }
    if (this.#resumedMs !== null) {
      if (nowMs < this.#graceEndMs) return;
      this.#expiredUpToMs = this.#resumedMs;
      this.#resumedMs = null;
    }
    if (lateMs > TOLERANCE_MS) this.#beginGrace(nowMs, Math.min(lateMs, GRACE_MS_MAX));
    else this.#expiredUpToMs = Math.max(this.#expiredUpToMs, nowMs);
  }

  #beginGrace(nowMs: number, graceMs: number): void {
    this.#resumedMs = nowMs;
    this.#graceEndMs = nowMs + graceMs;
  }
}
