/**
 * Lists what the retention may remove, together with what shows that it is redundant. Each function reads every name in
 * its folders, so that no removal depends on a shortened listing, but holds only those that the decision needs.
 */
import type { ArchiveFiles } from "../format/archive-files.ts";
import type { Listing, Place } from "../format/names.ts";
import { scan, visitObjects } from "../format/scan.ts";
import { listBounds } from "../timeline/log-files.ts";
import { type BaseHead, crowded } from "./retention.ts";

/** Number of overlaps whose names are held at once. */
const REMOVAL_BATCH = 20_000;

/** Lists what `outdated` needs for any of some bases. This includes parts whose manifest is gone. */
export function listOutdated(
  archive: ArchiveFiles,
  timeline: string,
  bases: readonly BaseHead[],
): Promise<Listing> {
  const index = Math.max(...bases.map(({ mark }) => mark.index));
  const number = Math.max(...bases.map(({ logNumber }) => logNumber));
  let laterFiles = 0;
  return scan(archive, timeline, null, ({ folder, last }) => {
    if (folder === "base" || folder === "part") return last <= index;
    // One later file shows that the end of the log, which must stay, is not among the others.
    return last <= number || ((folder === "log" || folder === "merged") && laterFiles++ === 0);
  });
}

/** Adds the log that `crowded` needs to a listing of the bases and the clock steps. */
export async function listCrowded(
  archive: ArchiveFiles,
  timeline: string,
  listing: Listing,
  bases: readonly BaseHead[],
  nowMs: number,
): Promise<Listing> {
  // A listing without log files has no gap, so no earlier base can replace others.
  const first = crowded(listing, bases, nowMs)[0]?.replacement.base;
  if (!first) return listing;
  const number = Math.min(...bases.slice(bases.indexOf(first)).map(({ logNumber }) => logNumber));
  const isNeeded = ({ last }: Place): boolean => last > number;
  const { logs, merged } = await scan(archive, timeline, ["log", "merged"], isNeeded);
  return { ...listing, logs, merged };
}

/** Yields the overlapping log files that `replaced` needs, in batches and oldest first. */
export async function* listReplaced(
  archive: ArchiveFiles,
  timeline: string,
): AsyncGenerator<Listing> {
  // A takeover stays beside its merged file forever.
  const markers = new Set<number>();
  await visitObjects(archive, timeline, ["takeover"], ({ first }) => markers.add(first));
  const { firsts, lasts } = await listBounds(
    archive,
    timeline,
    ({ folder, first }) => folder !== "log" || !markers.has(first),
  );
  const end = lasts.at(-1) ?? 0;
  const overlaps = firsts.filter((first, at) => first <= (lasts[at - 1] ?? 0));
  for (let at = 0; at < overlaps.length; at += REMOVAL_BATCH) {
    const numbers = overlaps.subarray(at, at + REMOVAL_BATCH);
    const isNeeded = (place: Place): boolean => place.last >= end || containsAny(place, numbers);
    // A marker is created before its object, so the markers are listed last.
    yield await scan(archive, timeline, ["log", "merged", "takeover"], isNeeded);
  }
}

/** `numbers` are sorted. */
function containsAny({ first, last }: Place, numbers: Float64Array): boolean {
  let low = 0;
  for (let high = numbers.length; low < high;) {
    const middle = (low + high) >> 1;
    if (numbers[middle]! < first) low = middle + 1;
    else high = middle;
  }
  return low < numbers.length && numbers[low]! <= last;
}
