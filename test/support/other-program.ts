// Tests that ask a program of others about our files. Where it is not installed they are skipped, and say how to get it.

import { describe, test } from "bun:test";
import { WAIT_MS } from "./limits.ts";

/** Returns whether a program is installed. The `node` that `bun run` provides in place of a missing one does not count. */
export function hasProgram(program: string): boolean {
  return Bun.which(program)?.includes("bun-node-") === false;
}

/** `from` is the package of Debian that has the program. */
export function testWithProgram(program: string, from: string, name: string, body: () => void) {
  if (hasProgram(program)) test(name, body);
  else test.skip(`${name} (skipped: ${program} is not here; apt-get install ${from})`, () => {});
}

/** For several tests of one program; `from` is who has it. */
export function describeWithProgram(program: string, from: string, name: string, body: () => void) {
  if (hasProgram(program)) describe(name, body);
  else test.skip(`${name} (skipped: ${program} is not here; it is in ${from})`, () => {});
}

/** What the program says against a file; "" when it accepts it. */
export function complaints(cmd: readonly string[], cwd: string): string {
  const run = Bun.spawnSync({ cmd: [...cmd], cwd, timeout: WAIT_MS });
  const said = `${run.stdout}${run.stderr}`;
  return run.exitCode === 0 ? run.stderr.toString() : `${said}exit status ${run.exitCode}`;
}
