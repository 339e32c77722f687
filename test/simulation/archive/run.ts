/** One run of the archive simulation, which is a function of its seed. */
import { drawAge } from "../members/age.ts";
import { Bucket } from "./bucket.ts";
import { Operator } from "./operator.ts";
import { type Mode, profileOf } from "./profile.ts";
import { runOnStage, type StageRun, type StageRunOptions } from "./stage-run.ts";

export function runArchiveSeed(options: StageRunOptions): StageRun {
  return runOnStage(options, (stage) => {
    const profile = profileOf(stage.world.random("profile"), options.focus as Mode | undefined);
    stage.world.note(`profile ${JSON.stringify(profile)}`);
    // Every write has a key of its own, so no compaction could make room.
    stage.randomize({ hasSmallQuotas: false });
    stage.age = drawAge(stage.world, options.age);
    return new Operator(stage, new Bucket(stage, profile.latencyMs), profile);
  });
}
