/** One run of the disk simulation, which is a function of its seed. */

import { runOnStage, type StageRun, type StageRunOptions } from "../archive/stage-run.ts";
import { drawAge } from "../members/age.ts";
import { FAULT_KINDS } from "./bad-disk.ts";
import { type DiskProfile, Operator, type Script } from "./operator.ts";

export interface Scenario extends Pick<DiskProfile, "founderCount" | "hasArchive"> {
  readonly script: Script;
}

/** The focus is one kind of fault. Without it, the seed draws one of them, or all at once. */
export function runDiskSeed(options: StageRunOptions, scenario?: Scenario): StageRun {
  return runOnStage(options, (stage) => {
    const random = stage.world.random("profile");
    const drawn = random.pick([...FAULT_KINDS, null]);
    const founderCount = scenario?.founderCount ?? random.pick([1, 3, 3]);
    const profile: DiskProfile = {
      kinds: FAULT_KINDS.filter((kind) => kind === (options.focus ?? drawn ?? kind)),
      founderCount,
      badDiskCount: Math.min(founderCount, random.pick([1, 3, 3])),
      hasArchive: scenario?.hasArchive ?? random.chance(0.5),
      archiveIntervalMs: 200,
      dns: "exact",
      scrubIntervalMs: random.pick([300, 2000]),
      flags: { "self-managed": !random.chance(0.8) },
      overrides: {
        batchIntervalMs: random.pick([20, 100, 300]),
        pageCacheBytes: random.pick([16 << 10, 1 << 20]),
        entriesPerSnapshot: 8,
        catchupEntries: 2,
        isCatchupAutomatic: false,
      },
    };
    stage.world.note(`profile ${JSON.stringify(profile)}`);
    if (scenario === undefined) {
      stage.randomize();
      stage.age = drawAge(stage.world, options.age);
    }
    return new Operator(stage, profile, scenario?.script);
  });
}

/** Returns what a series of runs must have counted but has not, because its faults then prove nothing. */
export function missingCounts(counted: ReadonlySet<string>, focus?: string): string[] {
  return FAULT_KINDS.filter((kind) => kind === (focus ?? kind))
    .flatMap((kind) => [`hit a live page: ${kind}`, `detected: ${kind}`])
    .filter((name) => !counted.has(name));
}
