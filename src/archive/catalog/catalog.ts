/** The catalog is what an archive records about its timelines, as one value. This file does no I/O. */
import type { Mark } from "../format/log-object.ts";
import type { Timeline } from "../format/manifests.ts";
import { currentName } from "../format/names.ts";
import type { Moment } from "../timeline/find-moment.ts";
import type { TimelineSurvey } from "../timeline/survey.ts";
import type { CurrentTimeline } from "./current-timeline.ts";

export type NumberedMoment = Extract<Moment, { kind: "revision" | "entry" }>;

export interface TimelineFacts
  extends Pick<
    TimelineSurvey,
    "timeline" | "parent" | "origin" | "begunMs" | "moments" | "isUnusedRollback"
  > {
  /** First object of the timeline; null if it cannot be read. */
  readonly begun: Timeline | null;
  /** False if the timeline is encrypted with a key that was not given. */
  readonly isReadable: boolean;
}

/** The part of the catalog that is known without reading any timeline. */
export interface CatalogListing {
  /** Changes of the current timeline, the latest first. */
  readonly switches: readonly CurrentTimeline[];
  /** Names of the timelines, including the current one if its first object is missing. */
  readonly names: readonly string[];
}

export interface Catalog extends CatalogListing {
  readonly timelines: ReadonlyMap<string, TimelineFacts>;
  /** Times of the last writes of removed timelines, as far as they are known. */
  readonly removedEnds: ReadonlyMap<string, number>;
}

/** The time between two promotions or rollbacks. */
export interface Tenure {
  /** The current timeline and those that it continues after gaps, the latest first. Empty if the record is lost. */
  readonly lineage: readonly string[];
  readonly fromMs: number;
  /** Why the archive has no data for this tenure; null if it has. */
  readonly loss: string | null;
}

/** Returns a timeline and those that it continues after gaps, the latest first. The last one may have been removed. */
export function ancestryOf({ timelines }: Pick<Catalog, "timelines">, timeline: string): string[] {
  const ancestry = [timeline];
  for (;;) {
    const facts = timelines.get(ancestry.at(-1)!);
    if (facts?.origin !== "gap" || facts.parent === "" || ancestry.includes(facts.parent))
      return ancestry;
    ancestry.push(facts.parent);
  }
}

/** Returns the tenures, the latest first. */
export function tenuresOf(catalog: Catalog): Tenure[] {
  const { switches, timelines } = catalog;
  const tenures: Tenure[] = [];
  let expected = 1;
  for (const { number, timeline, wallMs } of switches.toReversed()) {
    // With only one timeline, a lost record leaves nothing to choose from.
    if ((timeline === "" || number > expected) && timelines.size > 1) {
      const state = number > expected ? "missing" : "corrupt";
      const loss = `the promotion record ${currentName(expected)} is ${state}, so the timeline in use is unknown`;
      // The lost change may have come right after the previous one.
      tenures.unshift({ lineage: [], fromMs: tenures[0]?.fromMs ?? -Infinity, loss });
    }
    expected = number + 1;
    if (timeline === "") continue;
    const lineage = ancestryOf(catalog, timeline);
    const loss = timelines.has(timeline)
      ? null
      : `timeline ${timeline} was current, but has been removed`;
    const [previous] = tenures;
    const head = previous?.lineage[0] ?? "";
    // A timeline that is promoted again has writes from after the gap, so its end no longer shows where the gap is.
    const isReused =
      switches.some((each) => each.number > number && each.timeline === head) ||
      tenures.some((tenure) => tenure.lineage.includes(timeline));
    const isContinued = timeline === head || (lineage.includes(head) && !isReused);
    if (isContinued) tenures[0] = { lineage, fromMs: previous!.fromMs, loss };
    else tenures.unshift({ lineage, fromMs: previous === undefined ? -Infinity : wallMs, loss });
  }
  return tenures;
}

/** Returns the timelines that were ever current, and their ancestors, the latest first. */
export function promotedTimelines(catalog: Catalog): string[] {
  return [...new Set(tenuresOf(catalog).flatMap(({ lineage }) => lineage))];
}

export function existing({ timelines }: Catalog, names: readonly string[]): string[] {
  return [...new Set(names)].filter((name) => timelines.has(name));
}

/** Returns how far a mark is ahead of the moment. The result is negative if the mark is earlier. */
export function distance(mark: Mark, moment: NumberedMoment): number {
  return moment.kind === "revision" ? mark.revision - moment.revision : mark.index - moment.index;
}

/** Returns whether a restore of the moment can use this timeline. */
export function reachesBack({ moments }: TimelineFacts, moment: Moment): boolean {
  if (moments === null || moment.kind === "newest") return false;
  if (moment.kind === "time") return moments.oldest.wallMs <= moment.wallMs;
  if (distance(moments.oldest, moment) > 0) return false;
  // A revision after the end of a timeline is an error, whereas the search for an entry continues.
  return moment.kind === "revision" || distance(moments.newest, moment) >= 0;
}
