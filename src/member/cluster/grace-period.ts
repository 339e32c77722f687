import type { Clock, Timer } from "../../io/index.ts";

const GRACE_PERIOD_MS = 1000;

/**
 * Limits the wait for concurrent requests to peers. They get their full timeout while a decision lacks
 * the responses that it needs, and only a grace period afterwards, so a silent peer delays it little.
 */
export class GracePeriod {
  readonly #clock: Clock;
  readonly #durationMs: number;
  readonly #started = Promise.withResolvers<void>();

  constructor(clock: Clock, durationMs: number = GRACE_PERIOD_MS) {
    this.#clock = clock;
    this.#durationMs = durationMs;
  }

  /** Must be called when enough peers have responded. Later calls have no effect. */
  start(): void {
    this.#started.resolve();
  }

  /** Returns the result of the request, or an error after the grace period. The request is not cancelled. */
  limit<Result>(url: string, request: Promise<Result>): Promise<Result | { error: string }> {
    return new Promise((resolve, reject) => {
      let timer: Timer | undefined;
      let isPending = true;
      const expire = () => resolve({ error: `${url} did not respond as quickly as other peers` });
      void this.#started.promise.then(() => {
        if (isPending) timer = this.#clock.setTimer(this.#durationMs, expire);
      });
      void request.then(resolve, reject).then(() => {
        isPending = false;
        timer?.cancel();
      });
    });
  }
}
