/** Decides when the stop of an archiver is complete, and describes what the archive lacks if it is not. */
import { type ArchiverParts, isWriter, type Stop } from "./archiver-parts.ts";
import type { Maintenance } from "./maintenance.ts";

export function isStopDone({
  options,
  state,
  writer,
  ownership,
  maintenance,
}: ArchiverParts): boolean {
  const stop = state.stop;
  const { position, isOwner } = writer;
  if (stop === null) return false;
  const { source, instance } = options;
  if (position === null) return stop.index === 0 || (instance.isSynced && source.isAlone());
  if (position.last.index < stop.index || maintenance.isRunning()) return false;
  if (!isWriter(options)) return state.isBaseSeen || source.isAlone();
  const maySeal = isOwner && source.isAlone() && !ownership.isWaiting();
  return isAuditedSince(maintenance, stop) && (state.isSealed || !maySeal);
}

export function isAuditedSince(maintenance: Maintenance, { startMs }: Stop): boolean {
  const { isRestorable, auditedMs } = maintenance;
  return isRestorable === true && auditedMs >= startMs;
}

/** Returns null if the archive has every acknowledged write up to the entry `index`. */
export function describeLoss(
  { options, state, writer, maintenance }: ArchiverParts,
  index: number,
  lastError: Error | null,
): string | null {
  const { source, instance, archive } = options;
  const { position, archivedRevision } = writer;
  const { revision } = source.applied();
  const first = archivedRevision > 0 ? `${Math.min(archivedRevision + 1, revision)} to` : "up to";
  if (state.isTakenOver) {
    const isArchived =
      source.lastWriteIndex() <= (position?.last.index ?? Number.POSITIVE_INFINITY);
    return isArchived
      ? null
      : `revisions ${first} ${revision} were lost when this member was replaced`;
  }
  // A synced member that never served lost nothing.
  if (instance.isSynced && source.isAlone() && position === null) return null;
  const cause = lastError === null ? "" : `: ${lastError.message}`;
  const { isRestorable } = maintenance;
  const isBaseKnown = isWriter(options) ? isRestorable === true : state.isBaseSeen;
  if (isRestorable === false || (position !== null && !source.isAlone() && !isBaseKnown)) {
    return `${archive.store.url} has no complete copy of the database at revision ${revision}${cause}`;
  }
  const isComplete = instance.isSynced && position?.isComplete === true;
  if (isComplete || (position !== null && position.last.index >= index)) return null;
  return `revisions ${first} ${revision} may be missing from ${archive.store.url}${cause}`;
}
