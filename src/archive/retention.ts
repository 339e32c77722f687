/** Decides what an archive no longer needs. Pure functions over its listing. */
import { bufferSizes } from "./buffer-sizes.ts";
import type { Base } from "./manifests.ts";
import type { Listing, LogFile } from "./names.ts";

export interface Outdated {
  /**
   * Manifests and parts in the order in which they can be removed, so that no base is left without
   * parts.
   */
  readonly bases: readonly string[];
  readonly logs: readonly LogFile[];
}

/** Returns what no moment since `keepFromMs` needs. `bases` are those of the listing. */
export function outdated(listing: Listing, bases: readonly Base[], keepFromMs: number): Outdated {
  const oldest = bases.findLast(({ mark }) => mark.wallMs <= keepFromMs);
  if (oldest === undefined) return { bases: [], logs: [] };
  const { mark } = oldest;
  // Two leaders can write bases at a time. Then the newer base can need more of the log.
  const kept = bases.filter((base) => base.mark.index >= mark.index);
  const logNumber = Math.min(...kept.map((base) => base.logNumber));
  const isOlder = ({ index }: { readonly index: number }): boolean => index < mark.index;
  // The newest file tells where the log goes on, so it stays.
  const newest = newestFile(listing);
  return {
    bases: [...listing.bases.filter(isOlder), ...listing.parts.filter(isOlder)].map(
      ({ name }) => name,
    ),
    logs: [...listing.logs, ...listing.merged].filter((file) => {
      return file.last <= logNumber && file !== newest;
    }),
  };
}

const HOUR_MS = 3_600_000;

/**
 * Returns the objects of bases that others make up for: one an hour is enough once they are an hour old.
 * The log leads from each to the next. `bases` are those of the listing.
 */
export function crowded(listing: Listing, bases: readonly Base[], nowMs: number): string[] {
  const gone = new Set<number>();
  let keptMs = Number.NEGATIVE_INFINITY;
  for (const { mark } of bases.slice(0, -1)) {
    if (mark.wallMs > nowMs - HOUR_MS) break;
    if (mark.wallMs - keptMs < HOUR_MS) gone.add(mark.index);
    else keptMs = mark.wallMs;
  }
  // Manifests go first, so that no base is there in part.
  const files = [...listing.bases, ...listing.parts].filter(({ index }) => gone.has(index));
  return files.map(({ name }) => name);
}

/** Returns the file with the end of the log. */
export function newestFile({ logs, merged }: Listing): LogFile | undefined {
  const [log, others] = [logs.at(-1), merged.at(-1)];
  return (log?.last ?? 0) >= (others?.last ?? 0) ? log : others;
}

/** Returns `count` single files to merge, or fewer large ones. Returns an empty list if it is too early. */
export function mergeable(
  { logs, merged }: Pick<Listing, "logs" | "merged">,
  count: number,
  bytesMax: number = bufferSizes().mergedBytes,
): LogFile[] {
  const after = merged.at(-1)?.last ?? 0;
  const files: LogFile[] = [];
  let bytes = 0;
  // The newest ones may still be looked at by a member that was the leader a moment ago.
  for (const file of logs.slice(0, -10)) {
    if (file.first <= after) continue;
    if (bytes + file.bytes > bytesMax) {
      if (files.length > 1) return files;
      // One alone is large enough, and those after it still count.
      files.length = 0;
      bytes = 0;
    }
    // Takeovers stay for good, long after the log around them went.
    if (files.length > 0 && file.first > files.at(-1)!.last + 1) {
      files.length = 0;
      bytes = 0;
    }
    files.push(file);
    bytes += file.bytes;
    if (files.length === count) return files;
  }
  return bytes > bytesMax / 2 && files.length > 1 ? files : [];
}

/** Returns single files whose content is in a merged one, too. */
export function replaced({ logs, merged }: Listing): LogFile[] {
  // Both are in order, and after a month of writes each has thousands.
  let at = 0;
  return logs.filter(({ first }) => {
    while (at < merged.length && merged[at]!.last < first) at++;
    return at < merged.length && merged[at]!.first <= first;
  });
}
