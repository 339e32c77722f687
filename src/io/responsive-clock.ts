/**
 * A clock that only counts the time in which this process could read its sockets. Deadlines that
 * wait for a client use it, so that a client is not charged for a pause of the process: a long turn
 * of the event loop, a garbage collection, SIGSTOP, a frozen virtual machine or a blocked read.
 *
 * While any of its timers is pending, a probe timer runs at a fraction of the shortest delay. The
 * time by which the probe is late is a pause, and is left out. A pause of any length therefore
 * counts as one probe interval at most, whose last 100 ms only count after the input that arrived
 * during the pause has been read. Because every interval does count, deadlines still pass in a process
 * that is merely busy. Without a pending timer there is no probe, so an idle process does not wake up.
 *
 * This clock runs slower than real time. Promises to other members, such as raft's leader lease,
 * must never use it.
 */
import type { Clock, Timer } from "./clock.ts";

/** Shortest probe interval. Longer ones are this times a power of two. */
const PROBE_MS = 100;
/** Minimum number of probe intervals in the delay of a timer, unless they would be too short. */
const PROBES_PER_DELAY = 8;
const LEVELS = 16;
/** Lateness of a probe that is normal for the timers of an operating system. */
const TOLERANCE_MS = 20;
/** Shortest wait of a timer that is set again because the clock stands still. */
const STOPPED_WAIT_MS = 10;
/** Rounding error of sums of milliseconds. */
const ROUNDING_MS = 1e-6;

const sharedClocks = new WeakMap<Clock, ResponsiveClock>();

export class ResponsiveClock implements Clock {
  readonly #base: Clock;
  /** Total time that was left out. */
  #pausedMs = 0;
  /** Latest reading of this clock. */
  #nowMs: number;
  /** "resuming" lasts until the waiting input is read. */
  #state: "running" | "resuming" = "running";
  /** Reading at which the clock continues after "resuming". */
  #resumeMs = 0;
  /** Number of pending timers by the level of their probe interval. */
  readonly #pending = new Int32Array(LEVELS);
  #probe: Timer | null = null;
  #probeLevel = LEVELS;
  /** Time on the base clock at which the probe is due. */
  #probeDueMs = Number.POSITIVE_INFINITY;

  constructor(base: Clock) {
    this.#base = base;
    this.#nowMs = base.monotonicMs();
  }

  /** Returns the responsive clock that all users of a base clock share. */
  static of(base: Clock): ResponsiveClock {
    let clock = sharedClocks.get(base);
    if (clock === undefined) {
      clock = new ResponsiveClock(base);
      sharedClocks.set(base, clock);
    }
    return clock;
  }

  monotonicMs(): number {
    if (this.#state !== "running") return this.#nowMs;
    const baseMs = this.#base.monotonicMs();
    if (baseMs > this.#probeDueMs + TOLERANCE_MS) this.#resumeAfterInput();
    else this.#nowMs = Math.max(this.#nowMs, baseMs - this.#pausedMs);
    return this.#nowMs;
  }

  /**
   * Returns the time from which to count a new deadline. Right after a pause it is a little ahead of
   * `monotonicMs`, so that the deadline is never early in real time.
   */
  startMs(): number {
    const nowMs = this.monotonicMs();
    return this.#state === "resuming" ? this.#resumeMs : nowMs;
  }

  wallMs(): number {
    return this.#base.wallMs();
  }

  setTimer(delayMs: number, fire: () => void): Timer {
    const dueMs = this.startMs() + delayMs;
    const level = levelOf(delayMs);
    let isPending = true;
    let isUnref = false;
    const release = (): void => {
      if (isPending) this.#pending[level]!--;
      isPending = false;
    };
    const check = (): void => {
      const leftMs = dueMs - this.monotonicMs();
      if (leftMs <= ROUNDING_MS) {
        release();
        fire();
        this.#stopIfUnused();
        return;
      }
      const waitMs = this.#state === "running" ? leftMs : Math.max(leftMs, STOPPED_WAIT_MS);
      timer = this.#base.setTimer(waitMs, check);
      if (isUnref) timer.unref?.();
    };
    let timer = this.#base.setTimer(delayMs, check);
    this.#pending[level]!++;
    if (level < this.#probeLevel && this.#state === "running") this.#startProbe();
    return {
      cancel: () => {
        release();
        timer.cancel();
        this.#stopIfUnused();
      },
      unref: () => {
        isUnref = true;
        timer.unref?.();
      },
    };
  }

  soon(fire: () => void): void {
    this.#base.soon(fire);
  }

  /** Sets the probe for the shortest pending timer, or ends the probing if there is none. */
  #startProbe(): void {
    this.#probe?.cancel();
    const level = this.#pending.findIndex(isPositive);
    if (level < 0) {
      this.#probe = null;
      this.#probeLevel = LEVELS;
      this.#probeDueMs = Number.POSITIVE_INFINITY;
      return;
    }
    const intervalMs = PROBE_MS * 2 ** level;
    this.#probeLevel = level;
    this.#probeDueMs = this.#base.monotonicMs() + intervalMs;
    this.#probe = this.#base.setTimer(intervalMs, this.#onProbe);
    this.#probe.unref?.();
  }

  #stopIfUnused(): void {
    if (this.#state === "running" && !this.#pending.some(isPositive)) this.#startProbe();
  }

  readonly #onProbe = (): void => {
    this.monotonicMs();
    if (this.#state !== "resuming") this.#continueAt(this.#nowMs);
  };

  #resumeAfterInput(): void {
    const resumeMs = Math.max(this.#nowMs, this.#probeDueMs - this.#pausedMs);
    this.#nowMs = Math.max(this.#nowMs, resumeMs - PROBE_MS);
    this.#resumeMs = resumeMs;
    this.#state = "resuming";
    this.#probe?.cancel();
    // The runtime may run the first callback before it polls the sockets again, but not the second.
    this.#base.soon(() => this.#base.soon(() => this.#continueAt(resumeMs)));
  }

  #continueAt(nowMs: number): void {
    if (this.#state !== "running") this.#pausedMs = this.#base.monotonicMs() - nowMs;
    this.#nowMs = nowMs;
    this.#startProbe();
    this.#state = "running";
  }
}

function isPositive(count: number): boolean {
  return count > 0;
}

function levelOf(delayMs: number): number {
  const level = Math.floor(Math.log2(Math.max(1, delayMs / (PROBE_MS * PROBES_PER_DELAY))));
  return Math.min(level, LEVELS - 1);
}
