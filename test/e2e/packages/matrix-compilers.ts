/** Rows of the matrix that compile a program with the oldest versions of Bun that the manual names. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { run } from "./commands.ts";
import { createProject, type Rows, SUCCESS } from "./matrix-project.ts";

export function compilers(work: string, packed: () => string[]): Rows {
  function outputWith(version: string, ...args: string[]): string {
    const project = createProject(work);
    const bun = `@oven/bun-${process.platform}-${process.arch.replace("arm64", "aarch64")}`;
    run(project, [
      "npm",
      "install",
      "--ignore-scripts",
      "--no-audit",
      ...packed(),
      `${bun}@${version}`,
    ]);
    run(project, [
      join(project, "node_modules", bun, "bin/bun"),
      "build",
      "--compile",
      "compiled.mjs",
    ]);
    return run(project, [join(project, "compiled"), ...args]);
  }

  return {
    "compiled by Bun 1.3.14": () =>
      assert.match(outputWith("1.3.14"), new RegExp(`^${SUCCESS}\n.*Bun 1.4.0 or later\n$`)),
    "compiled by Bun 1.4.0": () => assert.equal(outputWith("1.4.0", "http"), `${SUCCESS}\n`),
  };
}
