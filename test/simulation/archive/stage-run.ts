/** Runs an operator on a stage until it is done, or until the first violation. */
import { drainMicrotasks } from "bun:jsc";
import { enableVerify } from "../../../src/base/assert.ts";
import { budget } from "../../../src/base/budget.ts";
import type { Violation } from "../checkers/violations.ts";
import type { AgeBits } from "../members/age.ts";
import { RUN_LIMITS, RunawayRun } from "../world/run-limits.ts";
import { SimWorld } from "../world/sim-world.ts";
import type { Trace } from "../world/trace.ts";
import { withSmallLogs } from "./disks.ts";
import { DAY_MS, Stage } from "./stage.ts";

export interface StageRunOptions {
  readonly seed: number;
  /** Replaces the kind of run that the seed draws. */
  readonly focus?: string;
  /** Replaces the age that the seed draws. */
  readonly age?: AgeBits;
  /** Keeps the real sizes of log segments. */
  readonly hasRealLogs?: boolean;
  readonly traceSink?: (line: string) => void;
}

export interface StageRun {
  readonly violations: readonly Violation[];
  readonly counts: ReadonlyMap<string, number>;
  readonly events: number;
  readonly trace: Trace;
}

const LIMITS = { ...RUN_LIMITS, events: 500_000 };

export function runOnStage(
  { seed, traceSink, hasRealLogs }: StageRunOptions,
  operatorOf: (stage: Stage) => { run(): Promise<void> },
): StageRun {
  enableVerify(true);
  budget.renew();
  const world = new SimWorld(seed, traceSink ?? null, LIMITS);
  world.afterEvent = drainMicrotasks;
  const stage = new Stage(world);
  const operator = operatorOf(stage);
  let isDone = false;
  world.after(0, async () => {
    await operator.run().catch((error: Error) => stage.report("crash", `${error.stack}`));
    isDone = true;
  });
  const violations = stage.violations.list;
  try {
    const run = () => world.runUntil(100 * DAY_MS, () => isDone || violations.length > 0);
    const hasEnded = hasRealLogs ? run() : withSmallLogs(run);
    if (!hasEnded) stage.report("no-progress", "the operator waits forever");
  } catch (error) {
    if (!(error instanceof RunawayRun)) throw error;
    stage.report("runaway", error.message);
  }
  for (const name of stage.age?.crossed() ?? []) stage.count(`crossed: ${name}`);
  return {
    violations,
    counts: stage.counts,
    events: world.eventCount,
    trace: world.trace,
  };
}

export function expectNoViolation({ violations: [violation], trace }: StageRun): void {
  if (violation === undefined) return;
  throw new Error(`${violation.rule}: ${violation.message}\n${trace.last(40).join("\n")}`);
}
