/** Keeps the Raft term from falling when a cluster changes timelines, because clients such as Patroni reject that. */
import type { ArchiveFiles } from "../format/archive-files.ts";
import { unlessDamaged, unlessKeyIsMissing } from "../format/archive-problem.ts";
import { clusterOf, timelinesOf } from "../format/names.ts";
import { findEnd, type Position } from "./timeline-end.ts";

/** Returns the minimum term of a member that continues after `end`. Unreadable timelines do not prevent its start. */
export async function highestTerm(archive: ArchiveFiles, end: Position): Promise<number> {
  let { term } = end.last;
  // A rollback or a return to a timeline ends its log with a takeover. Later entries already have a raised term.
  if (end.takeover === null) return term;
  for (const timeline of await archive.timelines(timelinesOf(clusterOf(end.timeline)))) {
    if (timeline === end.timeline) continue;
    const other = await unlessDamaged(unlessKeyIsMissing(findEnd(archive, timeline)));
    term = Math.max(term, other?.last.term ?? 0);
  }
  return term;
}
