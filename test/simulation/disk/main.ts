// Runs a range of seeds of the disk simulation:
//   bun test/simulation/disk/main.ts --seed 1 --seeds 10000 [--focus lost-write] [--keepGoing] [--trace FILE]

import { runSeeds } from "../archive/run-seeds.ts";
import { FAULT_KINDS } from "./bad-disk.ts";
import { missingCounts, runDiskSeed } from "./run.ts";

/** Shorter series may lack a kind of fault by chance. */
const SEEDS_MIN = 200;

const counted = new Set<string>();
let seeds = 0;
let focus: string | undefined;

await runSeeds((options) => {
  const run = runDiskSeed(options);
  for (const name of run.counts.keys()) counted.add(name);
  seeds++;
  focus = options.focus;
  return run;
}, FAULT_KINDS);

const missing = seeds < SEEDS_MIN ? [] : missingCounts(counted, focus);
if (missing.length > 0) {
  console.log(`no run has counted: ${missing.join(", ")}`);
  process.exitCode = 1;
}
