// Tries every history of a store in a bucket under every memory limit. It needs root, for control groups.
//   bun test/soak/bucket-memory/main.ts [--seed 1] [--limits 128,192,256] [--histories fill] [--task JSON]
import { rmSync } from "node:fs";
import { parseArgs } from "node:util";
import { buildIfOutdated } from "../../support/cairn-command.ts";
import { createProject } from "../../support/user-project.ts";
import { drawTask, HISTORIES, runTrial } from "./trial.ts";

const { values } = parseArgs({
  options: {
    seed: { type: "string", default: "1" },
    limits: { type: "string", default: "128,192,256" },
    histories: { type: "string", default: HISTORIES.join() },
    task: { type: "string", default: "{}" },
  },
});

buildIfOutdated();
const project = await createProject();
for (const limitMib of values.limits.split(",").map(Number)) {
  for (const history of values.histories.split(",")) {
    const task = Object.assign(drawTask(values.seed, limitMib, history), JSON.parse(values.task));
    const outcome = await runTrial(project, limitMib, task).then(JSON.stringify, (error) => {
      process.exitCode = 1;
      return `FAILED: ${error.message}`;
    });
    console.log(`${limitMib} MiB ${JSON.stringify(task)}\n  ${outcome}`);
  }
}
rmSync(project, { recursive: true });
