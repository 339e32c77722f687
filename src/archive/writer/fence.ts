/** Decides when a single member may apply entries, acknowledge writes and serve reads. */
import type { ArchiverParts } from "./archiver-parts.ts";
import type { StepSchedule } from "./step-schedule.ts";

/** See `FenceOwner.isOwner`. */
export function isOwner(parts: ArchiverParts, arrivedMs?: number): boolean {
  const { options, ownership } = parts;
  const { source, confirmsReads = false } = options;
  if (!confirmsReads || !source.isAlone()) return hasLease(parts);
  return arrivedMs !== undefined && ownership.isConfirmedAfter(arrivedMs) && hasLease(parts);
}

function hasLease({ options, state, writer, ownership, maintenance }: ArchiverParts): boolean {
  const { source, needsArchive } = options;
  if (state.isTakenOver || state.isSealed) return false;
  if (!source.isAlone()) return true;
  if (maintenance.isEmptied) return false;
  return writer.isOwner ? ownership.isHeld() : !needsArchive;
}

/**
 * Returns the last index that the member may apply, and learns here that more is wanted. After a
 * restart, the log of a synced member may have entries that the archive lacks. Clients would see
 * them, although the next instance may never have them.
 */
export function applyLimit(parts: ArchiverParts, schedule: StepSchedule): number {
  const { options, state, writer } = parts;
  const { source, instance } = options;
  if (state.isTakenOver) return 0;
  // The leader keeps waiting for the archive after a synced member has added others.
  if (!source.isAlone() && !(instance.isSynced && source.leads())) return Number.POSITIVE_INFINITY;
  const committed = source.committed();
  const archived = instance.isSynced ? (writer.position?.last.index ?? 0) : committed;
  if (committed > archived) schedule.wake();
  const limit = Math.min(archived, state.stop?.index ?? Number.POSITIVE_INFINITY);
  const applied = source.applied().index;
  return limit <= applied || hasLease(parts) ? limit : applied;
}

/** Returns whether the archive knows of this instance, and lets it serve. */
export function isReady(parts: ArchiverParts): boolean {
  const { writer, ownership } = parts;
  return writer.position !== null && !ownership.isWaiting() && !isHeld(parts);
}

/** Whether synced writes must wait, because they could not be restored or would be lost in a switch. */
export function isHeld({ options, maintenance }: ArchiverParts): boolean {
  const { source, instance, started } = options;
  const { isRestorable, isCurrent } = maintenance;
  if (!instance.isSynced || !source.isAlone()) return false;
  return isRestorable !== true || (isCurrent === null && started === undefined);
}
