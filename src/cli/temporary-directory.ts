/** Creates the directories in which commands keep temporary files. */
import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ExitCode, ExitError } from "./args/index.ts";

export function makeTemporaryDirectory(
  prefix: string,
  advice: string = "set TMPDIR to a writable directory, or in a container, mount a volume at /tmp",
): string {
  try {
    return mkdtempSync(join(tmpdir(), prefix));
  } catch (error) {
    throw new ExitError(ExitCode.error, `${(error as Error).message}; ${advice}`);
  }
}
