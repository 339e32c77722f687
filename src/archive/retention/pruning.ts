/**
 * Removes what is older than the retention. An object is old only if two clocks say so: the one that
 * wrote its timestamp compared with the caller's, and the store's own.
 */

import { readRecords } from "../catalog/choose-timeline.ts";
import { examineCopy } from "../catalog/copies.ts";
import { type CurrentTimeline, readSwitches } from "../catalog/current-timeline.ts";
import { ancestryOf, tenuresOf } from "../catalog/periods.ts";
import type { ArchiveFiles } from "../format/archive-files.ts";
import { unlessKeyIsMissing } from "../format/archive-problem.ts";
import type { Base } from "../format/manifests.ts";
import { clusterOf, type Listing, timelineObject } from "../format/names.ts";
import { readTimeFilter } from "../timeline/clock-steps.ts";
import { timelineOf, wholeBase } from "../timeline/find-moment.ts";
import { hasAllParts } from "../timeline/restorability.ts";
import { readStoreTime } from "../timeline/store-time.ts";
import { surveyTimeline } from "../timeline/survey.ts";
import { removeRedundant, removeTimelines } from "./removal.ts";
import { outdated } from "./retention.ts";

/**
 * Called when a corrupt object keeps older ones from being removed.
 * `latestOf` is the name of the timeline if the object belongs to its latest base.
 */
export type CorruptionListener = (message: string, latestOf: string | null) => void;

export class Pruner {
  readonly #archive: ArchiveFiles;
  readonly #cutoffMs: number;
  readonly #retentionMs: number;
  readonly #onCorruption: CorruptionListener;
  #storeNowMs: number | null = null;
  /** Time by which the store's clock is ahead of the caller's; 0 if it was not read. */
  skewMs = 0;

  /** `cutoffMs` is the start of the retention period by the caller's clock. */
  constructor(
    archive: ArchiveFiles,
    cutoffMs: number,
    retentionMs: number,
    onCorruption: CorruptionListener = () => {},
  ) {
    this.#onCorruption = onCorruption;
    this.#archive = archive;
    this.#cutoffMs = cutoffMs;
    this.#retentionMs = retentionMs;
  }

