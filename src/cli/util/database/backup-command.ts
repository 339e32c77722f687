/**
 * `backup`: copies the directory of a stopped member, including its log. `--force-new-cluster`
 * starts a cluster of one from the copy. For a running member, a snapshot is the better backup.
 */
import { withoutEndSlash } from "../../../base/directory-path.ts";
import { type MemberPaths, memberPaths } from "../../../base/member-paths.ts";
import { type Disk, listContents } from "../../../io/index.ts";
import { isEtcdLog } from "../../../migrate/index.ts";
import { discardLostCommitOfCopy } from "../../../storage/index.ts";
import {
  copyBytes,
  databaseProblem,
  inspect,
  loggerOf,
  type UnfinishedOutput,
  writeMemberCopy,
} from "../../../storage/offline/index.ts";
import {
  badArguments,
  boolFlag,
  type Command,
  ExitCode,
  ExitError,
  type FlagSet,
  stringFlag,
} from "../../args/index.ts";
import { goQuoteText } from "../../output/index.ts";
import type { UtilityContext } from "../context.ts";
import { rejectIncompleteCopy } from "../interruptions.ts";
import { takeDatabase, withExpectedErrors } from "./database-command.ts";
import { toolLog } from "./tool-log.ts";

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
  const { disk } = context;
  const path = (name: string): string => withoutEndSlash(flags.text(name));
  const source = memberPaths(path("data-dir"), path("wal-dir"));
  const target = memberPaths(path("backup-dir"), path("backup-wal-dir"));
  const pairs = directoryPairs(source, target);
  rejectIncompleteCopy(disk, target.dataDirectory);
  for (const [, to] of pairs) refuseFull(disk, to);
  using _member = takeDatabase(context, source, "read", flags.number("timeout"));
  writeMemberCopy(disk, target.dataDirectory, (output) => {
    for (const [from, to] of pairs) copyDirectory(context, output, from, to);
    disk.syncDirectory(target.memberDirectory);
    const logger = loggerOf(toolLog(context, "util/backup"));
    discardLostCommitOfCopy({ disk, logger }, target.databasePath, target.walDirectory);
    const problem = startProblem(disk, target);
    if (problem !== null) {
      throw new ExitError(ExitCode.error, `no member could start from the copy: ${problem}`);
    }
  });
}

/** Checks the copy instead of the source, which also covers errors in copying it. */
function startProblem(disk: Disk, copy: MemberPaths): string | null {
  if (isEtcdLog(disk, copy.walDirectory)) return databaseProblem(disk, copy.databasePath);
  const { damaged, reason, recoversAtStart } = inspect(disk, copy);
  return damaged === "nothing" || recoversAtStart ? null : reason;
}

function directoryPairs(source: MemberPaths, target: MemberPaths): [string, string][] {
  return [
    [source.snapshotDirectory, target.snapshotDirectory],
    [source.walDirectory, target.walDirectory],
  ];
}

function refuseFull(disk: Disk, directory: string): void {
  const names = listContents(disk, directory);
  if (names.length === 0) return;
  const found = names.map(goQuoteText).join(" ");
  const text = `expected ${goQuoteText(directory)} to be empty, got [${found}]`;
  throw new ExitError(ExitCode.error, text);
}

function copyDirectory(
  context: UtilityContext,
  output: UnfinishedOutput,
  from: string,
  to: string,
): void {
  const { disk, clock } = context;
  const log = toolLog(context, "util/backup");
  output.makeDirectory(to);
  for (const name of listContents(disk, from)) {
    if (disk.isDirectory(`${from}/${name}`)) continue;
    const source = disk.open(`${from}/${name}`, { readOnly: true });
    const target = output.createFile(`${to}/${name}`);
    try {
      const sizeBytes = source.sizeBytes();
      copyBytes({ clock, log, from: source, to: target, sizeBytes, onChunk: () => {} });
      target.syncNow();
    } finally {
      source.close();
      target.close();
    }
  }
  disk.syncDirectory(to);
}
