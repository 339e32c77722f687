/**
 * Verifies a writer's keys before it adds to an archive that it has not read. The first objects of an archive prove
 * nothing, because encryption may have been enabled, or the key rotated, after they were written.
 */
import type { ArchiveFiles } from "../format/archive-files.ts";
import { unlessDamaged } from "../format/archive-problem.ts";
import { timelineObject } from "../format/names.ts";
import { listLogEnd } from "../timeline/timeline-end.ts";
import { readCurrent } from "./current-timeline.ts";

/** More than one object is read, because a corrupt object does not identify its key. */
const CHECKED_OBJECTS = 2;

/**
 * Throws MissingKey unless the latest objects of the current timeline, and of the member's `own` timeline, can be
 * decrypted. Other timelines may belong to test copies that have their own keys.
 */
export async function checkKeys(archive: ArchiveFiles, own?: string): Promise<void> {
  const current = (await readCurrent(archive))?.timeline;
  // Without a current timeline, any of them may be production's.
  const timelines = new Set(current ? [current] : await archive.timelines());
  if (own !== undefined) timelines.add(own);
  for (const timeline of timelines) {
    const end = await listLogEnd(archive, timeline);
    const { logs } =
      end.logs.length < CHECKED_OBJECTS ? await archive.listing(timeline, "log") : end;
    const names = [timelineObject(timeline), ...logs.map(({ name }) => name)];
    for (const name of names.slice(-CHECKED_OBJECTS)) await unlessDamaged(archive.store.read(name));
  }
}
