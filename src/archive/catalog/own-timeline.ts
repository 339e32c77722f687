/** Decides which timeline is a member's own, and whether it may become the current one. This file does no I/O. */

import { type ArchiveTarget, promoteCommand, rebuildFrom } from "../format/archive-command.ts";
import { ArchiveProblem } from "../format/archive-problem.ts";
import type { Timeline } from "../format/manifests.ts";
import { clusterOf, ofCluster } from "../format/names.ts";
import type { Position } from "../timeline/timeline-end.ts";
import {
  ancestryOf,
  type Catalog,
  type CatalogListing,
  existing,
  promotedTimelines,
  tenuresOf,
} from "./catalog.ts";
import { possibleOriginals } from "./unmarked.ts";

/** Part of a timeline that a member wrote. It is kept beside the data, for the next start. */
export interface Epoch {
  readonly timeline: string;
  readonly epoch: number;
  /** See `Timeline.id`; absent if it is not known. */
  readonly timelineId?: string | undefined;
  /** Token of a takeover by this member whose outcome is not known yet. */
  readonly pendingToken?: string | undefined;
}

/** The part of the catalog that a writer reads: it has the first objects of one lineage only. */
export interface Excerpt extends Pick<Catalog, "names" | "timelines"> {
  /** Name of the current timeline: null if none is marked, and "" if the mark is corrupt. */
  readonly current: string | null;
}

/** Returns the timeline that a member without data continues; null if there is none. Throws ArchiveProblem. */
export function continuedTimeline(
  { switches, names }: CatalogListing,
  clusterId: bigint,
  target: ArchiveTarget,
): string | null {
  const url = target.address;
  if (names.length === 0) return null;
  const own = ofCluster(names, clusterId);
  const current = switches[0]?.timeline || undefined;
  if (current !== undefined && own.includes(current)) return current;
  if (own.length === names.length && own.length === 1) return own[0]!;
  const candidates = own.filter((name) => !switches.some(({ timeline }) => timeline === name));
  if (candidates.length === 1) return candidates[0]!;
  if (candidates.length > 1) {
    throw new ArchiveProblem(
      `${url} has several timelines of this cluster (${candidates.join(", ")}), and none is marked as current. ` +
        `Compare them with "cairn archive list", and choose one with "${promoteCommand(target)}"`,
    );
  }
  // The cluster's id comes from the name and the URL of the member, so one of them has probably changed.
  throw new ArchiveProblem(
    `${url} contains another cluster (${current ?? names.at(-1)}), and this member ` +
      "has no data. To continue that cluster, start with its original --name, " +
      "--initial-advertise-peer-urls and --initial-cluster-token. To rebuild it instead, " +
      `${rebuildFrom(target)}. For a new cluster, choose another location, such as ${url}/new`,
  );
}

/**
 * Returns whether a member wrote a timeline, or the one that it continues after a gap. A member that has joined may
 * have no entry to compare, because its log begins with a snapshot. It takes the current timeline for its cluster's,
 * unless a later one may be that of a copy. The excerpt names only the timelines of the member's cluster.
 */
export function isOwnTimeline(
  excerpt: Excerpt,
  timeline: string,
  own: Epoch | null,
  hasJoined: boolean,
): boolean {
  const { names, current, timelines } = excerpt;
  if (timeline === own?.timeline) return isSameTimeline(own, timelines.get(timeline)!.begun);
  const ancestry = ancestryOf(excerpt, timeline);
  if (own !== null) {
    // After a takeover, the gap is in the log of other members.
    const child = timelines.get(ancestry[ancestry.indexOf(own.timeline) - 1] ?? "");
    return child !== undefined && (child.begun?.parentEpoch ?? 0) <= own.epoch;
  }
  if (!hasJoined || timeline !== names.at(-1)) return false;
  // A timeline is marked as current only once it has a base, and the leader that began it may have crashed since.
  return current ? ancestry.includes(current) : names.length === 1;
}

/** Returns whether another instance has taken over since a member's epoch. */
export function isTakenOver(own: Epoch, end: Position): boolean {
  const isOwnAttempt = own.pendingToken !== undefined && end.takeover?.token === own.pendingToken;
  return end.epoch > own.epoch && !isOwnAttempt;
}

