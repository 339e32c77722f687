/** Decides whether a member may mark its own timeline as current, without an operator's command. */
import type { ArchiveFiles } from "../format/archive-files.ts";
import { unlessKeyIsMissing } from "../format/archive-problem.ts";
import type { Timeline } from "../format/manifests.ts";
import type { Instance } from "../timeline/begin-epoch.ts";
import { hasDatabase, timelineOf } from "../timeline/find-moment.ts";
import { TakenOver } from "../timeline/taken-over.ts";
import { gapAncestry, retireTimeline } from "./current-timeline.ts";

export interface Candidate {
  readonly timeline: string;
  /** First object of the timeline; null if the member has never read it. */
  readonly begun: Timeline | null;
  /** Whether the member has seen this timeline marked as current. */
  readonly wasCurrent: boolean;
  /** The instance of a single member; null for the leader of several. */
  readonly soleInstance: Instance | null;
}

/**
 * Returns true if no timeline is current and the candidate cannot be a copy of another one, or if the
 * candidate continues the current one after a gap.
 * A single member first closes the timelines before its gaps. Throws TakenOver.
 */
export async function maySucceed(
  archive: ArchiveFiles,
  { timeline, begun, wasCurrent, soleInstance }: Candidate,
  current: string | null,
): Promise<boolean> {
  const ancestry = await gapAncestry(archive, timeline);
  if (soleInstance !== null) await retireAncestors(archive, soleInstance, ancestry);
  if (current !== null) {
    if (ancestry.includes(current)) return true;
    // Only the name of the current timeline may have survived when the archive was emptied.
    const isOnly = (await archive.timelines()).every((name) => ancestry.includes(name));
    return isOnly && begun?.origin === "first" && !(await hasDatabase(archive, current));
  }
  if (wasCurrent) return true;
  const rootName = ancestry.at(-1)!;
  const root = await timelineOf(archive, rootName);
  const others = (await archive.timelines()).filter((name) => !ancestry.includes(name));
  if (root?.origin === "copy") return others.length === 0;
  return root?.origin !== "unknown" || !(await hasEarlierTimeline(archive, rootName, root, others));
}

/** Release 0.2.0 did not record the origin of a timeline, so any but the first one may be a test copy's. */
async function hasEarlierTimeline(
  archive: ArchiveFiles,
  ownName: string,
  own: Timeline,
  others: readonly string[],
): Promise<boolean> {
  for (const name of others) {
    // A timeline that is encrypted with another key belongs to another cluster.
    const other = await unlessKeyIsMissing(timelineOf(archive, name));
    const isEarlier = other !== null && (name === own.parent || other.wallMs < own.wallMs);
    if (isEarlier && other.parent !== ownName && (await hasDatabase(archive, name))) return true;
  }
  return false;
}

/** Keeps other instances from continuing the old timelines beside the new one. */
async function retireAncestors(
  archive: ArchiveFiles,
  instance: Instance,
  ancestry: readonly string[],
): Promise<void> {
  for (const [at, parent] of ancestry.slice(1).entries()) {
    const successor = ancestry[at]!;
    const { parentEpoch } = await archive.timeline(successor);
    await retireTimeline(archive, instance, parent, {
      successor,
      isPromotion: false,
      check: ({ epoch, takeover }) => {
        if (epoch > parentEpoch && takeover?.successor !== successor) throw new TakenOver(takeover);
      },
    });
  }
}
