/** Finds the end of a log whose last objects may be corrupt, for an operator who replaces that timeline. */
import type { ArchiveFiles } from "../format/archive-files.ts";
import { WriterState } from "../format/log-object.ts";
import { type LogFile, timelineObject } from "../format/names.ts";
import { newestFile } from "./log-files.ts";
import {
  CorruptEnd,
  endAfter,
  findEnd,
  listLogEnd,
  OWNERSHIP_LEASE_MS,
  type Position,
  startOfTimeline,
} from "./timeline-end.ts";

/**
 * Like `findEnd`, but assumes the worst of corrupt objects at the end: their writer still runs, holds a lease, and has
 * acknowledged writes that are archived nowhere. A takeover after this position fences that writer off.
 */
export async function findEndDespiteCorruption(
  archive: ArchiveFiles,
  timeline: string,
): Promise<Position | null> {
  try {
    return await findEnd(archive, timeline);
  } catch (error) {
    if (!(error instanceof CorruptEnd)) throw error;
    const { end } = await lastReadable(archive, timeline);
    const readable = end ?? startOfTimeline(timeline, await archive.timeline(timeline));
    // A merged file may have an intact copy of the corrupt object.
    if (readable.number >= error.number) return readable;
    return {
      ...readable,
      number: error.number,
      takeover: null,
      isComplete: false,
      leaseMs: OWNERSHIP_LEASE_MS,
      state: WriterState.running,
    };
  }
}

/** Returns the name of the latest object of a timeline that shows how its members encrypt. Throws MissingKey. */
export async function latestReadableObject(
  archive: ArchiveFiles,
  timeline: string,
): Promise<string> {
  const newest = newestFile(await listLogEnd(archive, timeline));
  if (newest === undefined) return timelineObject(timeline);
  if ((await readableEndOf(archive, timeline, newest)) !== null) return newest.name;
  return (await lastReadable(archive, timeline)).name;
}

/** Searches the whole log from its end. If no object can be read, the name is that of the timeline's first object. */
async function lastReadable(
  archive: ArchiveFiles,
  timeline: string,
): Promise<{ name: string; end: Position | null }> {
  const { logs, merged } = await archive.listing(timeline, "log", "merged");
  for (const file of [...logs, ...merged].sort((one, other) => other.last - one.last)) {
    const end = await readableEndOf(archive, timeline, file);
    if (end !== null) return { name: file.name, end };
  }
  return { name: timelineObject(timeline), end: null };
}

/** Returns the position after the intact first objects of a file, or null if it has none. */
async function readableEndOf(
  archive: ArchiveFiles,
  timeline: string,
  file: LogFile,
): Promise<Position | null> {
  let end: Position | null = null;
  for await (const object of archive.intactObjects(file)) end = endAfter(timeline, object);
  return end;
}