/** Returns false if a timeline only has the name of a member's own one, as after the archive was emptied. */
export function isSameTimeline({ timelineId }: Epoch, begun: Timeline | null): boolean {
  return !timelineId || !begun?.id || timelineId === begun.id;
}

export interface OwnTimelines {
  /** The timeline that a cluster writes and those that it continues after gaps, the latest first. */
  readonly lineage: readonly string[];
  /** Other timelines that the cluster may be writing instead. */
  readonly rivals: readonly string[];
}

/**
 * `own` is the timeline that the cluster reports, or "". A follower may report one from before a gap. The cluster ID
 * alone is not enough, because a restored cluster may have the ID of its original.
 */
export function ownTimelines(catalog: Catalog, clusterId: bigint, own: string): OwnTimelines {
  const candidates = ofCluster(catalog.names, clusterId).reverse();
  const current = tenuresOf(catalog)[0]?.lineage;
  const isKnown = catalog.timelines.has(own);
  // Release 0.2.0 marks no timeline as current, and its members continue the latest one.
  if (!isKnown && current === undefined) return { lineage: candidates, rivals: [] };
  const isCurrent = isKnown ? current?.includes(own) : candidates.includes(current![0]!);
  const lineage = existing(
    catalog,
    isCurrent ? current! : ancestryOf(catalog, isKnown ? own : candidates[0]!),
  );
  return { lineage, rivals: isKnown ? [] : candidates.filter((name) => !lineage.includes(name)) };
}

/**
 * Returns the timelines of a cluster, the latest first: those that were ever current, unless `own`, the timeline that
 * the cluster writes, shows that it is a copy.
 */
export function clusterTimelines(catalog: Catalog, clusterId: bigint, own: string): string[] {
  const promoted = existing(catalog, promotedTimelines(catalog));
  const isCopy = catalog.timelines.has(own) && !promoted.includes(own);
  if (!isCopy && promoted[0] !== undefined && clusterOf(promoted[0]) === clusterId) return promoted;
  const { lineage, rivals } = ownTimelines(catalog, clusterId, isCopy ? own : "");
  return [...lineage, ...rivals];
}

/**
 * Returns the timeline of the cluster that began the archive, after any gaps, or null if the records do not show
 * exactly one. If no timeline is current yet, that cluster may still make its own current.
 */
export function foundingTimeline(catalog: Catalog): string | null {
  const ancestries = catalog.names
    .map((name) => ancestryOf(catalog, name))
    .filter((ancestry) => catalog.timelines.get(ancestry.at(-1)!)?.origin === "first");
  const continued = ancestries.flatMap((ancestry) => ancestry.slice(1));
  const heads = ancestries.map(([head]) => head!).filter((head) => !continued.includes(head));
  return heads.length === 1 ? heads[0]! : null;
}

export interface Candidate {
  readonly timeline: string;
  /** First object of the timeline; null if the member has never read it. */
  readonly begun: Timeline | null;
  /** Whether the member has seen this timeline marked as current. */
  readonly wasCurrent: boolean;
}

/**
 * Returns the timelines that keep a member from marking its own as current if they can be restored, or null if only an
 * operator may mark it. A member may mark a timeline that continues the current one after a gap. If none is current,
 * it may mark one that cannot be a copy.
 */
export function successionRivals(
  excerpt: Excerpt,
  { timeline, begun, wasCurrent }: Candidate,
): string[] | null {
  const { names, current, timelines } = excerpt;
  const ancestry = ancestryOf(excerpt, timeline);
  if (current === null ? wasCurrent : ancestry.includes(current)) return [];
  const isOnly = names.every((name) => ancestry.includes(name));
  // Only the name of the current timeline may have survived when the archive was emptied.
  if (current !== null) return isOnly && begun?.origin === "first" ? [current] : null;
  const root = timelines.get(ancestry.at(-1)!);
  if (isOnly || root === undefined) return [];
  if (root.origin === "copy") return null;
  return possibleOriginals(excerpt, root).filter((name) => !ancestry.includes(name));
}
