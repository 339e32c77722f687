// Whole clusters on a fixed set of seeds, and the simulator itself: the same seed is the same run, to the byte.
// Many more seeds: npm run sim -- --seeds 10000

import { expect, test } from "bun:test";
import { forEachSeed, runs } from "../../../src/io/testing/test-seed.ts";
import { hasLongTests, long } from "../../support/marks.ts";
import { SLOW_FOCUSES } from "../slow/slowness.ts";
import { RUN_LIMITS } from "../world/run-limits.ts";
import { SimWorld } from "../world/sim-world.ts";
import { runSeed } from "./sim-run.ts";

const COUNT = Number(process.env.CAIRN_SIM_SEEDS ?? (hasLongTests ? runs(20) : 1));
const FOCUSED_RUNS = 10;
const USER_RUNS = 12;
const JUDGED_KEYS_MIN = 100;
/** Without the long tests, the faults of a run end early. */
const durationMs = hasLongTests || process.env.CAIRN_SIM_SEEDS ? undefined : 5000;

long.test("a seed is one run: twice the same trace, line by line", () => {
  const both = [1, 2].map(() => {
    const lines: string[] = [];
    const result = runSeed({
      seed: 4711,
      focus: "swarm",
      durationMs,
      traceSink: (line) => lines.push(line),
    });
    return { lines, hash: result.traceHash, requests: result.requests, events: result.events };
  });
  expect(both[0]!.lines.length).toBeGreaterThan(500);
  expect(both[1]!.hash).toBe(both[0]!.hash);
  expect(both[1]!.lines).toEqual(both[0]!.lines);
  expect(both[1]!.events).toBe(both[0]!.events);
  expect(both[1]!.requests).toEqual(both[0]!.requests);
});

test("a run ends whose time stands still, and one whose events make ever more events", () => {
  const standing = new SimWorld(1);
  const again = (): void => {
    standing.after(0, again);
  };
  again();
  expect(() => standing.runUntil(10)).toThrow("within a millisecond at 0 ms");
  const growing = new SimWorld(1);
  const double = (): void => {
    for (let i = 0; i < 2; i++) growing.after(1000, double);
  };
  double();
  expect(() => growing.runUntil(1e9)).toThrow("within a millisecond");
  const endless = new SimWorld(1, null, { ...RUN_LIMITS, events: 1000 });
  const slowly = (): void => {
    endless.after(5, slowly);
  };
  slowly();
  expect(() => endless.runUntil(1e9)).toThrow("more than 1000 events");
});

long.test("what a run takes beyond its limits is a violation", () => {
  for (const limits of [{ events: 1000 }, { eventsPerMs: 3 }, { memoryBytes: 1 }]) {
    const { violations, events } = runSeed({ seed: 1, limits });
    expect(violations.map(({ rule }) => rule)).toEqual(["runaway"]);
    expect(events).toBeLessThanOrEqual(1001);
  }
});

test("clusters keep their promises", () => {
  let answered = 0;
  forEachSeed(COUNT, (seed) => {
    const { violations, requests, lastLines } = runSeed({ seed, durationMs });
    answered += requests.ok;
    if (violations.length === 0) return;
    const [{ rule, message }] = violations as [{ rule: string; message: string }];
    throw new Error(`${rule}: ${message}\n${lastLines.slice(-40).join("\n")}`);
  });
  // The runs did something.
  expect(answered).toBeGreaterThan(COUNT * 30);
});

for (const focus of ["deadlines", "full"]) {
  long.test(`clusters keep their promises in runs with the focus ${focus}`, async () => {
    let count = 0;
    forEachSeed(FOCUSED_RUNS, (seed) => {
      const { violations, compactions, checkedDeadlines } = runSeed({ seed, focus });
      expect(violations).toEqual([]);
      count += focus === "full" ? compactions : checkedDeadlines;
    });
    expect(count).toBeGreaterThan(0);
  });
}

for (const focus of SLOW_FOCUSES) {
  long.test(`clusters make progress in runs with the focus ${focus}`, async () => {
    forEachSeed(4, (seed) => expect(runSeed({ seed, focus }).violations).toEqual([]));
  });
}

long.test("a machine that is replaced after the faults does not crash in the final checks", () => {
  expect(runSeed({ seed: 315, focus: "lagging" }).violations).toEqual([]);
});

test("an archive restores every state of its cluster, and replaced members acknowledge nothing", () => {
  let answered = 0;
  forEachSeed(runs(7), (seed) => {
    const { violations, requests } = runSeed({ seed, focus: "archive", durationMs });
    expect(violations).toEqual([]);
    answered += requests.ok;
  });
  expect(answered).toBeGreaterThan(0);
});

long.test(
  "users see and write only what they may, while their permissions and passwords change",
  () => {
    const judged = { read: 0, write: 0, accepted: 0, refused: 0 };
    // Many runs check few requests, so further seeds are tried until enough have been checked.
    let runCount = 0;
    forEachSeed(USER_RUNS + 20, (seed) => {
      const hasKeys = Math.min(judged.read, judged.write) > JUDGED_KEYS_MIN;
      if (runCount++ >= USER_RUNS && hasKeys && judged.refused > 0) return;
      const { violations, judgedKeys, judgedLogins } = runSeed({ seed, focus: "users" });
      expect(violations).toEqual([]);
      judged.read += judgedKeys.read;
      judged.write += judgedKeys.write;
      judged.accepted += judgedLogins.accepted;
      judged.refused += judgedLogins.refused;
    });
    expect(Math.min(judged.read, judged.write)).toBeGreaterThan(JUDGED_KEYS_MIN);
    expect(Math.min(judged.accepted, judged.refused)).toBeGreaterThan(0);
  },
);
