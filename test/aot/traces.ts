// Prints a line with the hash of the simulator's trace for each seed up to the argument.
import { createHash } from "node:crypto";
import { PowerCut } from "../../src/io/testing/fault-disk.ts";
import { runSeed } from "../simulation/cluster/sim-run.ts";

/** The stack of a logged error has other paths and columns in an executable. */
const STACK_FRAME = /(\n|\\n) +at [^\n\\"]*/g;

// The disk has already ended the simulated process.
process.on("unhandledRejection", (error) => {
  if (!(error instanceof PowerCut)) throw error;
});

for (let seed = 1; seed <= Number(process.argv[2]); seed++) {
  const hash = createHash("sha256");
  const traceSink = (line) => void hash.update(`${line.replace(STACK_FRAME, "")}\n`);
  const { events, violations } = runSeed({ seed, traceSink });
  console.log(
    `seed ${seed}: ${events} events, ${violations.length} violations, ${hash.digest("hex")}`,
  );
  if (violations.length > 0) process.exitCode = 1;
  // Pending promises keep the members of a finished run in memory.
  await Bun.sleep(0);
}
