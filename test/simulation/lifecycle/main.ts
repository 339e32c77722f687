// Runs a range of seeds of the combined simulation:
//   bun test/simulation/lifecycle/main.ts --seed 1 --seeds 10000 [--focus archive] [--keepGoing] [--trace FILE]

import { runSeeds } from "../archive/run-seeds.ts";
import { KINDS, runLifecycleSeed } from "./run.ts";

await runSeeds(runLifecycleSeed, KINDS);
