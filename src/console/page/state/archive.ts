/** The ranges that the archive can restore, as GET /archive reports them. */
import type { ArchiveOverview } from "../../../api/answers/index.ts";
import { getJson } from "./requests.ts";

export type Timeline = ArchiveOverview["timelines"][number];
export type Range = Timeline["ranges"][number];

export const ARCHIVE_EVERY_MS = 15_000;

export async function readArchive(signal: AbortSignal): Promise<ArchiveOverview> {
  const archive = await getJson<ArchiveOverview>("/archive", signal);
  // During a rolling upgrade, the response may come from a member that reports only the oldest point.
  for (const timeline of archive.timelines) {
    timeline.ranges ??= timeline.oldest === null ? [] : [{ from: timeline.oldest, to: null }];
  }
  return archive;
}

/** Returns whether a range contains a revision, or a time that is given as text. */
export function contains({ from, to }: Range, at: string | number): boolean {
  const numberOf = (mark: Range["from"]) =>
    typeof at === "number" ? mark.revision : Date.parse(mark.time);
  const wanted = typeof at === "number" ? at : Date.parse(at);
  return numberOf(from) <= wanted && (to === null || wanted <= numberOf(to));
}
