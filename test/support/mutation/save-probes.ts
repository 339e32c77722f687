// Preloaded into a test file that runs with probes. Saves the numbers of the probes that it has reached.

import { afterAll } from "bun:test";
import { writeFileSync } from "node:fs";

afterAll(() => {
  const reached = Object.entries(globalThis.mutationProbes ?? {}).map(([hash, probes]) => [
    hash,
    [...probes.keys()].filter((probe) => probes[probe] === 1),
  ]);
  writeFileSync("probes.json", JSON.stringify(Object.fromEntries(reached)));
});
