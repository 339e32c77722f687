// Runs a range of seeds of the simulation of self-managed clusters:
//   bun test/simulation/managed/main.ts --seed 1 --seeds 10000 [--focus archive] [--keepGoing] [--trace FILE]

import { runSeeds } from "../archive/run-seeds.ts";
import { KINDS, runManagedSeed } from "./run.ts";

await runSeeds(runManagedSeed, KINDS);
