/**
 * The rules by which a recovery raises the revision, so that no client sees one revision for two writes. Each assumes
 * another rate of writes, because each knows something else about what was lost, so one formula cannot replace them.
 */

/** Smallest gap between the revisions before and after a restore or a rollback. Released log commands depend on it. */
export const RESTORE_MARGIN_REVISIONS = 1_000_000_000;
/**
 * Smallest rise that proves a restore. It allows for the writes since the restore's source, and is still more than
 * writers add between two requests.
 */
export const RESTORED_REVISION_GAP: number = RESTORE_MARGIN_REVISIONS / 2;
/** More revisions than the lost members can have given out without a survivor, even if it has missed a few restores. */
export const RECOVERY_REVISIONS_MIN = 10_000_000_000;

/** More revisions than anybody gives out between two log objects of an archive. */
const UNSEEN_REVISIONS = 1_000_000;
/** Revisions to skip for each millisecond without a log object, as while the store does not respond. */
const UNSEEN_REVISIONS_PER_MS = 100;
/** The key index counts to 2^48, and clocks may be wrong by years. */
const UNSEEN_REVISIONS_MAX = 100_000_000_000;

/** The beginning of 2020. */
const CLOCK_START_MS = 1_577_836_800_000;
const CLOCK_REVISIONS_PER_MS = 10;
/** It is far below the rate of the clock, so that the clock still overtakes a cluster that is ahead of it. */
const MARGIN_GROWTH_PER_MS = 1;

/** The state that a restore continues. */
export interface RestorePoint {
  readonly revision: number;
  /** Time of the state. A value before 2020 means that it is unknown, as in a snapshot of etcd. */
  readonly wallMs: number;
}

/**
 * Returns the lowest revision after a restore that cannot know what clients have seen. It grows faster than a typical
 * cluster writes, so it exceeds the revisions that followed an earlier restore.
 */
export function revisionByClock(source: RestorePoint, nowMs: number): number {
  const clockRevision = Math.floor(nowMs - CLOCK_START_MS) * CLOCK_REVISIONS_PER_MS;
  // Soon after another restore, the margin exceeds the clock. It grows with the age of the source, or every restore of
  // that source would continue at the same revision.
  const reachedMs = CLOCK_START_MS + source.revision / CLOCK_REVISIONS_PER_MS;
  const sinceMs = source.wallMs < CLOCK_START_MS ? reachedMs : Math.min(source.wallMs, reachedMs);
  const growth = Math.max(0, Math.floor(nowMs - sinceMs)) * MARGIN_GROWTH_PER_MS;
  return Math.max(clockRevision, source.revision + RESTORE_MARGIN_REVISIONS + growth);
}

/** Returns more revisions than a member can have given out in the time since its last archived log object. */
export function unarchivedRevisions(sinceMs: number): number {
  const revisions = UNSEEN_REVISIONS + Math.ceil(Math.abs(sinceMs)) * UNSEEN_REVISIONS_PER_MS;
  return Math.min(UNSEEN_REVISIONS_MAX, revisions);
}

/** Returns the rise for an offline restore from an archive whose highest revision is `archived`. */
export function offlineRestoreBump(source: RestorePoint, archived: number, nowMs: number): number {
  const missing = Math.max(0, archived - source.revision) + UNSEEN_REVISIONS;
  const bump = Math.ceil(missing / RESTORE_MARGIN_REVISIONS) * RESTORE_MARGIN_REVISIONS;
  // A cluster that was restored earlier may have used another archive, or none.
  return Math.max(bump, revisionByClock(source, nowMs) - source.revision);
}
