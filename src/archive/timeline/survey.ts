/** Describes an archive for people: which moments it holds, and how large it is. */
import type { ArchiveFiles } from "../format/archive-files.ts";
import { unlessDamaged, unlessKeyIsMissing } from "../format/archive-problem.ts";
import type { Mark } from "../format/log-object.ts";
import type { TimelineOrigin } from "../format/manifests.ts";
import { beginningOf, newestMark, timelineOf, wholeBase } from "./find-moment.ts";
import { type Proofs, readProofs } from "./proof.ts";
import { findMissing } from "./restorability.ts";

const NO_PROOFS: Proofs = { equal: null, newest: null };

export interface TimelineSurvey {
  readonly timeline: string;
  readonly parent: string;
  readonly origin: TimelineOrigin;
  /** Whether the timeline was created by a rollback, and no member has written to it. */
  readonly isUnusedRollback: boolean;
  /** Time at which the timeline began; 0 if that is unknown. */
  readonly begunMs: number;
  /** Null while the first base is not whole. */
  readonly moments: { readonly oldest: Mark; readonly newest: Mark } | null;
  /** Says which objects the latest state lacks; null if the listing has all of them. */
  readonly missing: string | null;
  readonly bases: number;
  readonly objects: number;
  readonly bytes: number;
  /** Restores that the cluster tried by itself. */
  readonly proofs: Proofs;
}

/** Describes all timelines or the named ones, except those that are encrypted with keys that were not given. */
export async function surveyArchive(
  archive: ArchiveFiles,
  names?: readonly string[],
): Promise<TimelineSurvey[]> {
  const timelines = names ?? (await archive.timelines());
  const surveys = timelines.map((each) => unlessKeyIsMissing(surveyTimeline(archive, each)));
  return (await Promise.all(surveys)).filter((survey) => survey !== null);
}

/** Returns the highest revision that clients may have seen. */
export function newestRevision(surveys: readonly TimelineSurvey[]): number {
  return Math.max(0, ...surveys.map(({ moments }) => moments?.newest.revision ?? 0));
}

/** Passes over what is damaged; `verifyTimeline` names it. */
export async function surveyTimeline(
  archive: ArchiveFiles,
  timeline: string,
): Promise<TimelineSurvey> {
  const begun = await timelineOf(archive, timeline);
  const listing = await archive.listing(timeline);
  const { bases, parts, logs, merged } = listing;
  const files = [...bases, ...parts, ...logs, ...merged];
  const beginning = beginningOf(begun, listing);
  const proofs = (await unlessDamaged(readProofs(archive, timeline))) ?? NO_PROOFS;
  const oldest = beginning ?? (await wholeBase(archive, timeline, bases));
  const newest = (await wholeBase(archive, timeline, bases.toReversed())) ?? beginning;
  const moments =
    oldest === null || newest === null
      ? null
      : { oldest: oldest.mark, newest: await newestMark(archive, listing, newest) };
  return {
    timeline,
    parent: begun?.parent ?? "",
    origin: begun?.origin ?? "unknown",
    // A rollback writes one log object. A member that writes a lost first object again changes its creator.
    isUnusedRollback:
      begun?.origin === "rollback" &&
      begun.creator === begun.id &&
      [...logs, ...merged].every(({ last }) => last <= 1),
    begunMs: begun?.wallMs ?? 0,
    moments,
    missing: findMissing(listing, newest),
    bases: bases.length,
    objects: files.length,
    bytes: files.reduce((sum, file) => sum + file.bytes, 0),
    proofs,
  };
}
