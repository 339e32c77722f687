/**
 * Checks the arguments of `snapshot restore` before anything is written, in etcd's order and with
 * etcd's messages.
 */

import { copySnapshot } from "../../../storage/offline/index.ts";
import { badArguments, type FlagSet } from "../../args/index.ts";
import type { UtilityContext } from "../context.ts";
import { createMember, newMemberOf, restoreLogOf } from "./new-member.ts";

export async function runRestore(context: UtilityContext, flags: FlagSet): Promise<void> {
  if (flags.words.length !== 1) badArguments("snapshot restore requires exactly one argument");
  const revisionBump = flags.number("bump-revision");
  if (revisionBump > 0 !== flags.flag("mark-compacted")) {
    badArguments("--mark-compacted required if --revision-bump > 0");
  }
  const member = await newMemberOf(context, flags);
  const { paths, dataDirectory } = member;
  const log = restoreLogOf(context);
  const path = flags.words[0]!;
  const fields = [
    ["path", path],
    ["wal-dir", paths.walDirectory],
    ["data-dir", dataDirectory],
    ["snap-dir", paths.snapshotDirectory],
  ] as const;
  log("restoring snapshot", fields);
  const isCheckSkipped = flags.flag("skip-hash-check");
  const allowsMissingWrites = flags.flag("allow-missing-writes");
  await createMember(context, member, async (databasePath) => {
    await copySnapshot({
      ...context,
      log,
      path,
      databasePath,
      isCheckSkipped,
      allowsMissingWrites,
    });
    return revisionBump;
  });
  log("restored snapshot", fields);
}
