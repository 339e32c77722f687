/** Finds the timelines that hold a moment, or throws if the archive's records do not prove them. Does no I/O. */
import { ArchiveProblem, MissingMoment } from "../format/archive-problem.ts";
import type { Mark } from "../format/log-object.ts";
import { clusterOf } from "../format/names.ts";
import type { Replayed } from "../restore/replay-log.ts";
import { TIME_PRECISION_MS } from "../timeline/clock-steps.ts";
import type { Moment } from "../timeline/find-moment.ts";
import {
  ancestryOf,
  continuesLog,
  type Period,
  periodAt,
  type Records,
  type Tenure,
  type TimelineFacts,
  tenuresOf,
  unmarkedTimelines,
} from "./periods.ts";

type NumberedMoment = Extract<Moment, { kind: "revision" | "entry" }>;

/**
 * The most revisions or entries that a cluster is assumed to write before its first base. A restore raises the
 * revision by more than this.
 */
const UNARCHIVED_MAX = 500_000_000;

export interface Located {
  /** The timelines to search, the latest first. */
  readonly timelines: readonly string[];
  /** The error to throw unless clients changed a key in these timelines after the moment. */
  readonly doubt?: MissingMoment;
  /** Throws MissingMoment if the replay shows that the moment may belong to another timeline. */
  readonly confirm?: (replayed: Omit<Replayed, "state">) => void;
}

export class AmbiguousTimeline extends ArchiveProblem {
  /** The message without its advice. */
  readonly summary: string;

  constructor(candidates: readonly string[]) {
    const summary = `the timeline is ambiguous: ${candidates.join(", ")}`;
    super(
      `${summary}. Choose one with ` +
        '"cairn archive promote URL --timeline NAME", or pass --timeline for a single restore',
    );
    this.summary = summary;
  }
}

function unproven(reason: string, timeline: string = "NAME"): MissingMoment {
  return new MissingMoment(
    `${reason}. Compare the timelines with "cairn archive list", and pass --timeline ${timeline}`,
  );
}

/** Locates a moment of the clusters that served as production. Throws ArchiveProblem. */
export function locate(records: Records, moment: Moment): Located {
  const tenures = tenuresOf(records);
  if (moment.kind === "time") {
    const period = periodAt(records, moment.wallMs);
    if (period.kind !== "unmarked") return locateIn(records, period);
  } else if (moment.kind !== "newest") {
    const located = locateNumber(records, tenures, moment);
    if (located !== null) return located;
  } else if (tenures[0] !== undefined) {
    const { lineage, loss } = tenures[0];
    if (loss !== null) throw unproven(loss, 'NAME, or run "cairn archive promote"');
    return { timelines: existing(records, lineage) };
  }
  const unmarked = unmarkedTimelines(records, tenures);
  if (unmarked.length > 1) rejectUnmarkedRivals(unmarked, moment);
  // If no timeline holds the moment, the search of all of them says where the archive begins.
  const names = [
    ...tenures.flatMap(({ lineage }) => lineage),
    ...unmarked.map(({ timeline }) => timeline),
  ];
  const isUnmarked = moment.kind === "time" || tenures.length === 0;
  return {
    timelines: existing(records, isUnmarked ? unmarked.map(({ timeline }) => timeline) : names),
  };
}

function existing({ timelines }: Records, names: readonly string[]): string[] {
  return [...new Set(names)].filter((name) => timelines.has(name));
}

function locateIn(records: Records, period: Period): Located {
  const timelines = existing(records, period.timelines);
  if (period.kind === "served") return { timelines };
  const doubt = unproven(`the archive cannot restore that time: ${period.reason}`);
  if (period.kind !== "ambiguous") throw doubt;
  // Writes after another promotion of the same timeline do not count, so the replay must find an earlier one.
  const confirm: Located["confirm"] = ({ isReached, caveat }) => {
    if (!isReached || caveat !== null) throw doubt;
  };
  return { timelines, doubt, confirm };
}

/** Returns how far a mark is ahead of the moment. The result is negative if the mark is earlier. */
function distance(mark: Mark, moment: NumberedMoment): number {
  return moment.kind === "revision" ? mark.revision - moment.revision : mark.index - moment.index;
}

