import { SystemClock } from "../../io/index.ts";

/** Real time and timers, even while a user's test has replaced the global ones with fakes. */
export const clock = new SystemClock();

const KEEP_ALIVE_MS_MAX = 3_600_000;

/** Keeps the program running until the work is done. A timer does that, because Bun cannot undo a process's `unref`. */
export async function keepAliveDuring<Result>(work: Result | Promise<Result>): Promise<Result> {
  const timer = clock.setTimer(KEEP_ALIVE_MS_MAX, () => {});
  try {
    return await work;
  } finally {
    timer.cancel();
  }
}
