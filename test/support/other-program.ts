// Finds and runs the programs of other projects that check our files.

import { WAIT_MS } from "./limits.ts";

/** Returns whether a program is installed. The `node` that `bun run` provides in place of a missing one does not count. */
export function hasProgram(program: string): boolean {
  return Bun.which(program)?.includes("bun-node-") === false;
}

/** What the program says against a file; "" when it accepts it. */
export function complaints(cmd: readonly string[], cwd: string): string {
  const run = Bun.spawnSync({ cmd: [...cmd], cwd, timeout: WAIT_MS });
  const said = `${run.stdout}${run.stderr}`;
  return run.exitCode === 0 ? run.stderr.toString() : `${said}exit status ${run.exitCode}`;
}
