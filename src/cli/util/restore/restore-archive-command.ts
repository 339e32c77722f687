/** `restore`: creates a member or a snapshot from an archive, as of any moment. */
import { ACCESS_FLAGS } from "../../archive/access-flags.ts";
import { boolFlag, type Command, stringFlag } from "../../args/index.ts";
import type { UtilityContext } from "../context.ts";
import { MOMENT_FLAGS } from "./moment-of.ts";
import { MEMBER_FLAG_NAMES, RESTORE_FLAGS } from "./restore-command.ts";
import { runArchiveRestore } from "./run-archive-restore.ts";

const LONG = `Restores the cluster from an archive, as of any moment: keys with their history, leases, users, roles
and settings. Without --at, --revision or --entry it is the newest moment. The result is the data directory
of a member of a new cluster, or with --to-snapshot a snapshot for etcd or cairn.

The revision is raised above all that clients of the old cluster may have seen, and older ones are marked
as compacted, so that watchers start over; --keep-revision leaves both as they were. A snapshot keeps its
revision, and the command prints the --bump-revision that "snapshot restore" needs.

A restore that fails or is interrupted removes its files. If it is killed, repeating the command reuses
the data that was already fetched.

For a cluster of several members, run the command for each of them with the --timeline and --entry that
the first one prints, and start none before all are restored.`;

const SHARED = new Set(["data-dir", ...MEMBER_FLAG_NAMES, "bump-revision"]);

export const restoreArchiveCommand: Command<UtilityContext> = {
  name: "restore",
  usage: "--from {archive} --data-dir {output dir} [options]",
  short: "Creates a member's data directory from an archive, as of any moment",
  long: LONG,
  flags: [
    stringFlag("from", "the archive: a file://, s3://, gs:// or azblob:// address"),
    ...ACCESS_FLAGS,
    ...MOMENT_FLAGS,
    stringFlag("timeline", "timeline of the archive (default: the current one)"),
    stringFlag("to-snapshot", "write a snapshot file instead of a data directory"),
    boolFlag("keep-revision", "do not raise the revision, for a copy whose clients are new"),
    ...RESTORE_FLAGS.filter(({ name }) => SHARED.has(name)),
  ],
  run: runArchiveRestore,
};
