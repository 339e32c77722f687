/** Decides whether a timeline that was never current may have served the clients. This file does no I/O. */
import { AmbiguousTimeline } from "../format/archive-problem.ts";
import { TIME_PRECISION_MS } from "../timeline/clock-steps.ts";
import type { Moment } from "../timeline/find-moment.ts";
import {
  type Catalog,
  promotedTimelines,
  reachesBack,
  type TimelineFacts,
  tenuresOf,
} from "./catalog.ts";
import type { CopyState } from "./copies.ts";
import { type Located, mayHaveUsed } from "./locate-moment.ts";
import { continuesLog } from "./periods.ts";
import { mayFollowGap } from "./unmarked.ts";

/** The timeline that a restore will use, and those that were never current but may have served instead. */
export interface Contest {
  readonly used: TimelineFacts;
  /** The lineage that contains `used`, and whether it is the current one. */
  readonly lineage: readonly string[];
  readonly isCurrent: boolean;
  readonly copies: readonly TimelineFacts[];
}

export function findContest(
  catalog: Catalog,
  { timelines }: Located,
  moment: Moment,
): Contest | null {
  const promoted = promotedTimelines(catalog);
  const searched = timelines.map((name) => catalog.timelines.get(name)!);
  const used = searched.find((facts) => reachesBack(facts, moment)) ?? searched[0];
  // The log of every restored cluster starts over, so an entry is not looked for in copies.
  if (!used?.moments || moment.kind === "entry") return null;
  const mayContradict = (copy: TimelineFacts): boolean => {
    const { timeline, origin, parent, moments, begunMs } = copy;
    if (copy === used || promoted.includes(timeline) || copy.isUnusedRollback) return false;
    if (!copy.isReadable) return moment.kind !== "revision";
    // A member marks its own timeline as current after an upgrade from release 0.2.0, and after a gap.
    const isReplaceable = mayFollowGap(copy) || (origin === "gap" && promoted.includes(parent));
    const markedMs = catalog.switches[0]?.wallMs ?? used.begunMs;
    if (isReplaceable && (moments?.newest.wallMs ?? begunMs) <= markedMs) return false;
    // Without a base, a timeline shows neither its revisions nor a gap before it.
    if (moments === null)
      return moment.kind === "time" ? moment.wallMs >= begunMs : moment.kind === "newest";
    // If no timeline is current, `locate` has compared all that can be restored.
    if (promoted.length === 0) return false;
    if (moment.kind !== "time") return moment.kind === "newest" || mayHaveUsed(copy, moment);
    const gapMs = continuesLog(copy, used)
      ? used.moments!.newest.wallMs + TIME_PRECISION_MS
      : Infinity;
    return moment.wallMs >= Math.min(gapMs, begunMs || Infinity, moments.oldest.wallMs);
  };
  const tenures = tenuresOf(catalog);
  const at = tenures.findIndex(({ lineage }) => lineage.includes(used.timeline));
  const copies = [...catalog.timelines.values()].filter(mayContradict);
  return { used, lineage: tenures[at]?.lineage ?? [used.timeline], isCurrent: at === 0, copies };
}

/** `states` has one item for each copy. Returns warnings, and throws if clients may be using a copy. */
export function judgeContest(
  { used, lineage, isCurrent, copies }: Contest,
  states: readonly CopyState[],
): string[] {
  const rivals: string[] = [];
  const warnings: string[] = [];
  for (const [at, { timeline, isReadable, moments }] of copies.entries()) {
    const { change, isSuperseded } = states[at]!;
    if (change === null) continue;
    const time = new Date(change.wallMs).toISOString();
    const rival = `${timeline} (${isReadable ? "last changed" : "encrypted with another key, written"} ${time})`;
    // A timeline that cannot be restored is no alternative, so an error would leave nothing to choose.
    if (isReadable && moments === null && !isSuperseded) {
      warnings.push(
        `timeline ${rival} may have newer writes, but cannot be restored because it has no ` +
          `copy of the database. Timeline ${used.timeline} does not include those writes`,
      );
    } else if (!isSuperseded) rivals.push(rival);
    else {
      warnings.push(
        `timeline ${rival} was never promoted. Clients later wrote to timeline ` +
          `${used.timeline}, which does not include the changes of ${timeline}`,
      );
    }
  }
  if (rivals.length === 0) return warnings;
  const mark = isCurrent && used.timeline === lineage[0] ? "current, " : "";
  const own = `${used.timeline} (${mark}revision ${used.moments!.newest.revision})`;
  throw new AmbiguousTimeline([own, ...rivals]);
}

/** Returns the timelines of restored clusters that began after the latest change of the current timeline. */
export function awaitingPromotion({ switches, timelines }: Catalog): string[] {
  const isAwaiting = ({ timeline, origin, begunMs }: TimelineFacts): boolean =>
    origin === "copy" &&
    begunMs > (switches[0]?.wallMs ?? Infinity) &&
    !switches.some((each) => each.timeline === timeline);
  return [...timelines.values()].filter(isAwaiting).map(({ timeline }) => timeline);
}
