/** Applies the options `signal` and `timeout` to the steps of `open` itself. */
import { abortSignal, LocalClock, millisecondsOf } from "../index.ts";
import { CanceledError, type ConnectOptions, TimeoutError } from "../public/index.ts";
import { clock, keepAliveDuring } from "./clock.ts";

const localClock = new LocalClock(clock);

export class OpenLimits {
  readonly #signal: AbortSignal | null;
  /** There is no default, because a start may have to download a large archive. */
  readonly #endMs: number | null;

  constructor(options: ConnectOptions | undefined) {
    this.#signal = options?.signal ? (abortSignal(options.signal, "signal") as AbortSignal) : null;
    this.#endMs = options?.timeout
      ? localClock.monotonicMs() + millisecondsOf(options.timeout)
      : null;
  }

  throwIfAborted(): void {
    if (this.#signal?.aborted)
      throw new CanceledError("open was canceled", false, this.#signal.reason);
  }

  /** Waits for a step, which continues in the background if a limit ends the wait. */
  async wait(step: Promise<unknown>): Promise<void> {
    let giveUp = (): void => {};
    const limit = new Promise<never>((_, reject) => {
      giveUp = () =>
        reject(new TimeoutError("open timed out while it waited for the store's member"));
    });
    const timer =
      this.#endMs === null
        ? null
        : localClock.setTimer(Math.max(0, this.#endMs - localClock.monotonicMs()), giveUp);
    this.#signal?.addEventListener("abort", giveUp);
    try {
      await keepAliveDuring(Promise.race([step, limit]));
    } finally {
      timer?.cancel();
      this.#signal?.removeEventListener("abort", giveUp);
      this.throwIfAborted();
    }
  }
}
