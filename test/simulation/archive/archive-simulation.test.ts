// A few seeds of the archive simulation. For many more: bun test/simulation/archive/main.ts --seeds 10000

import { expect } from "bun:test";
import { forEachSeed } from "../../../src/io/testing/test-seed.ts";
import { long } from "../../support/marks.ts";
import { runArchiveSeed } from "./run.ts";
import { expectNoViolation } from "./stage-run.ts";

const { test } = long;

const RUNS = 32;

test("a seed of the archive simulation gives the same trace every time", () => {
  const [first, , second] = [7, 8, 7].map((seed) => runArchiveSeed({ seed }).trace);
  expect(first!.lineCount).toBeGreaterThan(100);
  expect(second!.hash()).toBe(first!.hash());
});

test("the archive keeps its guarantees under faults", () => {
  const restored = { newest: 0, time: 0 };
  forEachSeed(RUNS, (seed) => {
    const run = runArchiveSeed({ seed });
    expectNoViolation(run);
    restored.newest += run.counts.get("restored: newest") ?? 0;
    restored.time += run.counts.get("restored: time") ?? 0;
  });
  // These restores named no timeline, and were not rejected.
  expect(Math.min(restored.newest, restored.time)).toBeGreaterThan(RUNS);
});
