/**
 * `check v2store`: checks whether the data directory holds keys of etcd's v2 API, which versions
 * from 3.6 on do not support.
 */
import type { MemberPaths } from "../../../base/member-paths.ts";
import type { Disk } from "../../../io/index.ts";
import { EtcdLog, isEtcdLog, oldDataIn, readSnapshotFile } from "../../../migrate/index.ts";
import { type Command, ExitCode, ExitError, type FlagSet, stringFlag } from "../../args/index.ts";
import type { UtilityContext } from "../context.ts";
import { withExpectedErrors } from "../expected-errors.ts";
import { pathsOf } from "../stopped-member.ts";

export const checkCommand: Command<UtilityContext> = {
  name: "check",
  short: "Checks the files of a stopped member",
  commands: [
    {
      name: "v2store",
      short: "Checks whether a member has data from etcd's v2 API",
      flags: [
        { ...stringFlag("data-dir", "the stopped member's data directory"), required: true },
        stringFlag("wal-dir", "the member's --wal-dir, if it has one"),
      ],
      run: (context, flags) => withExpectedErrors(() => checkOldStore(context, flags)),
    },
  ],
};

function checkOldStore({ disk, io }: UtilityContext, flags: FlagSet): void {
  const paths = pathsOf(flags);
  if (!disk.exists(paths.walDirectory)) {
    const text = `open ${paths.walDirectory}: no such file or directory`;
    throw new ExitError(ExitCode.error, text);
  }
  const key = isEtcdLog(disk, paths.walDirectory) ? oldKey(disk, paths) : null;
  if (key !== null) {
    throw new ExitError(ExitCode.error, `detected custom content in v2store: ${key}`);
  }
  io.stdout.write("No custom content found in v2store.\n");
}

function oldKey(disk: Disk, { walDirectory, snapshotDirectory }: MemberPaths): string | null {
  const { snapshot } = new EtcdLog(disk, walDirectory);
  return oldDataIn(readSnapshotFile(disk, snapshotDirectory, snapshot)?.store ?? "");
}
