import { expect, spyOn, test } from "bun:test";
import { SystemClock } from "./system-clock.ts";

test("a timer never fires before its time for want of a fraction", () => {
  const setTimeoutSpy = spyOn(globalThis, "setTimeout");
  try {
    new SystemClock(setTimeout).setTimer(99.4, () => {}).cancel();
    expect(setTimeoutSpy.mock.calls[0]![1]).toBe(100);
  } finally {
    setTimeoutSpy.mockRestore();
  }
});

test("a timer of a month does not fire at once", () => {
  const delays: number[] = [];
  const fires: (() => void)[] = [];
  const setTimeoutSpy = spyOn(globalThis, "setTimeout").mockImplementation(((
    fire: () => void,
    delayMs: number,
  ) => {
    delays.push(delayMs);
    fires.push(fire);
    return { unref() {} };
  }) as never);
  try {
    const monthMs = 30 * 24 * 3600 * 1000;
    let count = 0;
    new SystemClock(setTimeout).setTimer(monthMs, () => count++);
    fires[0]!();
    expect([delays, count]).toEqual([[2 ** 31 - 1, monthMs - (2 ** 31 - 1)], 0]);
    fires[1]!();
    expect(count).toBe(1);
  } finally {
    setTimeoutSpy.mockRestore();
  }
});
