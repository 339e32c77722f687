/**
 * Infers what release 0.2.0 did not record: which timeline was current, and why a timeline began. No other file
 * interprets the origin `unknown`. This file does no I/O.
 */
import { AmbiguousTimeline } from "../format/archive-problem.ts";
import { clusterOf } from "../format/names.ts";
import type { Moment } from "../timeline/find-moment.ts";
import { type Catalog, reachesBack, type Tenure, type TimelineFacts } from "./catalog.ts";

/** Returns the timelines of release 0.2.0 that precede the first current one, the latest first. */
export function unmarkedTimelines(catalog: Catalog, tenures: readonly Tenure[]): TimelineFacts[] {
  const all = [...catalog.timelines.values()];
  const isEarlier = ({ timeline, origin, begunMs }: TimelineFacts): boolean =>
    origin === "unknown" &&
    begunMs < markedFromMs(catalog, tenures) &&
    !tenures.some(({ lineage }) => lineage.includes(timeline));
  return all
    .filter((facts) => all.length === 1 || facts.moments !== null)
    .filter((facts) => tenures.length === 0 || isEarlier(facts))
    .sort(byRecency);
}

/** Returns the time from which the archive records its current timeline. */
export function markedFromMs({ timelines }: Catalog, tenures: readonly Tenure[]): number {
  const first = tenures.at(-1);
  return first === undefined ? Infinity : (timelines.get(first.lineage.at(-1)!)?.begunMs ?? 0);
}

/** Within a cluster the numbers count, because the members' clocks may differ. */
function byRecency(one: TimelineFacts, other: TimelineFacts): number {
  if (clusterOf(one.timeline) !== clusterOf(other.timeline)) return other.begunMs - one.begunMs;
  return one.timeline < other.timeline ? 1 : -1;
}

/**
 * Throws if several timelines of release 0.2.0 may hold the moment. That release did not record whether a restored
 * cluster was a test or a recovery, and an idle production cluster looks like one that has stopped.
 */
export function rejectUnmarkedRivals(unmarked: readonly TimelineFacts[], moment: Moment): void {
  const isContinued = ({ timeline, moments }: TimelineFacts): boolean =>
    unmarked.some(({ origin, parent, moments: next }) => {
      return (
        origin === "gap" && parent === timeline && moments!.newest.wallMs <= next!.oldest.wallMs
      );
    });
  const mayHold = (facts: TimelineFacts): boolean => {
    if (moment.kind === "time") return reachesBack(facts, moment);
    if (moment.kind !== "revision") return true;
    return reachesBack(facts, moment) && moment.revision <= facts.moments!.newest.revision;
  };
  const rivals = unmarked.filter(
    (each) => !each.isUnusedRollback && !isContinued(each) && mayHold(each),
  );
  if (rivals.length < 2) return;
  throw new AmbiguousTimeline(
    rivals.map(({ timeline, moments }) => {
      const time = new Date(moments!.newest.wallMs).toISOString();
      return `${timeline} (last written ${time}, revision ${moments!.newest.revision})`;
    }),
  );
}

/** Returns whether release 0.2.0 may have begun a timeline after a gap, without recording that. */
export function mayFollowGap({ origin }: TimelineFacts): boolean {
  return origin === "unknown";
}

/** Returns whether release 0.2.0 may have begun a timeline to continue the log of `other`. */
export function mayContinue(facts: TimelineFacts, other: TimelineFacts | undefined): boolean {
  return mayFollowGap(facts) && (other === undefined || byRecency(facts, other) < 0);
}

/** Returns the timelines that may be the original of `root`, because any but the first one may be a test copy's. */
export function possibleOriginals(
  { timelines }: Pick<Catalog, "timelines">,
  root: TimelineFacts,
): string[] {
  if (root.origin !== "unknown") return [];
  const isEarlier = ({ timeline, begun, begunMs, parent }: TimelineFacts): boolean =>
    begun !== null &&
    parent !== root.timeline &&
    (timeline === root.parent || begunMs < root.begunMs);
  return [...timelines.values()].filter(isEarlier).map(({ timeline }) => timeline);
}
