/** One run of the archive simulation, which is a function of its seed. */
import { drainMicrotasks } from "bun:jsc";
import { enableVerify } from "../../../src/base/assert.ts";
import { budget } from "../../../src/base/budget.ts";
import type { Violation } from "../checkers/violations.ts";
import { RUN_LIMITS, RunawayRun } from "../run-limits.ts";
import { SimWorld } from "../sim-world.ts";
import type { Trace } from "../trace.ts";
import { Bucket } from "./bucket.ts";
import { withSmallLogs } from "./disks.ts";
import { Operator } from "./operator.ts";
import { type Mode, type Profile, profileOf } from "./profile.ts";
import { DAY_MS, Stage } from "./stage.ts";

export interface ArchiveRunOptions {
  readonly seed: number;
  /** Replaces the mode that the seed draws. */
  readonly focus?: Mode;
  readonly traceSink?: (line: string) => void;
}

export interface ArchiveRun {
  readonly profile: Profile;
  readonly violations: readonly Violation[];
  readonly counts: ReadonlyMap<string, number>;
  readonly events: number;
  readonly trace: Trace;
}

const LIMITS = { ...RUN_LIMITS, events: 500_000 };

export function runArchiveSeed({ seed, focus, traceSink }: ArchiveRunOptions): ArchiveRun {
  enableVerify(true);
  budget.renew();
  const world = new SimWorld(seed, traceSink ?? null, LIMITS);
  world.afterEvent = drainMicrotasks;
  const stage = new Stage(world);
  const profile = profileOf(world.random("profile"), focus);
  world.note(`profile ${JSON.stringify(profile)}`);
  const operator = new Operator(stage, new Bucket(stage, profile.latencyMs), profile);
  let isDone = false;
  world.after(0, async () => {
    await operator.run().catch((error: Error) => stage.report("crash", `${error.stack}`));
    isDone = true;
  });
  const violations = stage.violations.list;
  try {
    const hasEnded = withSmallLogs(() =>
      world.runUntil(100 * DAY_MS, () => isDone || violations.length > 0),
    );
    if (!hasEnded) stage.report("no-progress", "the operator waits forever");
  } catch (error) {
    if (!(error instanceof RunawayRun)) throw error;
    stage.report("runaway", error.message);
  }
  return {
    profile,
    violations,
    counts: stage.counts,
    events: world.eventCount,
    trace: world.trace,
  };
}
