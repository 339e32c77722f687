import type { Clock, Timer } from "./clock.ts";

/** Resolves after a time, or when the signal aborts. */
export function pause(
  clock: Pick<Clock, "setTimer">,
  delayMs: number,
  signal?: AbortSignal,
): Promise<void> {
  if (signal?.aborted) return Promise.resolve();
  return new Promise((resolve) => {
    const timer = clock.setTimer(delayMs, () => {
      signal?.removeEventListener("abort", stop);
      resolve();
    });
    const stop = () => {
      timer.cancel();
      resolve();
    };
    signal?.addEventListener("abort", stop, { once: true });
  });
}

/** Calls `work` in this interval until the timer is cancelled. */
export function every(clock: Clock, intervalMs: number, work: () => void): Timer {
  const fire = (): void => {
    timer = clock.setTimer(intervalMs, fire);
    work();
  };
  let timer = clock.setTimer(intervalMs, fire);
  return { cancel: () => timer.cancel() };
}

/**
 * Calls `work` again `intervalMs` after each call has completed, so that calls do not pile up while a disk hangs. It
 * does not keep the program running.
 */
export function poll(clock: Clock, intervalMs: number, work: () => Promise<void>): Timer {
  let timer: Timer | null = null;
  const schedule = (): void => {
    timer = clock.setTimer(intervalMs, async () => {
      await work();
      if (timer !== null) schedule();
    });
    timer.unref?.();
  };
  schedule();
  return {
    cancel: () => {
      timer?.cancel();
      timer = null;
    },
  };
}
