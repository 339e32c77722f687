/** Changes the current timeline at an operator's request. */
import { ObjectStoreError, pause } from "../../io/index.ts";
import { checkKeys } from "../catalog/check-keys.ts";
import { settleCopies } from "../catalog/copies.ts";
import {
  howToSettle,
  markCurrent,
  readCurrent,
  retireTimeline,
  successorOf,
} from "../catalog/current-timeline.ts";
import type { ArchiveFiles } from "../format/archive-files.ts";
import { ArchiveProblem, noSuchTimeline } from "../format/archive-problem.ts";
import { findCorruption } from "../restore/verify.ts";
import { beginEpoch, type Instance, LEASE_MARGIN } from "../timeline/begin-epoch.ts";
import { hasDatabase } from "../timeline/find-moment.ts";
import { newestRevision, surveyArchive, surveyTimeline } from "../timeline/survey.ts";
import { endOfTimeline, findEnd } from "../timeline/timeline-end.ts";
import { unseenRevisions } from "../timeline/unseen-revisions.ts";

/** Revisions that a running member may give out until it is fenced off. */
const MARGIN_REVISIONS = 1_000_000_000;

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
  const current = await readCurrent(archive);
  const { moments, missing } = await surveyTimeline(archive, timeline);
  if (current?.timeline !== timeline) {
    // A rollback has just written its timeline.
    const problem = missing ?? (isPromotion ? await findCorruption(archive, timeline) : null);
    if (problem !== null) {
      throw new ArchiveProblem(`timeline ${timeline} cannot be restored: ${problem}`);
    }
  }
  const end = await endOfTimeline(archive, timeline);
  if (successorOf(end) !== "") {
    // Clients have seen the revisions of the timelines that replaced this one.
    const revisionBump =
      (await safeRevision(archive, current?.timeline || timeline)) -
      (moments?.newest.revision ?? 0);
    await beginEpoch(archive, instance, end, {
      keepsRevision: true,
      revisionBump,
      check: () => {},
    });
  }
  const previous = current?.timeline || null;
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

/** Returns a revision above all that clients may have seen, although a member still writes `timeline`. */
export async function safeRevision(archive: ArchiveFiles, timeline: string): Promise<number> {
  const end = await findEnd(archive, timeline);
  const unseen = end === null ? 0 : await unseenRevisions(archive, end);
  return newestRevision(await surveyArchive(archive)) + unseen + MARGIN_REVISIONS;
}
