/** Prunes a whole archive at an operator's request. */

import { checkKeys } from "../catalog/check-keys.ts";
import { readCurrent, readSwitches } from "../catalog/current-timeline.ts";
import type { ArchiveFiles } from "../format/archive-files.ts";
import { ArchiveProblem, unlessKeyIsMissing } from "../format/archive-problem.ts";
import { WriterState } from "../format/log-object.ts";
import { clusterOf } from "../format/names.ts";
import { promoteTimeline } from "../promotion/promote.ts";
import type { Instance } from "../timeline/begin-epoch.ts";
import { surveyArchive } from "../timeline/survey.ts";
import { findEnd } from "../timeline/timeline-end.ts";
import { type CorruptionListener, Pruner } from "./pruning.ts";

export interface Pruned {
  readonly count: number;
  /** Timeline of a restored cluster that has become the current one; null if none has. */
  readonly promoted: string | null;
}

/** Removes what no time since `cutoffMs` needs. */
export async function pruneTimelines(
  archive: ArchiveFiles,
  instance: Instance,
  cutoffMs: number,
  onCorruption?: CorruptionListener,
): Promise<Pruned> {
  await checkKeys(archive);
  const retentionMs = archive.clock.wallMs() - cutoffMs;
  const pruner = new Pruner(archive, cutoffMs, retentionMs, onCorruption);
  const promoted = await findSuccessor(archive, pruner, retentionMs);
  let count = 0;
  if (promoted !== null) {
    const previous = await promoteTimeline(archive, instance, promoted);
    count += await pruner.remove([previous!], promoted);
  }
  const current = await readCurrent(archive);
  if (current?.timeline) count += await pruner.pruneOthers(current.timeline);
  for (const timeline of await archive.timelines()) {
    const trimming = pruner.trim(timeline);
    const isCopy = !!current?.timeline && timeline !== current.timeline;
    count += (await (isCopy ? unlessKeyIsMissing(trimming) : trimming)) ?? 0;
  }
  return { count, promoted };
}

/** Removes a timeline that is not the current one, if it was not written since `cutoffMs`. */
export async function pruneTimeline(
  archive: ArchiveFiles,
  timeline: string,
  cutoffMs: number,
  onCorruption?: CorruptionListener,
): Promise<number> {
  const timelines = await archive.timelines();
  if (!timelines.includes(timeline)) {
    throw new ArchiveProblem(
      `there is no timeline ${timeline}; available timelines: ${timelines.join(", ")}`,
    );
  }
  await checkKeys(archive);
  const pruner = new Pruner(archive, cutoffMs, archive.clock.wallMs() - cutoffMs, onCorruption);
  const current = await readCurrent(archive);
  const isKept = !current?.timeline || current.timeline === timeline || timelines.length === 1;
  if (isKept || !(await pruner.hasEnded(timeline))) return pruner.trim(timeline);
  return pruner.remove([timeline], current.timeline);
}

/**
 * Returns the timeline of a restored cluster that has evidently replaced the current one. It has another
 * cluster id, and has archived for the whole retention period. All that time the current timeline's
 * member was stopped, and that member keeps its own disk, so it does not depend on the archive.
 */
async function findSuccessor(
  archive: ArchiveFiles,
  pruner: Pruner,
  retentionMs: number,
): Promise<string | null> {
  const switches = await readSwitches(archive);
  const current = switches[0];
  const end = current?.timeline ? await findEnd(archive, current.timeline) : null;
  if (current === undefined || end?.state !== WriterState.stopped || end.isComplete) return null;
  const stoppedMs = Math.max(end.wallMs ?? 0, current.wallMs);
  const [successor, ...others] = (await surveyArchive(archive)).filter(({ timeline, begunMs }) => {
    return begunMs > stoppedMs && !switches.some((each) => each.timeline === timeline);
  });
  if (successor === undefined || others.length > 0 || successor.missing !== null) return null;
  const isOtherCluster = clusterOf(successor.timeline) !== clusterOf(current.timeline);
  const isEstablished = successor.moments!.newest.wallMs - successor.begunMs >= retentionMs;
  const isSuccessor = isOtherCluster && isEstablished && (await pruner.hasEnded(current.timeline));
  return isSuccessor ? successor.timeline : null;
}
