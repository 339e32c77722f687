/** Provides the temporary directory into which `test-restore` and `rollback` restore. */
import type { BunDisk } from "../../io/bun/index.ts";
import { badArguments, type FlagSet } from "../args/index.ts";
import { makeTemporaryDirectory } from "../temporary-directory.ts";
import { removeUnlessFinished } from "../util/interruptions.ts";

const ADVICE = "use --directory to choose another location";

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
    const directory = given === "" ? makeTemporaryDirectory("cairn-rehearsal-", ADVICE) : given;
    output.addCreated(directory);
    result = await work(directory);
    output.remove();
  });
  return result!;
}