/** Returns whether a restore of the moment can use this timeline. */
function reachesBack({ moments }: TimelineFacts, moment: Moment): boolean {
  if (moments === null || moment.kind === "newest") return false;
  if (moment.kind === "time") return moments.oldest.wallMs <= moment.wallMs;
  if (distance(moments.oldest, moment) > 0) return false;
  // A revision after the end of a timeline is an error, whereas the search for an entry continues.
  return moment.kind === "revision" || distance(moments.newest, moment) >= 0;
}

/**
 * Returns whether a timeline may have had its own write with this number, even if it is not archived. Numbers are
 * reused after a recovery from quorum loss, and after a restore that does not raise the revision.
 */
function mayHaveUsed({ moments, origin }: TimelineFacts, moment: NumberedMoment): boolean {
  if (moments === null || distance(moments.newest, moment) < 0) return false;
  // A rollback always raises the revision, and its first base claims the raised one.
  const isRaised = origin === "rollback" && moment.kind === "revision";
  return distance(moments.oldest, moment) < (isRaised ? 1 : UNARCHIVED_MAX);
}

/** Returns null if no timeline that was ever current reaches back to the number. */
function locateNumber(
  records: Records,
  tenures: readonly Tenure[],
  moment: NumberedMoment,
): Located | null {
  const factsOf = (names: readonly string[]): TimelineFacts[] =>
    existing(records, names).map((name) => records.timelines.get(name)!);
  // A lineage that cannot be read may hold the number, and the search reports what is wrong with it.
  const mayHold = (lineage: readonly TimelineFacts[]): boolean =>
    lineage.some((facts) => reachesBack(facts, moment)) || lineage[0]?.moments === null;
  const found = tenures.findIndex(({ lineage }) => mayHold(factsOf(lineage)));
  const unmarked = unmarkedTimelines(records, tenures).filter((facts) =>
    reachesBack(facts, moment),
  );
  if (tenures.length === 0 || (found < 0 && unmarked.length === 0)) return null;
  if (found < 0) rejectUnmarkedRivals(unmarked, moment);
  const lineage = tenures[found]?.lineage ?? unmarked.map(({ timeline }) => timeline);
  const used =
    factsOf(lineage).find((facts) => reachesBack(facts, moment))?.timeline ?? lineage[0]!;
  // An ancestor that was promoted again after the gap has revisions of its own.
  const continuing = lineage.slice(0, lineage.indexOf(used) + 1);
  const wanted =
    moment.kind === "revision" ? `revision ${moment.revision}` : `entry ${moment.index}`;
  const first = tenures.findLastIndex((tenure) => tenure.lineage.includes(lineage.at(-1)!));
  const lost = (first < 0 ? tenures : tenures.slice(0, first))
    .filter(({ loss }) => loss !== null)
    .map(({ lineage: [name] }) => (name ? `${name} (removed)` : "an unknown timeline"));
  // Release 0.2.0 did not record whether a timeline continues another one.
  const isRival = (facts: TimelineFacts): boolean =>
    facts.origin !== "unknown" &&
    !continuing.includes(facts.timeline) &&
    mayHaveUsed(facts, moment);
  const rivalsAmong = (names: readonly string[]): string =>
    [
      ...factsOf(names)
        .filter(isRival)
        .map(({ timeline }) => timeline),
      ...lost,
    ].join(" or ");
  const reusing = found === 0 ? "" : rivalsAmong(tenures.flatMap((tenure) => tenure.lineage));
  if (reusing !== "") {
    throw unproven(
      `${wanted} is ambiguous: timeline ${used} contains it but is no longer current, and ${reusing} ` +
        "may have used the same number for a different write",
      used,
    );
  }
  // A timeline that is promoted again skips the revisions of those that had replaced it.
  const confirm: Located["confirm"] = ({ mark }) => {
    if (moment.kind !== "revision" || mark.revision >= moment.revision) return;
    const owners = rivalsAmong([...records.timelines.keys()]);
    if (owners !== "")
      throw unproven(`timeline ${used} skipped ${wanted}, which may belong to ${owners}`);
  };
  return { timelines: existing(records, lineage), confirm };
}

