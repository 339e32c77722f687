import { expect, test } from "bun:test";
import type { BackgroundTask } from "../../io/index.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { SpaceUsage } from "./space-usage.ts";

test("a slow sample does not push out those of the last hour", () => {
  const clock = new SimClock();
  const tasks: BackgroundTask[] = [];
  const usage = new SpaceUsage({
    clock,
    whenReadable: (run) => run(),
    background: { add: (task: BackgroundTask) => tasks.push(task) } as never,
    store: {
      beginSpaceSample: () => ({ step: () => true, result: () => [] }),
      whenSettled: (callback: () => void) => callback(),
    } as never,
    keyBytes: () => 1000,
  });
  const finish = () => {
    while (tasks.length > 0) tasks.shift()!();
  };
  usage.follow();
  finish();
  clock.advance(600_000);
  for (let i = 0; i < 10; i++) {
    usage.follow();
    clock.advance(5000);
  }
  finish();
  expect(usage.followedSeconds).toBe(650);
});

test("a recent sample is reused only while the keys take about the same space", () => {
  const tasks = [];
  let bytes = 0;
  const usage = new SpaceUsage({
    clock: new SimClock(),
    background: { add: (task) => tasks.push(task) },
    store: {
      beginSpaceSample: () => ({ step: () => true, result: () => [{ prefix: "/", bytes }] }),
      whenSettled: (callback) => callback(),
    },
    keyBytes: () => bytes,
  });
  const sampled = [];
  for (bytes of [0, 1000, 1100, 1200, 500]) {
    usage.read(([largest]) => sampled.push(largest.bytes));
    while (tasks.length > 0) tasks.shift()();
  }
  expect(sampled).toEqual([0, 1000, 1000, 1200, 500]);
});
