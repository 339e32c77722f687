/** One run of two voters with a witness, which is a function of its seed. */

import { runOnStage, type StageRun, type StageRunOptions } from "../archive/stage-run.ts";
import { drawAge } from "../members/age.ts";
import { runRounds } from "./operator.ts";
import { Pair } from "./pair.ts";

export const KINDS = ["volumes", "archive"];

/** A `script` replaces the random rounds, and its members have fixed flags. */
export function runWitnessSeed(options: StageRunOptions, script?): StageRun {
  return runOnStage(options, (stage) => {
    const kind = options.focus ?? stage.world.random("profile").pick(KINDS);
    if (script === undefined) {
      stage.randomize();
      stage.age = drawAge(stage.world, options.age);
    }
    const pair = new Pair(stage, kind === "archive");
    return { run: () => (script ?? runRounds)(pair) };
  });
}
