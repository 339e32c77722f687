/** One run of the simulation of self-managed clusters, which is a function of its seed. */

import { runOnStage, type StageRun, type StageRunOptions } from "../archive/stage-run.ts";
import { drawAge } from "../members/age.ts";
import { Operator } from "./operator.ts";
import type { Profile } from "./site.ts";

export const KINDS = ["volumes", "archive"];

/** `action` names the only action of the operator, who then founds a cluster of three without faults. */
export function runManagedSeed(options: StageRunOptions, action?: string): StageRun {
  return runOnStage(options, (stage) => {
    const random = stage.world.random("profile");
    const kind = random.pick(KINDS);
    const profile: Profile = {
      founderCount: action === undefined ? random.pick([1, 3, 3, 3, 3, 5]) : 3,
      dns: random.pick(["none", "exact", "unreliable"] as const),
      hasArchive: (options.focus ?? kind) === "archive",
    };
    stage.world.note(`profile ${JSON.stringify(profile)}`);
    if (action === undefined) {
      stage.randomize();
      stage.age = drawAge(stage.world, options.age);
    }
    return new Operator(stage, profile, action);
  });
}
