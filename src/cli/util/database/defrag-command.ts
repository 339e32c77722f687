/** `defrag`: rewrites the database of a stopped member, of cairn or etcd, without its free pages. */
import { withoutEndSlash } from "../../../base/directory-path.ts";
import { memberPaths } from "../../../base/member-paths.ts";
import { defragmentDatabase } from "../../../storage/offline/index.ts";
import { type Command, ExitError, stringFlag } from "../../args/index.ts";
import { byteSizeText } from "../../output/index.ts";
import type { UtilityContext } from "../context.ts";
import { withExpectedErrors } from "../expected-errors.ts";
import { toolLog } from "../tool-log.ts";
import { takeDatabase } from "./database-command.ts";

export const defragCommand: Command<UtilityContext> = {
  name: "defrag",
  short: "Defragments the database file of a stopped member",
  flags: [{ ...stringFlag("data-dir", "the stopped member's data directory"), required: true }],
  run: (context, flags) =>
    defragmentFiles(context, flags.text("data-dir"), flags.number("timeout")),
};

export async function defragmentFiles(
  context: UtilityContext,
  dataDirectory: string,
  timeoutMs: number,
): Promise<void> {
  try {
    await withExpectedErrors(() => defragment(context, dataDirectory, timeoutMs));
  } catch (error) {
    if (!(error instanceof ExitError)) throw error;
    const text = `Failed to defragment etcd data[${dataDirectory}] (${error.message})`;
    throw new ExitError(error.code, text);
  }
}

function defragment(context: UtilityContext, dataDirectory: string, timeoutMs: number): void {
  const { clock } = context;
  const log = toolLog(context, "util/defrag");
  const paths = memberPaths(withoutEndSlash(dataDirectory), "");
  const path = paths.databasePath;
  const inUseAdvice = "To defrag a running etcd instance, omit --data-dir.";
  using member = takeDatabase({ ...context, inUseAdvice }, paths, "write", timeoutMs);
  const { disk, database: file } = member;
  const startMs = clock.monotonicMs();
  const before = file.sizeBytes();
  log("defragmenting", [
    ["path", path],
    ["current-db-size-bytes", before],
    ["current-db-size", byteSizeText(before)],
  ]);
  const after = defragmentDatabase(disk, file, path);
  log("finished defragmenting directory", [
    ["path", path],
    ["current-db-size-bytes-diff", after - before],
    ["current-db-size-bytes", after],
    ["current-db-size", byteSizeText(after)],
    ["took", `${Math.round(clock.monotonicMs() - startMs)}ms`],
  ]);
}
