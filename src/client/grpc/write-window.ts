/** Limits the bytes of the writes in flight to a member that shares its program's memory. The others wait in order. */
import { type EtcdError, errContextCanceled, errContextDeadlineExceeded } from "../../api/index.ts";
import type { Clock } from "../../io/index.ts";
import type { Deadline } from "../calls/cluster-caller.ts";

export class WriteWindow {
  /** One write is always let through, however large it is. */
  limitBytes = Number.POSITIVE_INFINITY;
  readonly #clock: Clock;
  /** Each waiting call already holds its request, so the queue adds no copy. */
  readonly #waiters = new Set<() => void>();
  #bytes = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns a promise if the write must wait. Unless that rejects, `release` must follow. */
  acquire(bytes: number, { atMs, signal }: Deadline): Promise<void> | undefined {
    if (this.#waiters.size === 0 && this.#bytes <= this.limitBytes) {
      this.#bytes += bytes;
      return undefined;
    }
    if (signal?.aborted) return Promise.reject(errContextCanceled);
    return new Promise((resolve, reject) => {
      const settle = (error?: EtcdError): void => {
        this.#waiters.delete(settle);
        timer?.cancel();
        signal?.removeEventListener("abort", abort);
        if (error === undefined) {
          this.#bytes += bytes;
          resolve();
        } else reject(error);
      };
      const abort = (): void => settle(errContextCanceled);
      const leftMs = Math.max(0, atMs - this.#clock.monotonicMs());
      const timer = Number.isFinite(leftMs)
        ? this.#clock.setTimer(leftMs, () => settle(errContextDeadlineExceeded))
        : null;
      signal?.addEventListener("abort", abort);
      this.#waiters.add(settle);
    });
  }

  release(bytes: number): void {
    this.#bytes -= bytes;
    for (const proceed of this.#waiters) {
      if (this.#bytes > this.limitBytes) return;
      proceed();
    }
  }
}
