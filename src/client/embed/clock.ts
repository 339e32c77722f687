import { every, SystemClock, type Timer } from "../../io/index.ts";

/** Real time and timers, even while a user's test has replaced the global ones with fakes. */
export const clock = new SystemClock();

const KEEP_ALIVE_MS = 3_600_000;

/** Keeps the program running until the timer is canceled, because Bun cannot undo a process's `unref`. */
export function keepAlive(): Timer {
  return every(clock, KEEP_ALIVE_MS, () => {});
}

/** Keeps the program running until the work is done. */
export async function keepAliveDuring<Result>(work: Result | Promise<Result>): Promise<Result> {
  const timer = keepAlive();
  try {
    return await work;
  } finally {
    timer.cancel();
  }
}
