// A few seeds of the archive simulation. For many more: bun test/simulation/archive/main.ts --seeds 10000

import { expect, test } from "bun:test";
import { forEachSeed, runs } from "../../../src/io/testing/test-seed.ts";
import { runArchiveSeed } from "./run.ts";
import { expectNoViolation } from "./stage-run.ts";

test("a seed of the archive simulation gives the same trace every time", () => {
  const [first, , second] = [7, 8, 7].map((seed) => runArchiveSeed({ seed }).trace);
  expect(first!.lineCount).toBeGreaterThan(100);
  expect(second!.hash()).toBe(first!.hash());
});

test("the archive keeps its guarantees under faults", () => {
  let restores = 0;
  forEachSeed(runs(32), (seed) => {
    const run = runArchiveSeed({ seed });
    expectNoViolation(run);
    restores += run.counts.get("checked: restore by time") ?? 0;
  });
  expect(restores).toBeGreaterThan(runs(32));
});

// A change of the simulation gives these seeds other runs. `mutants.ts --archive` finds new ones.
test.each([
  ["a cloned disk whose log has diverged is restored", 4, "synced"],
  ["a timeline that began under a slow clock does not answer for earlier times", 5, "cluster"],
  ["a stop notices an archive that was emptied during an upload", 2338, "backup"],
  ["wrong clocks around an idle stop do not expire a lease", 1708, undefined],
  ["a cluster replaces a current timeline of which only the name is left", 2630, undefined],
  ["no base is dated by a clock that has just gone back", 612, undefined],
  ["a clock that was ahead is not trusted because the next one is behind", 5926, undefined],
  ["a lease that expires during an idle stop does not keep the others alive", 6200, undefined],
  ["a synced member starts although an emptied archive lacks applied entries", 8434, undefined],
  ["a takeover under a slow clock does not date the writes before it", 8519, undefined],
  ["a clock that jumps ahead does not date synced writes into the past", 8699, undefined],
  ["a part that arrives after its timeline was removed is pruned, too", 1326, undefined],
  ["a timeline that began under a fast clock does not vouch for later clocks", 3660, undefined],
  ["a merged object that another leader has replaced is not reported as corrupt", 3629, undefined],
] as const)("%s", (_, seed, focus) => expectNoViolation(runArchiveSeed({ seed, focus })));
