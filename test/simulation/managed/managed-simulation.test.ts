// A few seeds of the simulation of self-managed clusters. For many more: npm run sim:managed -- --seeds 10000

import { expect } from "bun:test";
import { forEachSeed, runs, testSeed } from "../../../src/io/testing/test-seed.ts";
import { long } from "../../support/marks.ts";
import { expectNoViolation } from "../archive/stage-run.ts";
import { runManagedSeed } from "./run.ts";

const { test } = long;

test("a seed of the self-managed simulation gives the same trace every time", () => {
  const [first, second] = [7, 7].map((seed) => runManagedSeed({ seed }).trace);
  expect(first!.lineCount).toBeGreaterThan(100);
  expect(second!.hash()).toBe(first!.hash());
});

test("a self-managed cluster stays one cluster, keeps its writes and reaches its size", () => {
  let checks = 0;
  forEachSeed(runs(16), (seed) => {
    const run = runManagedSeed({ seed });
    expectNoViolation(run);
    checks += run.counts.get("checked: writes") ?? 0;
  });
  expect(checks).toBeGreaterThan(runs(16));
});

test.each([
  ["eviction during a wake", 10],
  ["outage and crash during a wake", 1],
  ["restart during a wake elsewhere", 1],
  ["sleep during a join", 2],
])("a cluster continues by itself and loses no write after this: %s", (action, count) => {
  // The interruption comes too late in some runs, which do not count.
  let interrupted = 0;
  forEachSeed(runs(count) + 20, (seed) => {
    if (interrupted === runs(count)) return;
    const run = runManagedSeed({ seed, focus: "archive" }, action);
    expectNoViolation(run);
    if (run.counts.has("interrupted")) interrupted++;
  });
  expect(interrupted).toBe(runs(count));
});

test.each([
  "return of removed members after a promotion",
  "promotion of the timeline of removed members",
  "recovery from a disk that is behind the archive",
])("the archive keeps outdated disks from continuing the cluster: %s", (action) => {
  forEachSeed(runs(2), (seed) => {
    expectNoViolation(runManagedSeed({ seed, focus: "archive" }, action));
  });
});

test.each([
  ["recovery on two members at once", 4],
  ["recovery while another member restarts for its own", 1],
])("at most one member recovers the quorum: %s", (action, count) => {
  forEachSeed(runs(count), (seed) => {
    expectNoViolation(runManagedSeed({ seed, focus: "archive" }, action));
  });
});

test.each([
  "founding and replacement with slow connections",
  "replacement beside a member that ignores surveys",
])("a member waits for slow peers only while it needs their responses: %s", (action) => {
  expectNoViolation(runManagedSeed({ seed: testSeed, focus: "volumes" }, action));
});

test("a learner that still knows a former leader does not prevent a recovery", () => {
  expectNoViolation(
    runManagedSeed({ seed: testSeed, focus: "volumes" }, "recovery beside a learner"),
  );
});

test.each([
  ["application from a replaced process", "volumes"],
  ["second founding during a partition", "volumes"],
  ["archive outage during a sleep", "archive"],
])("a cluster keeps its members and its writes: %s", (action, focus) => {
  expectNoViolation(runManagedSeed({ seed: testSeed, focus }, action));
});

test("a sole voter that stops during a membership change records its clean stop", () => {
  expectNoViolation(runManagedSeed({ seed: 192 }));
});
