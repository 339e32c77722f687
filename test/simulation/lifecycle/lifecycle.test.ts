// A few runs of the combined simulation. For many more: npm run sim:lifecycle -- --seeds 10000

import { expect } from "bun:test";
import { forEachSeed, runs, testSeed } from "../../../src/io/testing/test-seed.ts";
import { long } from "../../support/marks.ts";
import { expectNoViolation } from "../archive/stage-run.ts";
import { runLifecycleSeed } from "./run.ts";

const { test } = long;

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

test("no member needs a repair after restores to a time, to a revision and back", () => {
  const sources = ["time", "undo", "revision"] as const;
  const rounds = sources.map((source) => ({ disturbance: "nothing", hasRestore: true, source }));
  const run = runLifecycleSeed({ seed: testSeed, focus: "archive" }, rounds);
  expectNoViolation(run);
  for (const source of sources) expect(run.counts.get(`restored: ${source}`)).toBe(1);
  expect(run.counts.has("restarted: repair")).toBe(false);
});

test("restores, repairs, sleeps and faults leave every member with an allowed state", () => {
  forEachSeed(runs(8), (seed) => expectNoViolation(runLifecycleSeed({ seed })));
});

test("one request recovers a lost quorum with every archived write", () => {
  forEachSeed(runs(8), (seed) => expectNoViolation(runLifecycleSeed({ seed, focus: "recovery" })));
});
