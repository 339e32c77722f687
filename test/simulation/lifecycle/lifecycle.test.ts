// A few runs of the combined simulation. For many more: npm run sim:lifecycle -- --seeds 10000

import { expect, test } from "bun:test";
import { forEachSeed, runs, testSeed } from "../../../src/io/testing/test-seed.ts";
import { expectNoViolation } from "../archive/stage-run.ts";
import { runLifecycleSeed } from "./run.ts";

test("a restored state survives a repair and a sleep", () => {
  const run = runLifecycleSeed({ seed: testSeed, focus: "archive" }, [
    { disturbance: "nothing", hasRestore: true },
    { disturbance: "corruption" },
    { disturbance: "sleep" },
  ]);
  expectNoViolation(run);
  expect(run.counts.get("restore: restored state, restored expected")).toBe(1);
  expect(run.counts.get("checked: archive")).toBe(1);
});

test("restores, repairs, sleeps and faults leave every member with an allowed state", () => {
  forEachSeed(runs(8), (seed) => expectNoViolation(runLifecycleSeed({ seed })));
});

test("one request recovers a lost quorum with every archived write", () => {
  forEachSeed(runs(8), (seed) => expectNoViolation(runLifecycleSeed({ seed, focus: "recovery" })));
});
