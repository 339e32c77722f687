// Tries a store in a bucket with every combination of the values below. It needs root, for control groups.
//   bun test/soak/bucket-memory/main.ts [--seed 1] [--limits 128,192,256] [--shares 0,0.5,1] [--runtimes bun,node]
//     [--histories fill,overwrite,queue] [--sizes 0.5,1] [--releases .,BUILT_CHECKOUT] [--restarts 1] [--task JSON]
// A history is written under the limit. A size is written without one, by each release. `drawTask` defines the fractions.
import { rmSync } from "node:fs";
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { buildIfOutdated } from "../../support/cairn-command.ts";
import { createProject } from "../../support/user-project.ts";
import { drawTask, HISTORIES, runTrial } from "./trial.ts";

const { values } = parseArgs({
  options: {
    seed: { type: "string", default: "1" },
    limits: { type: "string", default: "128,192,256" },
    shares: { type: "string", default: "0,0.5,1" },
    runtimes: { type: "string", default: "bun,node" },
    histories: { type: "string", default: HISTORIES.join() },
    sizes: { type: "string", default: "0.5,1" },
    releases: { type: "string", default: "." },
    restarts: { type: "string", default: "1" },
    task: { type: "string", default: "{}" },
  },
});
const listOf = (name) => values[name].split(",").filter(Boolean);

buildIfOutdated();
const project = await createProject();
const fillers = new Map();
for (const release of listOf("releases")) {
  const support = await import(resolve(release, "test/support/user-project.ts"));
  fillers.set(release, await support.createProject());
}
const stores = [
  ...listOf("histories").map((history) => ({ history })),
  ...listOf("sizes").flatMap((size) =>
    listOf("releases").map((release) => ({ history: "fill", size: Number(size), release })),
  ),
];
for (const limitMib of listOf("limits").map(Number)) {
  for (const share of listOf("shares").map(Number)) {
    for (const runtime of listOf("runtimes")) {
      for (const store of stores) await runCell({ ...store, limitMib, share, runtime });
    }
  }
}
for (const each of [project, ...fillers.values()]) rmSync(each, { recursive: true });

async function runCell(cell) {
  const task = Object.assign(drawTask(values.seed, cell), JSON.parse(values.task));
  const trial = runTrial(project, task, Number(values.restarts), fillers.get(cell.release));
  const outcome = await trial.then(JSON.stringify, (error) => {
    process.exitCode = 1;
    return `FAILED: ${error.message}`;
  });
  console.log(`${JSON.stringify(task)}\n  ${outcome}`);
}
