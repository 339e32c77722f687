/**
 * Runs `export`: checks the arguments, locks the files of the stopped member, and writes the
 * directory for etcd.
 */
import { withoutEndSlash } from "../../../base/directory-path.ts";
import { memberPaths } from "../../../base/member-paths.ts";
import { NewerFormat } from "../../../base/newer-format.ts";
import { TreeDamage } from "../../../bbolt/index.ts";
import { DiskError, listContents } from "../../../io/index.ts";
import { EtcdProblem, isEtcdLog } from "../../../migrate/index.ts";
import { exportMember, RepairProblem } from "../../../storage/offline/index.ts";
import { WalDamage } from "../../../wal/index.ts";
import { badArguments, ExitCode, ExitError, type FlagSet } from "../../args/index.ts";
import { consoleLine, goQuoteText, type LogLine } from "../../output/index.ts";
import type { UtilityContext } from "../context.ts";
import { rejectIncompleteCopy } from "../interruptions.ts";
import { takeStoppedMember } from "../stopped-member.ts";

export async function runExport(context: UtilityContext, flags: FlagSet): Promise<void> {
  if (flags.words.length !== 1) badArguments("export requires exactly one argument");
  const { disk, clock, io } = context;
  const output = withoutEndSlash(flags.words[0]!);
  const [data, wal] = ["data-dir", "wal-dir"].map((name) => withoutEndSlash(flags.text(name)));
  const source = memberPaths(data!, wal!);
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
  const log = (message: string, fields: LogLine["fields"] = []): void => {
    const line = { level: "info", caller: "util/export", message, fields } as const;
    io.stderr.write(consoleLine(clock.wallMs(), line));
  };
  try {
    using _member = takeStoppedMember(context, source, "read");
    exportMember({ disk, clock, log, source, target: memberPaths(output, "") });
    if (wal !== "") log("the new directory contains the log, so start etcd without --wal-dir");
  } catch (error) {
    if (!isExpected(error)) throw error;
    fail(error.message);
  }
}

function isExpected(error: unknown): error is Error {
  return [DiskError, EtcdProblem, NewerFormat, RepairProblem, TreeDamage, WalDamage].some(
    (kind) => error instanceof kind,
  );
}

function fail(message: string): never {
  throw new ExitError(ExitCode.error, message);
}
