/** Finds the timelines that hold a moment, or throws if the archive's records do not prove them. Does no I/O. */
import { RESTORED_REVISION_GAP } from "../../base/revision-rules.ts";
import { MissingMoment } from "../format/archive-problem.ts";
import type { Mark } from "../format/log-object.ts";
import type { Moment } from "../timeline/find-moment.ts";
import {
  type Catalog,
  distance,
  existing,
  type NumberedMoment,
  promotedTimelines,
  reachesBack,
  type Tenure,
  type TimelineFacts,
  tenuresOf,
} from "./catalog.ts";
import { type Period, periodAt } from "./periods.ts";
import { mayContinue, rejectUnmarkedRivals, unmarkedTimelines } from "./unmarked.ts";

export interface Located {
  /** The timelines to search, the latest first. */
  readonly timelines: readonly string[];
  /** The error to throw unless clients changed a key in these timelines after the moment. */
  readonly doubt?: MissingMoment;
  /** Throws MissingMoment if the replay shows that the moment may belong to another timeline. */
  readonly confirm?: (replayed: { mark: Mark; isReached: boolean; caveat: string | null }) => void;
}

function unproven(reason: string, timeline: string = "NAME"): MissingMoment {
  return new MissingMoment(
    `${reason}. Compare the timelines with "cairn archive list", and pass --timeline ${timeline}`,
  );
}

/** Locates a moment of the clusters that served as production. Throws ArchiveProblem. */
export function locate(catalog: Catalog, moment: Moment): Located {
  const tenures = tenuresOf(catalog);
  if (moment.kind === "time") {
    const period = periodAt(catalog, moment.wallMs);
    if (period.kind !== "unmarked") return locateIn(catalog, period);
  } else if (moment.kind !== "newest") {
    const located = locateNumber(catalog, tenures, moment);
    if (located !== null) return located;
  } else if (tenures[0] !== undefined) {
    const { lineage, loss } = tenures[0];
    if (loss !== null) throw unproven(loss, 'NAME, or run "cairn archive promote"');
    return { timelines: existing(catalog, lineage) };
  }
  const unmarked = unmarkedTimelines(catalog, tenures);
  if (unmarked.length > 1) rejectUnmarkedRivals(unmarked, moment);
  // If no timeline holds the moment, the search of all of them says where the archive begins.
  const names = unmarked.map(({ timeline }) => timeline);
  const promoted = moment.kind === "time" ? [] : promotedTimelines(catalog);
  return { timelines: existing(catalog, [...promoted, ...names]) };
}

function locateIn(catalog: Catalog, period: Period): Located {
  const timelines = existing(catalog, period.timelines);
  if (period.kind === "served") return { timelines };
  const doubt = unproven(`the archive cannot restore that time: ${period.reason}`);
  if (period.kind !== "ambiguous") throw doubt;
  // Writes after another promotion of the same timeline do not count, so the replay must find an earlier one.
  const confirm: Located["confirm"] = ({ isReached, caveat }) => {
    if (!isReached || caveat !== null) throw doubt;
  };
  return { timelines, doubt, confirm };
}

/**
 * Returns whether a timeline may have had its own write with this number, even if it is not archived. Numbers are
 * reused after a recovery from quorum loss, and after a restore that does not raise the revision.
 */
export function mayHaveUsed({ moments, origin }: TimelineFacts, moment: NumberedMoment): boolean {
  if (moments === null || distance(moments.newest, moment) < 0) return false;
  // A rollback always raises the revision, and its first base claims the raised one.
  const isRaised = origin === "rollback" && moment.kind === "revision";
  // A cluster writes fewer revisions or entries before its first base than a restore skips.
  return distance(moments.oldest, moment) < (isRaised ? 1 : RESTORED_REVISION_GAP);
}

/** Returns null if no timeline that was ever current reaches back to the number. */
function locateNumber(
  catalog: Catalog,
  tenures: readonly Tenure[],
  moment: NumberedMoment,
): Located | null {
  const factsOf = (names: readonly string[]): TimelineFacts[] =>
    existing(catalog, names).map((name) => catalog.timelines.get(name)!);
  // A lineage that cannot be read may hold the number, and the search reports what is wrong with it.
  const mayHold = (lineage: readonly TimelineFacts[]): boolean =>
    lineage.some((facts) => reachesBack(facts, moment)) || lineage[0]?.moments === null;
  const found = tenures.findIndex(({ lineage }) => mayHold(factsOf(lineage)));
  const unmarked = unmarkedTimelines(catalog, tenures).filter((facts) =>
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
  const isRival = (facts: TimelineFacts): boolean =>
    !continuing.includes(facts.timeline) &&
    mayHaveUsed(facts, moment) &&
    // The numbers before the first base of a timeline that continues this one are the same writes.
    (reachesBack(facts, moment) || !mayContinue(facts, catalog.timelines.get(used)));
  const rivalsAmong = (names: readonly string[]): string =>
    [
      ...factsOf(names)
        .filter(isRival)
        .map(({ timeline }) => timeline),
      ...lost,
    ].join(" or ");
  const earlier = found > 0 ? unmarked.map(({ timeline }) => timeline) : [];
  const reusing = found === 0 ? "" : rivalsAmong([...promotedTimelines(catalog), ...earlier]);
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
    const owners = rivalsAmong(catalog.names);
    if (owners !== "")
      throw unproven(`timeline ${used} skipped ${wanted}, which may belong to ${owners}`);
  };
  return { timelines: existing(catalog, lineage), confirm };
}

/** Locates a moment in the past of one cluster, which has no state for a time at which its timeline was replaced. */
export function locateOwn(catalog: Catalog, lineage: readonly string[], moment: Moment): Located {
  const isOwn = ([head = ""]: readonly string[]): boolean => lineage.includes(head);
  const tenures = tenuresOf(catalog).filter((tenure) => isOwn(tenure.lineage));
  const anyTime: Located = { timelines: lineage };
  if (moment.kind !== "time" || moment.wallMs >= (tenures[0]?.fromMs ?? -Infinity)) return anyTime;
  // A restored cluster ran before its promotion, but the base of a rollback is older than its timeline.
  const isRollback = catalog.timelines.get(lineage.at(-1)!)?.origin === "rollback";
  if (!isRollback && moment.wallMs < tenures.at(-1)!.fromMs) return anyTime;
  const period = periodAt(catalog, moment.wallMs);
  if (isOwn(period.timelines) || period.kind === "removed" || period.kind === "unknown") {
    return { ...locateIn(catalog, period), timelines: lineage };
  }
  const [other] = period.timelines;
  throw unproven(
    `timeline ${other} was current at that time, but this cluster uses timeline ${lineage[0]}`,
    other,
  );
}
