/** Tells the backup of a disk from an archive that is a store's only copy. */
import type { ArchiveFiles } from "../format/archive-files.ts";
import { unlessDamaged } from "../format/archive-problem.ts";
import { timelineOf } from "../timeline/find-moment.ts";
import { newestFile } from "../timeline/log-files.ts";
import { listLogEnd, type Position, readNextObject } from "../timeline/timeline-end.ts";

const READS_MAX = 64;

/**
 * Returns whether the archive's last member acknowledged writes before it archived them, or null if its objects are
 * gone. A rollback or a promotion appends takeovers that say nothing about the member, so the search skips takeovers.
 */
export async function isBackup(archive: ArchiveFiles, end: Position): Promise<boolean | null> {
  // An operator's takeover is complete only if it is the first object of a rollback.
  if (end.takeover === null || (end.isComplete && end.number > 1)) return !end.isComplete;
  let { timeline, number } = end;
  for (let reads = 0; reads < READS_MAX; reads++) {
    if (number-- > 0) {
      const object = await unlessDamaged(readNextObject(archive, { ...end, timeline, number }));
      if (object?.takeover === null) return !object.isComplete;
      continue;
    }
    const begun = await timelineOf(archive, timeline);
    if (begun?.origin !== "rollback") return begun && !begun.isComplete;
    timeline = begun.parent;
    number = newestFile(await listLogEnd(archive, timeline))?.last ?? 0;
  }
  return null;
}
