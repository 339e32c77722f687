import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { DEGRADED_SCENARIOS } from "./degraded/scenarios.ts";
import { readmeText } from "./readme.ts";
import { degradedText, replaceGenerated, reportText, tableLines } from "./report.ts";
import { medians, summarize } from "./run.ts";
import { SCENARIOS } from "./workloads.ts";

const measurements = SCENARIOS.flatMap((scenario) => scenario.measurements);

/** Returns a report in which every figure has these values in its rounds. */
function reportOf(etcd: number[], cairn: number[]): string {
  const results = measurements.map((measurement) => {
    const round = (value: number) =>
      Object.fromEntries(measurement.rows.map(({ key }) => [key, value]));
    return [measurement, summarize(etcd.map(round), cairn.map(round))] as const;
  });
  return reportText("about", new Map(results));
}

test("a measurement is the median of its rounds, each figure by itself", () => {
  expect(
    medians([
      { a: 1, b: 9 },
      { a: 3, b: 8 },
      { a: 2, b: 1 },
    ]),
  ).toEqual({ a: 2, b: 8 });
  expect(medians([{ a: 1 }, { a: 4 }])).toEqual({ a: 2.5 });
});

test("a factor favors higher rates and lower costs, and is bold if cairn is behind", () => {
  const text = reportOf([20, 10, 25], [60, 80, 50]);
  expect(text).toContain("| puts by one client | per second | 20 | 60 | 3.0 (2.0–8.0) |");
  expect(text).toContain("| CPU seconds | 20.00 | 60.00 | **0.33** (0.13–0.50) |");
});

test("the report begins with the headline rows, and has every row once", () => {
  const tables = reportOf([1, 1], [1, 1]).split("about");
  const rows = measurements.flatMap((measurement) => measurement.rows);
  const headlines = rows.filter(({ isHeadline }) => isHeadline).length;
  const counts = tables.map((table) => table.split("(1.00–1.00)").length - 1);
  expect(counts).toEqual([headlines, rows.length - headlines]);
});

test("a measurement that failed stays in the report", () => {
  expect(reportText("about", new Map())).toContain(
    "| puts by one client | per second |  |  | failed |",
  );
});

test("a run replaces the generated part of the page and nothing else", () => {
  const page = readFileSync(join(import.meta.dir, "../../../docs/benchmarks.md"), "utf8");
  const changed = replaceGenerated(page, "new");
  expect(changed).toStartWith("# Benchmarks");
  expect(changed).toContain("from here -->\n\nnew\n\n<!--");
  expect(changed.endsWith(page.slice(page.indexOf("<!-- to here -->")))).toBe(true);
});

/** Returns the degraded table for a run in which only the first situation has a result. */
function degradedTextOf(cairn) {
  const etcd = { seconds: 10, perSecond: 1, p99Ms: 5, elections: 0, lostLeases: 0 };
  const result = summarize([etcd], [{ ...etcd, ...cairn }]);
  return degradedText("about", new Map([[DEGRADED_SCENARIOS[0].measurements[0], result]]));
}

test("the degraded table has one row for each situation, also if it failed", () => {
  const rows = degradedTextOf({}).split("\n").slice(2, -2);
  const names = DEGRADED_SCENARIOS.map(({ measurements }) => measurements[0].name);
  expect(rows.map((row) => row.split("|")[1].trim())).toEqual(names);
  expect(rows[1]).toEndWith("| operations per second |  |  | failed |  |  |  |");
});

test("the degraded table marks the figures and incidents in which cairn is behind", () => {
  expect(degradedTextOf({ seconds: 20, p99Ms: 7, elections: 2 })).toContain(
    "| seconds to catch up | 10.0 | 20.0 | **0.50** | 5.0 | **7.0** | elections: etcd 0, cairn **2** |",
  );
});

test("an incident in one of three rounds is shown, and an infinite range is not", () => {
  const measurement = DEGRADED_SCENARIOS.find(({ name }) => name === "leader-disk").measurements[0];
  const quiet = { perSecond: 1, p99Ms: 5, elections: 0, lostLeases: 0, keptPercent: 100 };
  const result = summarize(
    [quiet, quiet, { ...quiet, perSecond: 0, elections: 1 }],
    [quiet, { ...quiet, lostLeases: 2 }, quiet],
  );
  expect(degradedText("about", new Map([[measurement, result]]))).toContain(
    "| 1.00 | 5.0 | 5.0 | elections: etcd 1, cairn 0; lost leases: etcd 0, cairn **2** |",
  );
  expect(tableLines(measurement, result)).toContain("|  | lost leases | 0 | 2 | **more** |  |");
});

test("a factor that rounds to 1.00 is not bold, and incidents that did not occur are omitted", () => {
  expect(degradedTextOf({ seconds: 10.01 })).toContain("| 10.0 | 10.0 | 1.00 | 5.0 | 5.0 |  |");
});

test("the degraded table has its own place on the page", () => {
  const page = readFileSync(join(import.meta.dir, "../../../docs/benchmarks.md"), "utf8");
  const changed = replaceGenerated(page, "new", "the degraded comparison");
  expect(changed).toContain("degraded comparison writes from here -->\n\nnew\n\n<!--");
  expect(changed).toStartWith(page.slice(0, page.indexOf("<!-- to here -->")));
});

test.each([
  ["p999Ms", /the p99.9 latency with the load "a quiet .*": 9.0 ms, against 2.0 ms for etcd.$/],
  ["pauseMs", /the longest pause with the load "a rolling restart": 9 ms, against 2 ms for etcd.$/],
])("the README has both executables, and names the worst result if that is %s", (worst, line) => {
  const results = new Map(
    measurements.map((measurement) => {
      const rounds = (value, ofWorst = value) => [
        Object.fromEntries(
          measurement.rows.map(({ key }) => [key, key === worst ? ofWorst : value]),
        ),
      ];
      return [measurement, summarize(rounds(2), rounds(4, 9), rounds(3))];
    }),
  );
  const readme = readFileSync(join(import.meta.dir, "../../../README.md"), "utf8");
  const text = replaceGenerated(readme, readmeText("3.7.1", results));
  expect(text).toContain("| Puts per second, 64 clients | 2 | 4 | 3 |");
  const sentences = text.split("\n").filter((each) => each.includes("worst result"));
  expect(sentences).toEqual([expect.stringMatching(line)]);
  expect(reportText("", results)).toContain("| CPU seconds | 2.00 | 4.00 | **0.50** | **3.00** |");
});