  /** Removes the old part of a timeline. Returns the number of removed objects. */
  async trim(timeline: string): Promise<number> {
    const archive = this.#archive;
    const listing = await archive.listing(timeline);
    const bases = await basesOf(archive, timeline, listing);
    const begunMs = (await timelineOf(archive, timeline))?.wallMs ?? 0;
    const isTrusted = await readTimeFilter(archive, timeline, begunMs);
    const candidates: Base[] = [];
    for (const base of bases.filter(({ mark }) => isTrusted(mark))) {
      const file = listing.bases.find(({ index }) => index === base.mark.index)!;
      if (!(await this.#isOld(base.mark.wallMs, file.modifiedMs))) break;
      if (hasAllParts(listing, base)) candidates.unshift(base);
    }
    for (const oldest of candidates) {
      const old = outdated(listing, bases, oldest);
      const removed = await removeRedundant(archive, timeline, listing, old);
      if (typeof removed === "number") return removed;
      this.#onCorruption(removed, oldest === bases.at(-1) ? timeline : null);
    }
    return 0;
  }

  /**
   * Removes what is old in the timelines that `own` replaced. If `own` is the current timeline, these
   * are all earlier current ones, and copies of the same cluster that ended before it was promoted.
   */
  async pruneOthers(own: string): Promise<number> {
    const archive = this.#archive;
    const switches = await readSwitches(archive);
    const others = (await withLeftovers(archive, switches)).filter((timeline) => timeline !== own);
    // The others may be all that is left.
    if (others.length === 0 || (await surveyTimeline(archive, own)).missing !== null) return 0;
    const records = await readRecords(archive);
    const tenures = tenuresOf(records);
    const ancestry = ancestryOf(records, own);
    const current = records.switches[0]?.timeline;
    const isCurrent = current === own;
    const expired: string[] = [];
    let count = 0;
    for (const timeline of others) {
      const at = tenures.findIndex(({ lineage }) => lineage.includes(timeline));
      const isReplaced = at > 0 && isCurrent;
      const isAncestor = timeline !== current && ancestry.includes(timeline);
      const isCopy = isCurrent && at < 0 && clusterOf(timeline) === clusterOf(own);
      if (!isReplaced && !isAncestor && !isCopy) continue;
      const end = await unlessKeyIsMissing(this.#endOf(timeline));
      if (end === null) continue;
      // A copy that has run since the latest promotion may be what the clients really use, after a restore.
      if (isCopy && !isAncestor && (await this.#mayBeUsed(timeline, end.wallMs, switches[0]!)))
        continue;
      // Its last state is the answer for all times until it was replaced.
      const successor = tenures
        .slice(0, Math.max(at, 0))
        .findLast(({ lineage }) => lineage.length > 0);
      const endedMs = Math.max(end.wallMs, successor?.fromMs ?? 0);
      if (await this.#isOld(endedMs, end.modifiedMs)) expired.push(timeline);
      else count += await this.trim(timeline);
    }
    return count + (await this.remove(expired, own));
  }

  /** Removes whole timelines, if the latest state of `replacement` is intact. Returns the number of removed objects. */
  async remove(timelines: readonly string[], replacement: string): Promise<number> {
    const removed = await removeTimelines(this.#archive, timelines, replacement);
    if (typeof removed === "number") return removed;
    this.#onCorruption(removed, null);
    return 0;
  }

  async #mayBeUsed(copy: string, endMs: number, latest: CurrentTimeline): Promise<boolean> {
    if (endMs > latest.wallMs) return true;
    // The latest change of the current timeline may have been a member's own, after a gap.
    const isRestored = (await timelineOf(this.#archive, copy))?.origin === "copy";
    return isRestored && (await examineCopy(this.#archive, copy, [])).change !== null;
  }

  /** Returns whether the last write to a timeline is older than the retention. */
  async hasEnded(timeline: string): Promise<boolean> {
    const { wallMs, modifiedMs } = await this.#endOf(timeline);
    return this.#isOld(wallMs, modifiedMs);
  }

  async #latestMs(timeline: string): Promise<number> {
    const { moments, begunMs } = await surveyTimeline(this.#archive, timeline);
    return moments?.newest.wallMs ?? begunMs;
  }

  async #endOf(timeline: string): Promise<{ wallMs: number; modifiedMs: number }> {
    const { bases, parts, logs } = await this.#archive.listing(timeline);
    const first = await this.#archive.store.list(timelineObject(timeline));
    let modifiedMs = 0;
    for (const file of [...bases, ...parts, ...logs, ...first]) {
      modifiedMs = Math.max(modifiedMs, file.modifiedMs);
    }
    return { wallMs: await this.#latestMs(timeline), modifiedMs };
  }

  async #isOld(wallMs: number, modifiedMs: number): Promise<boolean> {
    if (wallMs > this.#cutoffMs) return false;
    if (this.#storeNowMs === null) {
      this.#storeNowMs = await readStoreTime(this.#archive);
      this.skewMs = this.#storeNowMs - this.#archive.clock.wallMs();
    }
    return modifiedMs <= this.#storeNowMs - this.#retentionMs;
  }
}

/** Returns all timelines, and removed ones to which a late request has added data again. */
async function withLeftovers(
  archive: ArchiveFiles,
  switches: readonly CurrentTimeline[],
): Promise<string[]> {
  const names = await archive.timelines();
  for (const { timeline } of switches) {
    if (timeline === "" || names.includes(timeline)) continue;
    const { parts, merged, logs, takeovers } = await archive.listing(timeline);
    const hasEntries = merged.length > 0 || logs.some(({ first }) => !takeovers.has(first));
    if (hasEntries || parts.length > 0) names.push(timeline);
  }
  return names;
}

/** Reads the manifests of all bases, oldest first. Damaged ones are left out, and go when they are too old. */
export async function basesOf(
  archive: ArchiveFiles,
  timeline: string,
  { bases }: Listing,
): Promise<Base[]> {
  const found = await Promise.all(bases.map((each) => wholeBase(archive, timeline, [each])));
  return found.filter((base) => base !== null);
}
