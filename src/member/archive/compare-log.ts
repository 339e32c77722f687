/** Compares the log on a member's disk with an entry of the archive. */
import {
  type ArchiveFiles,
  type EntryIdentity,
  findEnd,
  isSameEntry,
  ownTimelines,
  readCatalog,
} from "../../archive/index.ts";
import { runSteps } from "../../base/budget.ts";
import type { MemberOptions } from "../../server/index.ts";
import { LogReader } from "../../wal/index.ts";
import type { LogRelation } from "../recovery/plan-recovery.ts";

/** Returns whether the log has the same entry, or null if it has none with that index. */
export function hasSameEntry(
  { tools }: ArchiveFiles,
  { disk, walDirectory }: MemberOptions,
  archived: EntryIdentity,
): boolean | null {
  const { index } = archived;
  if (index === 0) return null;
  const [entry] = runSteps(new LogReader(disk, walDirectory, index - 1).read(index)) ?? [];
  return entry === undefined ? null : isSameEntry(tools, entry, archived);
}

/** `last` is the last archived entry. A committed entry that the log has dropped counts as the same. */
export function compareLog(
  archive: ArchiveFiles,
  options: MemberOptions,
  last: EntryIdentity,
  committedIndex: number,
): LogRelation {
  const isCommitted = last.index <= committedIndex;
  if (hasSameEntry(archive, options, last) ?? isCommitted) return "contains";
  return isCommitted ? "diverged" : "behind";
}

/** Returns the last entry that a cluster has archived, or null. `own` is the timeline that a member knows, or "". */
export async function lastArchivedEntry(
  archive: ArchiveFiles,
  clusterId: bigint,
  own: string,
): Promise<EntryIdentity | null> {
  const catalog = await readCatalog(archive);
  const [timeline] = ownTimelines(catalog, clusterId, own).lineage;
  return timeline === undefined ? null : ((await findEnd(archive, timeline))?.last ?? null);
}
