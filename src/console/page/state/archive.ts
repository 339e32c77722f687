/** The ranges that the archive can restore, as GET /archive reports them. */
import type { ArchiveOverview } from "../../../api/answers/index.ts";
import { getJson } from "./requests.ts";

export type Timeline = ArchiveOverview["timelines"][number];
export type Range = Timeline["ranges"][number];

export const ARCHIVE_EVERY_MS = 15_000;

export function readArchive(signal: AbortSignal): Promise<ArchiveOverview> {
  return getJson<ArchiveOverview>("/archive", signal);
}

/** Returns a positive number if a point is later than a revision, or than a time that is given as text. */
function compare({ revision, time }: Range["from"], at: string | number): number {
  return typeof at === "number" ? revision - at : Date.parse(time) - Date.parse(at);
}

export function contains({ from, to }: Range, at: string | number): boolean {
  return compare(from, at) <= 0 && (to === null || compare(to, at) >= 0);
}

/** Returns the earliest point after a revision or a time at which a range begins. */
export function nextStart(
  ranges: readonly Range[],
  at: string | number,
): Range["from"] | undefined {
  return ranges
    .map(({ from }) => from)
    .filter((from) => compare(from, at) > 0)
    .sort((one, other) => compare(one, other.time))[0];
}
