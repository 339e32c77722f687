import { expect, mock, test } from "bun:test";
import { RecordingLogger } from "../../io/testing/recording-logger.ts";
import { HistoryWarning } from "./history-warning.ts";

const MIB = 1024 * 1024;

/** Returns the warnings after some writes to a store with these sizes in MiB. */
function warnings({ history, live, hasRetention = false, writes = 2, halve }) {
  const logger = new RecordingLogger();
  let revision = 7;
  const warning = new HistoryWarning({
    store: { revision: () => revision },
    account: {
      usedBytes: () => (history + live) * MIB,
      use: () => ({ historyBytes: history * MIB, liveBytes: live * MIB }),
    },
    hasRetention: () => hasRetention,
    halve,
    // A write takes 25 seconds.
    clock: { monotonicMs: () => revision * 25_000 },
    logger,
  });
  for (; revision <= 7 + writes; revision++) warning.onApplied();
  return logger.messages();
}

test("a store warns once if its history exceeds 256 MiB and ten times its live data", () => {
  expect(warnings({ history: 257, live: 25 })).toEqual([expect.stringContaining("{ history: ")]);
  expect(warnings({ history: 256, live: 1 })).toEqual([]);
  expect(warnings({ history: 300, live: 30 })).toEqual([]);
});

test("a store does not warn if it has a retention, or before the program could set one", () => {
  expect(warnings({ history: 300, live: 1, hasRetention: true })).toEqual([]);
  expect(warnings({ history: 300, live: 1, writes: 0 })).toEqual([]);
});

test.each([
  [{ history: 257, live: 25 }, 3],
  [{ history: 256, live: 1 }, 0],
  [{ history: 300, live: 30 }, 0],
  [{ history: 300, live: 1, hasRetention: true }, 0],
])("a new store with %j halves its history %d times in three minutes", (sizes, count) => {
  const halve = mock();
  expect(warnings({ ...sizes, writes: 7, halve })).toHaveLength(Math.min(count, 1));
  expect(halve).toHaveBeenCalledTimes(count);
});
