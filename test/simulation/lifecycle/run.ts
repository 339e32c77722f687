/** One run of the combined simulation, which is a function of its seed. */

import { runOnStage, type StageRun, type StageRunOptions } from "../archive/stage-run.ts";
import { drawAge } from "../members/age.ts";
import { Operator, type Round } from "./operator.ts";

/** Runs with the focus "volumes" or "archive" never lose their quorum. Without a focus, the seed draws one. */
export const KINDS = ["volumes", "archive", "recovery", "volumes-recovery"];

/** With a `script`, the cluster has three members and goes through exactly those rounds. */
export function runLifecycleSeed(options: StageRunOptions, script?: readonly Round[]): StageRun {
  return runOnStage(options, (stage) => {
    const random = stage.world.random("profile");
    const kinds = random.chance(0.8) ? ["archive", "recovery"] : ["volumes", "volumes-recovery"];
    const kind = options.focus ?? kinds[Number(random.chance(0.7))]!;
    const profile = {
      founderCount: script === undefined ? random.pick([1, 3, 3, 3, 3, 3]) : 3,
      dns: random.pick(["none", "exact", "unreliable"] as const),
      hasArchive: !kind.startsWith("volumes"),
      mayLoseQuorum: kind.endsWith("recovery"),
      scrubIntervalMs: 5000,
      // The other kinds of embedded members have no peers, so the simulation of the archive draws them.
      embedding: script === undefined && random.chance(0.2) ? "started" : undefined,
    };
    stage.world.note(`profile ${JSON.stringify(profile)}`);
    if (script === undefined) {
      stage.randomize();
      stage.age = drawAge(stage.world, options.age);
    }
    return new Operator(stage, profile, script);
  });
}
