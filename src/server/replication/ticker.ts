/**
 * Delivers raft's ticks, one for each heartbeat interval of the monotonic clock. A lone member
 * needs no ticks, so it does not wake up while idle.
 *
 * A process that was suspended gets at most two of the missed ticks, like etcd's ticker, so that it
 * hears from the other members before it starts an election or gives up leading. The others are
 * only counted, because lease reads need to know how long ago something was (docs/internals/raft.md).
 */
import type { Clock, Timer } from "../../io/index.ts";

const MISSED_TICKS_MAX = 2;
/** Number of ticks over which the delay is averaged. */
const AVERAGED_TICKS = 16;
/** A longer delay counts as this one, so that a single suspension does not look like a lasting overload. */
const AVERAGED_DELAY_MS_MAX = 700;

export interface TickerOptions {
  readonly clock: Clock;
  readonly intervalMs: number;
  readonly tick: () => void;
  /** Called with the number of ticks that are left out, before the others. */
  readonly missed: (ticks: number) => void;
  /** Called when a tick comes more than an interval late, with the time since the previous one. */
  readonly late: (gapMs: number) => void;
  /** Returns whether the ticker may rest. */
  readonly mayRest: () => boolean;
}

export class Ticker {
  /** Moving average of the time by which ticks are late. */
  delayMs = 0;
  readonly #options: TickerOptions;
  #timer: Timer | null = null;
  /** Due time of the last tick. */
  #tickedMs: number;
  #stopped = false;

  constructor(options: TickerOptions) {
    this.#options = options;
    this.#tickedMs = options.clock.monotonicMs();
  }

  /** Ends a rest. Has no effect while the ticker runs. */
  wake(): void {
    if (this.#timer !== null || this.#stopped || this.#options.mayRest()) return;
    this.#tickedMs = this.#options.clock.monotonicMs();
    this.#schedule();
  }

  /** Delivers the ticks that are due now. */
  catchUp(): void {
    if (this.#timer === null) return;
    const { clock, intervalMs, tick, missed, late } = this.#options;
    const nowMs = clock.monotonicMs();
    let due = Math.floor((nowMs - this.#tickedMs) / intervalMs);
    if (due <= 0) return;
    const gapMs = nowMs - this.#tickedMs;
    this.#tickedMs += due * intervalMs;
    const delayMs = Math.min(gapMs - intervalMs, AVERAGED_DELAY_MS_MAX);
    this.delayMs += (delayMs - this.delayMs) / AVERAGED_TICKS;
    if (due > 1) late(gapMs);
    if (due > MISSED_TICKS_MAX) {
      missed(due - MISSED_TICKS_MAX);
      due = MISSED_TICKS_MAX;
    }
    for (; due > 0; due--) tick();
  }

  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
    this.#timer = null;
  }

  #schedule(): void {
    const { clock, intervalMs } = this.#options;
    const delayMs = Math.max(1, this.#tickedMs + intervalMs - clock.monotonicMs());
    this.#timer = clock.setTimer(delayMs, () => {
      this.catchUp();
      this.#timer = null;
      if (this.#stopped || this.#options.mayRest()) return;
      this.#schedule();
    });
  }
}
