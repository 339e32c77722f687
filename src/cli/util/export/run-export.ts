/**
 * Runs `export`: checks the arguments, locks the files of the stopped member, and writes the
 * directory for etcd.
 */
import { withoutEndSlash } from "../../../base/directory-path.ts";
import { memberPaths } from "../../../base/member-paths.ts";
import { listContents } from "../../../io/index.ts";
import { isEtcdLog } from "../../../migrate/index.ts";
import { exportMember } from "../../../storage/offline/index.ts";
import { badArguments, type FlagSet } from "../../args/index.ts";
import { goQuoteText } from "../../output/index.ts";
import type { UtilityContext } from "../context.ts";
import { fail, withExpectedErrors } from "../expected-errors.ts";
import { rejectIncompleteCopy } from "../interruptions.ts";
import { pathsOf, takeStoppedMember } from "../stopped-member.ts";
import { toolLog } from "../tool-log.ts";

export async function runExport(context: UtilityContext, flags: FlagSet): Promise<void> {
  if (flags.words.length !== 1) badArguments("export requires exactly one argument");
  const { disk, clock } = context;
  const output = withoutEndSlash(flags.words[0]!);
  const source = pathsOf(flags);
  rejectIncompleteCopy(disk, output);
  if (
    disk.exists(output) &&
    !(disk.isDirectory(output) && listContents(disk, output).length === 0)
  ) {
    fail(`${goQuoteText(output)} is not an empty directory`);
  }
  if (!disk.exists(source.databasePath)) {
    fail(`${goQuoteText(source.dataDirectory)} contains no member data`);
  }
  if (!disk.exists(source.walDirectory)) {
    fail(
      `${goQuoteText(source.walDirectory)} does not exist; if the member has --wal-dir, pass it`,
    );
  }
  if (isEtcdLog(disk, source.walDirectory)) {
    fail(`${goQuoteText(source.dataDirectory)} is already an etcd data directory`);
  }
  const log = toolLog(context, "util/export");
  await withExpectedErrors(() => {
    using _member = takeStoppedMember(context, source, "read");
    exportMember({ disk, clock, log, source, target: memberPaths(output, "") });
  });
  if (flags.text("wal-dir") !== "") {
    log("the new directory contains the log, so start etcd without --wal-dir");
  }
}
