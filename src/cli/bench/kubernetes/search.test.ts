import { expect, test } from "bun:test";
import { ErrorCounts } from "../load/error-counts.ts";
import { LatencyRecorder } from "../report/latency-recorder.ts";
import { kubernetesReportText } from "./kubernetes-report.ts";
import { findShortfall, type RunResult } from "./run-result.ts";
import { NodeSearch } from "./search.ts";

function runSearch(start: number, limit: number, serves: (nodes: number, run: number) => boolean) {
  const search = new NodeSearch(start, limit);
  const tried: number[] = [];
  while (search.next !== null) {
    tried.push(search.next);
    search.record(serves(search.next, tried.length));
  }
  return { search, tried };
}

/** Returns 100 latencies, of which `slowCount` are above the limit. */
function latencies(slowCount: number): LatencyRecorder {
  const recorder = new LatencyRecorder();
  for (let i = 0; i < 100; i++) recorder.record(i < slowCount ? 60 : 5);
  return recorder;
}

function runResult(changes: Partial<RunResult>): RunResult {
  return {
    nodes: 1,
    pods: 30,
    elapsedMs: 1000,
    endedEarly: false,
    isInterrupted: false,
    writes: latencies(1),
    leaseWrites: 25,
    podWrites: 75,
    valueBytes: 1_000_000,
    unsent: 0,
    events: latencies(1),
    reads: latencies(1),
    progressRequests: 1,
    delivery: { lost: 0, undelivered: 0, unexpected: 0 },
    lists: latencies(100),
    listPages: 200,
    listMethod: "RangeStream",
    keyLists: new LatencyRecorder(),
    compactions: 1,
    errors: new ErrorCounts(),
    generatorDelayMs: 1,
    generatorCores: 0.2,
    ...changes,
  };
}

test("the search doubles, repeats a failed run, and then bisects", () => {
  const { search, tried } = runSearch(500, 1e6, (nodes) => nodes <= 2600);
  expect(tried).toEqual([500, 1000, 2000, 4000, 4000, 3000, 3000, 2500, 2750, 2750]);
  expect([search.served, search.rejected]).toEqual([2500, 2750]);
});

test("the result is within 10 % of any capacity, from any start", () => {
  for (const start of [1, 500, 100_000]) {
    for (const capacity of [0, 1, 2, 9, 499, 500, 501, 77_777]) {
      const { served, rejected } = runSearch(start, 1e6, (nodes) => nodes <= capacity).search;
      expect(served).toBeWithin(capacity / 1.1, capacity + 1);
      expect(rejected).toBeGreaterThan(capacity);
    }
  }
});

test("a single failed run does not change the result", () => {
  for (const stalled of [1, 2, 3]) {
    const { search } = runSearch(500, 1e6, (nodes, run) => nodes <= 2600 && run !== stalled);
    expect(search.served).toBe(2500);
  }
});

test("the search never exceeds its limit", () => {
  expect(runSearch(500, 1200, () => true).tried).toEqual([500, 1000, 1200]);
  expect(runSearch(500, 300, () => true).tried).toEqual([300]);
});

test("a run is served only if writes and events are complete and fast", () => {
  const errors = new ErrorCounts();
  errors.add("etcdserver: request timed out");
  const shortfalls = [
    {},
    { writes: latencies(2) },
    { events: latencies(2) },
    { unsent: 1 },
    { errors },
    { delivery: { lost: 0, undelivered: 1, unexpected: 0 } },
    { delivery: { lost: 1, undelivered: 0, unexpected: 0 } },
  ].map((changes) => findShortfall(runResult(changes)));
  expect(shortfalls).toEqual([
    null,
    "writes were too slow",
    "events were too slow",
    "writes were never sent",
    "requests failed",
    "events were not delivered",
    "events were lost or unexpected",
  ]);
});

test("the report says what limited a search", () => {
  const report = (search: NodeSearch, changes: Partial<RunResult>) => {
    const runs = [runResult({}), runResult({ nodes: 2, writes: latencies(2), ...changes })];
    return kubernetesReportText({ runs, search, isInterrupted: false, errors: [] }, "ascii");
  };
  const { search } = runSearch(1, 10, (nodes) => nodes === 1);
  expect(report(search, {})).toEndWith("It did not serve 2 nodes.\n");
  expect(report(search, { generatorDelayMs: 20 })).toContain("generator was a bottleneck");
  expect(report(search, { generatorCores: 1 })).toContain("generator was a bottleneck");
  expect(report(runSearch(1, 1, () => true).search, {})).toContain("the database quota");
  expect(report(new NodeSearch(1, 10), {})).toContain("The search is incomplete");
});
