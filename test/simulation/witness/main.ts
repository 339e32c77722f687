// Runs a range of seeds of the simulation of two voters with a witness:
//   bun test/simulation/witness/main.ts --seed 1 --seeds 2000 [--focus archive] [--keepGoing] [--trace FILE]

import { runSeeds } from "../archive/run-seeds.ts";
import { KINDS, runWitnessSeed } from "./run.ts";

await runSeeds(runWitnessSeed, KINDS);
