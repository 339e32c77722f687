/**
 * Removes bases, log objects and timelines. Nothing is removed until the objects that replace it have been read and
 * found intact, because a listing does not show corruption.
 */
import { recordVerdicts } from "../catalog/copies.ts";
import { readCurrent } from "../catalog/current-timeline.ts";
import type { ArchiveFiles } from "../format/archive-files.ts";
import { ArchiveProblem } from "../format/archive-problem.ts";
import { type Listing, type LogFile, takeoverName, timelineObject } from "../format/names.ts";
import { findCorruption } from "../restore/verify.ts";
import type { Redundancy } from "./retention.ts";

const REMOVALS_AT_ONCE = 8;

/** Removes the redundant objects of a timeline. Returns their number, or the reason why they must stay. */
export async function removeRedundant(
  archive: ArchiveFiles,
  timeline: string,
  listing: Listing,
  { bases, logs, replacement }: Redundancy,
): Promise<number | string> {
  if (bases.length + removable(listing, logs).length === 0) return 0;
  const problem = await findCorruption(archive, timeline, replacement);
  if (problem !== null) return problem;
  // A base keeps the state, but not the order of writes that shows which copies are harmless.
  if (replacement.base !== null && logs.length > 0) await recordVerdicts(archive);
  for (const name of bases) await archive.store.remove(name);
  return bases.length + (await removeLogs(archive, listing, logs));
}

/**
 * Removes timelines in favor of the current one, or of the one that continues them after a gap. Returns the number of
 * removed objects, or the reason why they must stay.
 */
export async function removeTimelines(
  archive: ArchiveFiles,
  timelines: readonly string[],
  replacement: string,
): Promise<number | string> {
  if (timelines.length === 0) return 0;
  const problem = await findCorruption(archive, replacement);
  if (problem !== null) return problem;
  await recordVerdicts(archive);
  let count = 0;
  for (const timeline of timelines) count += await discardTimeline(archive, timeline);
  return count;
}

/**
 * Removes a timeline except for its takeovers, and returns the number of removed objects. It checks no replacement,
 * so only a command that has just created the timeline may call it directly.
 */
export async function discardTimeline(archive: ArchiveFiles, timeline: string): Promise<number> {
  const { store } = archive;
  // Reading the replacement may have taken minutes.
  if ((await readCurrent(archive))?.timeline === timeline) {
    throw new ArchiveProblem(`timeline ${timeline} was not removed, because it is now current`);
  }
  const listing = await archive.listing(timeline);
  const logs = [...listing.logs, ...listing.merged];
  const kept = new Set([...listing.takeovers].map((number) => takeoverName(timeline, number)));
  for (const { name } of logs) kept.add(name);
  // Manifests sort before parts, so no base is left without its parts.
  const others = (await archive.list(`${timeline}/`)).filter(({ name }) => !kept.has(name));
  for (const { name } of others) await store.remove(name);
  const count = await removeLogs(archive, listing, logs);
  await store.remove(timelineObject(timeline));
  return others.length + count + 1;
}

/** Leaves out takeovers, because a replaced instance may return after a long time and must find them. */
function removable({ takeovers }: Listing, files: readonly LogFile[]): LogFile[] {
  return files.filter(({ first, last }) => first !== last || !takeovers.has(first));
}

async function removeLogs(
  archive: ArchiveFiles,
  listing: Listing,
  logs: readonly LogFile[],
): Promise<number> {
  const files = removable(listing, logs);
  for (let at = 0; at < files.length; at += REMOVALS_AT_ONCE) {
    const batch = files.slice(at, at + REMOVALS_AT_ONCE);
    await Promise.all(batch.map(({ name }) => archive.store.remove(name)));
  }
  return files.length;
}
