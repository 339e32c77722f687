/**
 * `backup`: copies the directory of a stopped member, including its log. `--force-new-cluster`
 * starts a cluster of one from the copy. For a running member, a snapshot is the better backup.
 */
import { listContents } from "../../../io/index.ts";
import { backUpMember } from "../../../storage/offline/index.ts";
import {
  badArguments,
  boolFlag,
  type Command,
  type FlagSet,
  stringFlag,
} from "../../args/index.ts";
import { goQuoteText } from "../../output/index.ts";
import type { UtilityContext } from "../context.ts";
import { fail, withExpectedErrors } from "../expected-errors.ts";
import { rejectIncompleteCopy } from "../interruptions.ts";
import { pathsOf } from "../stopped-member.ts";
import { toolLog } from "../tool-log.ts";
import { takeDatabase } from "./database-command.ts";

export const backupCommand: Command<UtilityContext> = {
  name: "backup",
  short: "Copies the data directory of a stopped member",
  long: `Copies the data directory of a stopped member. To use the copy, start a single-member cluster from it
with --force-new-cluster. To back up a running member, use \`etcdctl snapshot save\`.`,
  flags: [
    { ...stringFlag("data-dir", "the stopped member's data directory"), required: true },
    stringFlag("wal-dir", "the member's --wal-dir, if it has one"),
    { ...stringFlag("backup-dir", "data directory of the copy"), required: true },
    stringFlag(
      "backup-wal-dir",
      "write-ahead log directory of the copy (default: inside --backup-dir)",
    ),
    boolFlag("with-v3", "copy the v3 data; required, because there is no v2 data to copy", true),
  ],
  run: (context, flags) => withExpectedErrors(() => backUp(context, flags)),
};

function backUp(context: UtilityContext, flags: FlagSet): void {
  if (!flags.flag("with-v3")) badArguments("--with-v3=false would leave nothing to copy");
  const { disk, clock } = context;
  const source = pathsOf(flags);
  const target = pathsOf(flags, "backup-dir", "backup-wal-dir");
  rejectIncompleteCopy(disk, target.dataDirectory);
  for (const directory of [target.snapshotDirectory, target.walDirectory]) {
    const found = listContents(disk, directory).map(goQuoteText).join(" ");
    if (found !== "") fail(`expected ${goQuoteText(directory)} to be empty, got [${found}]`);
  }
  using _member = takeDatabase(context, source, "read", flags.number("timeout"));
  backUpMember({ disk, clock, log: toolLog(context, "util/backup"), source, target });
}
