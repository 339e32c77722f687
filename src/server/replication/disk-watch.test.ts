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

test("a disk has recovered after ten election timeouts without a stall", () => {
  const logger = new RecordingLogger();
  const watch = new DiskWatch(logger, 1000);
  watch.note(1000.4, 5000);
  watch.note(0, 14_999);
  expect([watch.stalls, logger.lines]).toMatchObject([
    1,
    [
      {
        message: expect.stringMatching(/has been stalled.*will not campaign/),
        fields: { "stalled-ms": 1000 },
      },
    ],
  ]);
  watch.note(0, 15_000);
  expect(logger.messages()[1]).toContain("has recovered");
});
