/** Changes the current timeline at an operator's request. */

import { RESTORE_MARGIN_REVISIONS } from "../../base/revision-rules.ts";
import { ObjectStoreError, pause } from "../../io/index.ts";
import { checkKeys } from "../catalog/check-keys.ts";
import { settleCopies } from "../catalog/copies.ts";
import {
  type CurrentTimeline,
  howToSettle,
  markCurrent,
  readCurrent,
  retireTimeline,
  successorOf,
} from "../catalog/current-timeline.ts";
import { foundingTimeline } from "../catalog/own-timeline.ts";
import { readCatalog } from "../catalog/read-catalog.ts";
import type { ArchiveFiles } from "../format/archive-files.ts";
import { ArchiveProblem, noSuchTimeline, unlessDamaged } from "../format/archive-problem.ts";
import { findCorruption } from "../restore/verify.ts";
import { beginEpoch, type Instance, LEASE_MARGIN } from "../timeline/begin-epoch.ts";
import { hasDatabase } from "../timeline/find-moment.ts";
import { findEndDespiteCorruption } from "../timeline/readable-end.ts";
import { newestRevision, surveyArchive, surveyTimeline } from "../timeline/survey.ts";
import { endOfTimeline, findEnd, type Position } from "../timeline/timeline-end.ts";
import { unseenRevisions } from "../timeline/unseen-revisions.ts";

/** Makes a timeline the current one at an operator's request. Returns the previous one, if any. */
export async function promoteTimeline(
  archive: ArchiveFiles,
  instance: Instance,
  timeline: string,
  isPromotion: boolean = true,
): Promise<string | null> {
  const timelines = await archive.timelines();
  if (!timelines.includes(timeline)) throw noSuchTimeline(timeline, timelines);
  if (!(await hasDatabase(archive, timeline))) {
    throw new ArchiveProblem(
      `timeline ${timeline} cannot be restored yet: it has no copy of the database`,
    );
  }
  await checkKeys(archive, timeline);
  await archive.prepare();
  const marked = await readCurrent(archive);
  const { moments, missing } = await surveyTimeline(archive, timeline);
  if (marked?.timeline !== timeline) {
    // A rollback has just written its timeline.
    const problem = missing ?? (isPromotion ? await findCorruption(archive, timeline) : null);
    if (problem !== null) {
      throw new ArchiveProblem(`timeline ${timeline} cannot be restored: ${problem}`);
    }
  }
  const end = await endOfTimeline(archive, timeline);
  const { current, previous } =
    marked === null
      ? await markFoundingTimeline(archive, timeline)
      : { current: marked, previous: marked.timeline || null };
  if (successorOf(end) !== "") {
    // Clients have seen the revisions of the timelines that replaced this one.
    const revisionBump =
      (await replacingRevision(archive, previous ?? timeline)) - (moments?.newest.revision ?? 0);
    await beginEpoch(archive, instance, end, {
      keepsRevision: true,
      revisionBump,
      check: () => {},
    });
  }
  try {
    if (previous !== null && previous !== timeline) {
      await retireTimeline(archive, instance, previous, { successor: timeline, isPromotion });
      // The old owner may still serve reads. After a rollback, the next instance waits for it instead.
      const leaseMs = isPromotion ? ((await findEnd(archive, previous))?.leaseMs ?? 0) : 0;
      if (leaseMs > 0) await pause(archive.clock, leaseMs * LEASE_MARGIN);
    }
    if (await markCurrent(archive, current, timeline)) {
      await settleCopies(archive, timeline);
      return previous;
    }
  } catch (error) {
    if (!(error instanceof ObjectStoreError) || previous === null || previous === timeline)
      throw error;
    throw new ArchiveProblem(
      `${error.message}. The change may have been partially applied. ${howToSettle(archive, previous, timeline)}`,
    );
  }
  throw new ArchiveProblem("another process changed the current timeline at the same time");
}

/**
 * A member marks the first timeline as current only after it has begun to serve, and a faulty store delays that. Makes
 * up for the missing mark, so that a promotion ends that timeline like any other and its past stays restorable.
 */
async function markFoundingTimeline(
  archive: ArchiveFiles,
  promoted: string,
): Promise<{ current: CurrentTimeline | null; previous: string | null }> {
  const founding = foundingTimeline(await readCatalog(archive));
  const isOther = founding !== null && founding !== promoted;
  const end = isOther ? await unlessDamaged(findEnd(archive, founding)) : null;
  // A timeline with a successor was replaced before, and the records of that change have been lost.
  if (end === null || successorOf(end) !== "") return { current: null, previous: null };
  // A timeline that cannot be restored is never marked, but its member must stop all the same.
  if (await hasDatabase(archive, end.timeline)) await markCurrent(archive, null, end.timeline);
  const current = await readCurrent(archive);
  return { current, previous: current?.timeline || end.timeline };
}

/** Returns a revision above all that clients may have seen, although a member still writes `timeline`. */
export async function safeRevision(archive: ArchiveFiles, timeline: string): Promise<number> {
  return revisionAbove(archive, await findEnd(archive, timeline));
}

/** Like `safeRevision`, but treats corrupt objects at the end of the log like writes that were never archived. */
export async function replacingRevision(archive: ArchiveFiles, timeline: string): Promise<number> {
  return revisionAbove(archive, await findEndDespiteCorruption(archive, timeline));
}

async function revisionAbove(archive: ArchiveFiles, end: Position | null): Promise<number> {
  const surveys = await surveyArchive(archive);
  // A takeover after the latest mark has skipped revisions by the time since then, which no survey shows.
  const mark = surveys.find(({ timeline }) => timeline === end?.timeline)?.moments?.newest;
  const wallMs = end?.wallMs && Math.min(end.wallMs, mark?.wallMs ?? Infinity);
  const unseen = end === null ? 0 : await unseenRevisions(archive, { ...end, wallMs });
  // The margin covers the revisions that the member gives out until it is fenced off.
  return newestRevision(surveys) + unseen + RESTORE_MARGIN_REVISIONS;
}
