import { expect, test } from "bun:test";
import { RecordingLogger } from "../../io/testing/recording-logger.ts";
import { DiskWatch } from "./disk-watch.ts";

test("a series of slow syncs is logged once, and each of them is counted", () => {
  const logger = new RecordingLogger();
  const watch = new DiskWatch(logger, 1000);
  const levels = () => logger.lines.map(({ level }) => level);
  for (let nowMs = 0; nowMs <= 60_000; nowMs += 100) watch.note(nowMs % 2000, nowMs);
  expect([levels(), watch.stalls]).toEqual([["warn"], 30]);
  watch.note(0, 70_000);
  watch.note(0, 70_100);
  watch.note(1000, 72_000);
  expect(levels()).toEqual(["warn", "info", "warn"]);
});
