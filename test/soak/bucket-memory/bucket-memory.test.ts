// Two cells of the table that `main.ts` runs. A trial throws if a use fails, or if the kernel kills a process.
import { expect } from "bun:test";
import { rmSync } from "node:fs";
import { hasControlGroups } from "../../support/control-group.ts";
import { long } from "../../support/marks.ts";
import { createProject } from "../../support/user-project.ts";
import { drawTask, runTrial } from "./trial.ts";

const { test } = long.needs("node", { "control groups": hasControlGroups() });

test.each([
  ["of 50 MB beside a program on Bun", { runtime: "bun", share: 0.3, size: 0.6 }],
  [
    "that is too large to grow beside a program on Node",
    { runtime: "node", share: 0.4, size: 0.8 },
  ],
])("a store %s stays usable in 256 MiB", async (_name, cell) => {
  const project = await createProject();
  try {
    const task = drawTask(1, { ...cell, limitMib: 256, history: "fill", values: [200_000, 1] });
    expect((await runTrial(project, task, 0)).writtenMb[0]).toBeGreaterThan(10);
  } finally {
    rmSync(project, { recursive: true });
  }
});
