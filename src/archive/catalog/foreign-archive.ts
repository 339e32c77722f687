/** Recognizes the archive of another store, to which a program's member must not add a timeline. */
import type { ArchiveFiles } from "../format/archive-files.ts";
import { hasDatabase, timelineOf } from "../timeline/find-moment.ts";
import { findEnd } from "../timeline/timeline-end.ts";
import { type Epoch, isSameTimeline } from "./own-timeline.ts";

/** Returns whether an archive has data, but not the timeline of the member's files. */
export async function isForeignArchive(archive: ArchiveFiles, own: Epoch | null): Promise<boolean> {
  if (own !== null && (await hasTimeline(archive, own))) return false;
  for (const timeline of await archive.timelines()) {
    if (await hasDatabase(archive, timeline)) return true;
  }
  return false;
}

async function hasTimeline(archive: ArchiveFiles, own: Epoch): Promise<boolean> {
  const begun = await timelineOf(archive, own.timeline);
  if (begun !== null) return isSameTimeline(own, begun);
  // A rule of the bucket may have removed the first object.
  return (await findEnd(archive, own.timeline)) !== null;
}
