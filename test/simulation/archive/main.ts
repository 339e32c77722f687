// Runs a range of seeds of the archive simulation:
//   bun test/simulation/archive/main.ts --seed 1 --seeds 10000 [--focus synced] [--keepGoing] [--trace FILE]
// Prints each violation with the end of its trace, and exits with status 1 if there was one.

import { MODES } from "./profile.ts";
import { runArchiveSeed } from "./run.ts";
import { runSeeds } from "./run-seeds.ts";

await runSeeds(runArchiveSeed, MODES);