/**
 * Throws if several timelines of release 0.2.0 may hold the moment. That release did not record whether a restored
 * cluster was a test or a recovery, and an idle production cluster looks like one that has stopped.
 */
function rejectUnmarkedRivals(unmarked: readonly TimelineFacts[], moment: Moment): void {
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

/** Returns the timeline that a restore will use, and those that were never current but may have served instead. */
export function contradictingCopies(
  records: Records,
  { timelines }: Located,
  moment: Moment,
): { used: TimelineFacts; copies: TimelineFacts[] } | null {
  const promoted = tenuresOf(records).flatMap(({ lineage }) => lineage);
  const searched = timelines.map((name) => records.timelines.get(name)!);
  const used = searched.find((facts) => reachesBack(facts, moment)) ?? searched[0];
  // The log of every restored cluster starts over, so an entry is not looked for in copies.
  if (promoted.length === 0 || !used?.moments || moment.kind === "entry") return null;
  const mayContradict = (copy: TimelineFacts): boolean => {
    const { timeline, origin, parent, moments, begunMs } = copy;
    if (copy === used || promoted.includes(timeline) || copy.isUnusedRollback) return false;
    if (moments === null) return !copy.isReadable && moment.kind !== "revision";
    // A member marks its own timeline as current after an upgrade from release 0.2.0, and after a gap.
    const isReplaceable = origin === "unknown" || (origin === "gap" && promoted.includes(parent));
    if (isReplaceable && moments.newest.wallMs <= records.switches[0]!.wallMs) return false;
    if (moment.kind !== "time") return moment.kind === "newest" || mayHaveUsed(copy, moment);
    const gapMs = continuesLog(copy, used)
      ? used.moments!.newest.wallMs + TIME_PRECISION_MS
      : Infinity;
    return moment.wallMs >= Math.min(gapMs, begunMs || Infinity, moments.oldest.wallMs);
  };
  return { used, copies: [...records.timelines.values()].filter(mayContradict) };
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
export function ownTimelines(records: Records, clusterId: bigint, own: string): OwnTimelines {
  const candidates = [...records.timelines.keys()]
    .filter((name) => clusterOf(name) === clusterId)
    .reverse();
  const current = tenuresOf(records)[0]?.lineage;
  const isKnown = records.timelines.has(own);
  // Release 0.2.0 marks no timeline as current, and its members continue the latest one.
  if (!isKnown && current === undefined) return { lineage: candidates, rivals: [] };
  const isCurrent = isKnown ? current?.includes(own) : candidates.includes(current![0]!);
  const lineage = existing(
    records,
    isCurrent ? current! : ancestryOf(records, isKnown ? own : candidates[0]!),
  );
  return { lineage, rivals: isKnown ? [] : candidates.filter((name) => !lineage.includes(name)) };
}

/** Locates a moment in the past of one cluster, which has no state for a time at which its timeline was replaced. */
export function locateOwn(records: Records, lineage: readonly string[], moment: Moment): Located {
  const isOwn = ([head = ""]: readonly string[]): boolean => lineage.includes(head);
  const tenures = tenuresOf(records).filter((tenure) => isOwn(tenure.lineage));
  const anyTime: Located = { timelines: lineage };
  if (moment.kind !== "time" || moment.wallMs >= (tenures[0]?.fromMs ?? -Infinity)) return anyTime;
  // A restored cluster ran before its promotion, but the base of a rollback is older than its timeline.
  const isRollback = records.timelines.get(lineage.at(-1)!)?.origin === "rollback";
  if (!isRollback && moment.wallMs < tenures.at(-1)!.fromMs) return anyTime;
  const period = periodAt(records, moment.wallMs);
  if (isOwn(period.timelines) || period.kind === "removed" || period.kind === "unknown") {
    return { ...locateIn(records, period), timelines: lineage };
  }
  const [other] = period.timelines;
  throw unproven(
    `timeline ${other} was current at that time, but this cluster uses timeline ${lineage[0]}`,
    other,
  );
}
