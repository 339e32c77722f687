/**
 * `release-etcd-files`: deletes the files of etcd that a takeover kept. The member may be running.
 */
import { ASIDE_ENDING, isEtcdLog } from "../../migrate/index.ts";
import { takeoverPlaces } from "../../storage/index.ts";
import { type Command, type FlagSet, stringFlag } from "../args/index.ts";
import type { UtilityContext } from "./context.ts";
import { fail, withExpectedErrors } from "./expected-errors.ts";
import { pathsOf } from "./stopped-member.ts";

const LONG = `When a member takes over an etcd data directory, it keeps etcd's log and snapshot files, and adds
${ASIDE_ENDING} to their names. These files are no longer used. This command deletes and lists them.`;

export const releaseCommand: Command<UtilityContext> = {
  name: "release-etcd-files",
  short: "Deletes the files that are left over from etcd after a migration",
  long: LONG,
  flags: [
    { ...stringFlag("data-dir", "the member's data directory"), required: true },
    stringFlag("wal-dir", "the member's --wal-dir, if it has one"),
  ],
  run: (context, flags) => withExpectedErrors(() => release(context, flags)),
};

function release({ disk, io }: UtilityContext, flags: FlagSet): void {
  const { dataDirectory, walDirectory, snapshotDirectory } = pathsOf(flags);
  const { staging, aside } = takeoverPlaces(disk, dataDirectory, walDirectory);
  const isOver = disk.exists(walDirectory) && !isEtcdLog(disk, walDirectory);
  if (!isOver || disk.exists(staging)) {
    fail(`no cairn member has been started from ${dataDirectory} yet`);
  }
  const kept = disk
    .list(snapshotDirectory)
    .filter((name) => name.endsWith(`.snap${ASIDE_ENDING}`))
    .map((name) => `${snapshotDirectory}/${name}`);
  // The log is deleted last, so that an interrupted run is noticed and repeated.
  if (disk.exists(aside)) kept.push(aside);
  if (kept.length === 0) io.stdout.write("there are no leftover etcd files to delete\n");
  for (const path of kept) {
    disk.remove(path);
    io.stdout.write(`removed ${path}\n`);
  }
}
