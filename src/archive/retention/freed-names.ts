/** Delays the removal of a shared log's objects, because its programs briefly trust a free name (shared/README.md). */
import type { ArchiveFiles } from "../format/archive-files.ts";
import { unlessDamaged } from "../format/archive-problem.ts";
import type { Listing, LogFile } from "../format/names.ts";
import { OWNERSHIP_LEASE_MS } from "../timeline/timeline-end.ts";

/** Time after seeing the end of a shared log for which neither that object nor a later one can have been removed. */
export const NAME_TRUST_MS = OWNERSHIP_LEASE_MS;

/**
 * Returns the first number whose name must not be freed at a time of the store's clock. The age of an object's
 * successor counts, because an old object may have been the last one a moment ago.
 */
export function firstKeptNumber({ logs }: Listing, nowMs: number): number {
  return logs.findLast(({ modifiedMs }) => modifiedMs <= nowMs - 2 * NAME_TRUST_MS)?.first ?? 0;
}

/** Returns the files that may be removed from a log that may or may not be shared. */
export async function withoutTrustedNames(
  archive: ArchiveFiles,
  files: readonly LogFile[],
  firstKept: number,
): Promise<readonly LogFile[]> {
  const isRecent = ({ first, last }: LogFile): boolean => first === last && first >= firstKept;
  const latest = files.findLast(isRecent);
  const [object] = (latest && (await unlessDamaged(archive.log(latest)))) ?? [];
  return object?.sharing === undefined ? files : files.filter((file) => !isRecent(file));
}
