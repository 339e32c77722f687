/** Prunes a whole archive at an operator's request. It never promotes a timeline, which may be a test copy's. */
import { checkKeys } from "../catalog/check-keys.ts";
import { readCurrent } from "../catalog/current-timeline.ts";
import type { ArchiveFiles } from "../format/archive-files.ts";
import { noSuchTimeline, unlessKeyIsMissing } from "../format/archive-problem.ts";
import { type CorruptionListener, Pruner } from "./pruning.ts";
import type { RejectionListener } from "./removal.ts";

/** Removes what no time since `cutoffMs` needs. Returns the number of removed objects. */
export async function pruneTimelines(
  archive: ArchiveFiles,
  cutoffMs: number,
  onCorruption?: CorruptionListener,
  onRejected?: RejectionListener,
): Promise<number> {
  const pruner = await openPruner(archive, cutoffMs, onCorruption, onRejected);
  const current = (await readCurrent(archive))?.timeline;
  let count = current ? await pruner.pruneOthers(current) : 0;
  for (const timeline of await archive.timelines()) {
    const trimming = pruner.trim(timeline);
    const isCopy = !!current && timeline !== current;
    count += (await (isCopy ? unlessKeyIsMissing(trimming) : trimming)) ?? 0;
  }
  return count + (await pruner.pruneImages());
}

/** Removes a timeline that is not the current one, if it was not written since `cutoffMs`. */
export async function pruneTimeline(
  archive: ArchiveFiles,
  timeline: string,
  cutoffMs: number,
  onCorruption?: CorruptionListener,
  onRejected?: RejectionListener,
): Promise<number> {
  const timelines = await archive.timelines();
  if (!timelines.includes(timeline)) throw noSuchTimeline(timeline, timelines);
  const pruner = await openPruner(archive, cutoffMs, onCorruption, onRejected);
  const current = await readCurrent(archive);
  const isKept = !current?.timeline || current.timeline === timeline || timelines.length === 1;
  if (isKept || !(await pruner.hasEnded(timeline))) return pruner.trim(timeline);
  return pruner.remove([timeline], current.timeline);
}

async function openPruner(
  archive: ArchiveFiles,
  cutoffMs: number,
  onCorruption?: CorruptionListener,
  onRejected?: RejectionListener,
): Promise<Pruner> {
  await checkKeys(archive);
  return new Pruner(archive, cutoffMs, archive.clock.wallMs() - cutoffMs, onCorruption, onRejected);
}
