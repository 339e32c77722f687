/**
 * Judges the timelines that were never current. Such a copy may be a test, or a restored cluster that serves the
 * clients although nobody promoted it. The current timeline must not be chosen silently over the latter.
 */

import { EMPTY_BYTES } from "../../base/bytes.ts";
import type { ArchiveFiles } from "../format/archive-files.ts";
import { unlessDamaged, unlessKeyIsMissing } from "../format/archive-problem.ts";
import {
  type Listing,
  timelineObject,
  type Verdict,
  verdictName,
  verdictsOf,
} from "../format/names.ts";
import { findLastChange, type LastChange, provesWriteAfter } from "../timeline/client-changes.ts";
import { timelineOf } from "../timeline/find-moment.ts";
import { listLogFrom, newestFile } from "../timeline/log-files.ts";
import { listLogEnd } from "../timeline/timeline-end.ts";
import { ancestryOf } from "./catalog.ts";
import { readSwitches } from "./current-timeline.ts";
import { readCatalog } from "./read-catalog.ts";

export interface CopyState {
  /** Last change that no operator has settled; null if there is none. */
  readonly change: LastChange | null;
  /** Whether clients have written to the current timeline since that change. */
  readonly isSuperseded: boolean;
  /** Number of the last log object that was examined. */
  readonly number: number;
  /** Whether the archive already has this verdict. */
  readonly isRecorded: boolean;
}

/**
 * `lineage` is the current timeline and those that it continues after gaps. Unless `trustsPromotions` is set, changes
 * count even if an operator has settled them.
 */
export async function examineCopy(
  archive: ArchiveFiles,
  copy: string,
  lineage: readonly string[],
  trustsPromotions: boolean = true,
): Promise<CopyState> {
  const verdicts = await archive.list(verdictsOf(copy));
  const recordedUpTo = (verdict: Verdict): number => {
    const latest = verdicts.findLast(({ name }) => name.endsWith(verdict));
    return latest === undefined
      ? -1
      : Number.parseInt(latest.name.slice(verdictsOf(copy).length), 10);
  };
  const settled = Math.max(
    recordedUpTo("unchanged"),
    trustsPromotions ? recordedUpTo("settled") : -1,
  );
  const listing = await listLogFrom(archive, copy, settled);
  const number = lastNumberOf(listing);
  const found = await findLastChange(archive, listing, Math.max(settled, 0));
  const change =
    (found && (await withoutMergeDelay(archive, copy, listing, found))) ??
    (settled < 0 ? await findEarlyChange(archive, copy) : null);
  if (change === null)
    return { change, isSuperseded: false, number, isRecorded: settled >= number };
  const superseded = recordedUpTo("superseded");
  let isSuperseded = superseded >= change.number;
  for (const timeline of lineage) {
    if (isSuperseded) break;
    isSuperseded = await provesWriteAfter(archive, timeline, change);
  }
  return { change, isSuperseded, number, isRecorded: superseded >= number };
}

/**
 * Corrects the store's timestamp of a change that was found in a merged file, which may have been
 * written long after the change. If the original object is gone, the member's timestamp is converted
 * to the store's clock, by the larger of their differences at the two ends of the timeline.
 */
async function withoutMergeDelay(
  archive: ArchiveFiles,
  copy: string,
  { logs }: Listing,
  change: LastChange,
): Promise<LastChange> {
  const original = logs.find(({ first }) => first === change.number);
  if (original !== undefined) return { ...change, storedMs: original.modifiedMs };
  const latest = logs.at(-1);
  const hasOwnTime = change.wallMs !== change.storedMs;
  if (!hasOwnTime || latest === undefined || latest.first < change.number) return change;
  const [begun, [first], objects] = await Promise.all([
    unlessKeyIsMissing(timelineOf(archive, copy)),
    archive.list(timelineObject(copy)),
    unlessKeyIsMissing(unlessDamaged(archive.log(latest))),
  ]);
  const endMs = objects?.[0]?.wallMs;
  if (!begun || !first?.modifiedMs || !endMs) return change;
  const offsetMs = Math.max(first.modifiedMs - begun.wallMs, latest.modifiedMs - endMs);
  return { ...change, storedMs: Math.min(change.storedMs, change.wallMs + offsetMs) };
}

/** Returns the changes that only the first base of a timeline has, or null if there are none. */
async function findEarlyChange(archive: ArchiveFiles, copy: string): Promise<LastChange | null> {
  const begun = await unlessKeyIsMissing(timelineOf(archive, copy));
  if (begun?.hasChanges === false) return null;
  const [{ modifiedMs: storedMs = 0 } = {}] = await archive.list(timelineObject(copy));
  return { number: 0, wallMs: begun?.wallMs ?? storedMs, storedMs };
}

/** Records that an operator has chosen `current` over all that the other timelines have so far. */
export async function settleCopies(archive: ArchiveFiles, current: string): Promise<void> {
  for (const copy of await archive.timelines()) {
    if (copy === current) continue;
    const number = lastNumberOf(await listLogEnd(archive, copy));
    await archive.store.create(verdictName(copy, number, "settled"), EMPTY_BYTES);
  }
}

/** Records which copies are harmless, before pruning removes the log objects that prove it. */
export async function recordVerdicts(archive: ArchiveFiles): Promise<void> {
  const names = await archive.timelines();
  const switches = names.length > 1 ? await readSwitches(archive) : [];
  if (!switches[0]?.timeline) return;
  const lineage = ancestryOf(await readCatalog(archive, { switches, names }), switches[0].timeline);
  for (const copy of names) {
    if (lineage.includes(copy) || switches.some(({ timeline }) => timeline === copy)) continue;
    for (const trustsPromotions of [false, true]) {
      const state = await examineCopy(archive, copy, lineage, trustsPromotions);
      if (state.isRecorded || (state.change !== null && !state.isSuperseded)) continue;
      const harmless = trustsPromotions ? "settled" : "unchanged";
      const verdict = state.isSuperseded ? "superseded" : harmless;
      await archive.store.create(verdictName(copy, state.number, verdict), EMPTY_BYTES);
    }
  }
}

function lastNumberOf(listing: Listing): number {
  return newestFile(listing)?.last ?? 0;
}
