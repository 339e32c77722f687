/** Provides the temporary directory into which `test-restore` and `rollback` restore. */
import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { BunDisk } from "../../io/bun/index.ts";
import { badArguments, ExitCode, ExitError, type FlagSet } from "../args/index.ts";
import { removeUnlessFinished } from "../util/restore/unfinished-output.ts";

/** Creates the directory that --directory names, or a temporary one, and always removes it afterwards. */
export async function withScratchDirectory<Result>(
  disk: BunDisk,
  flags: FlagSet,
  work: (directory: string) => Promise<Result>,
): Promise<Result> {
  const given = flags.text("directory");
  if (given !== "" && disk.exists(given)) badArguments(`${given} already exists`);
  let result: Result | undefined;
  await removeUnlessFinished(disk, async (output) => {
    if (given !== "") output.makeDirectory(given);
    const directory = given === "" ? makeTemporaryDirectory() : given;
    output.addCreated(directory);
    result = await work(directory);
    output.remove();
  });
  return result!;
}

function makeTemporaryDirectory(): string {
  try {
    return mkdtempSync(join(tmpdir(), "cairn-rehearsal-"));
  } catch (error) {
    throw new ExitError(
      ExitCode.error,
      `${(error as Error).message}; use --directory to choose another location`,
    );
  }
}
