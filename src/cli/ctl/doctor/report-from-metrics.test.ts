import { expect, test } from "bun:test";
import { MetricsPage } from "./metrics-page.ts";
import { reportOf } from "./report-from-metrics.ts";

test.each([
  ["7", 7],
  ["NaN", undefined],
])("the archive's lag of %s in the metrics is %p", (text, expected) => {
  const page = new MetricsPage(`cairn_archive_lag_seconds ${text}\n`);
  expect(reportOf({ errors: [] }, page, {}).archive.lagSeconds).toBe(expected);
});
