/** Finds out whether a member may mark its own timeline as current, without an operator's command. */
import type { ArchiveFiles } from "../format/archive-files.ts";
import { clusterOf } from "../format/names.ts";
import type { Instance } from "../timeline/begin-epoch.ts";
import { hasDatabase, timelineOf } from "../timeline/find-moment.ts";
import { TakenOver } from "../timeline/taken-over.ts";
import { findEnd, type Position } from "../timeline/timeline-end.ts";
import type { Catalog } from "./catalog.ts";
import { readCurrent, retireTimeline } from "./current-timeline.ts";
import { type Candidate, successionRivals } from "./own-timeline.ts";
import { readCatalog, readLineage } from "./read-catalog.ts";

/** `soleInstance` is set for a single member, which first closes the timelines before its gaps. Throws TakenOver. */
export async function maySucceed(
  archive: ArchiveFiles,
  candidate: Candidate,
  current: string | null,
  soleInstance: Instance | null,
): Promise<boolean> {
  const lineage = await readLineage(archive, candidate.timeline);
  if (soleInstance !== null) await retireAncestors(archive, soleInstance, lineage);
  const names = await archive.timelines();
  // Without a current timeline, any of the others may be production's.
  const unread = current === null ? names.filter((name) => !lineage.has(name)) : [];
  const others = await readCatalog(archive, { switches: [], names: unread });
  const timelines = new Map([...lineage, ...others.timelines]);
  const rivals = successionRivals({ names, current, timelines }, candidate);
  for (const name of rivals ?? []) if (await hasDatabase(archive, name)) return false;
  return rivals !== null;
}

/** Returns the end of the timeline that is current in place of a vanished one, unless it may be a test copy's. */
export async function findReplacement(
  archive: ArchiveFiles,
  own: string,
): Promise<Position | null> {
  const current = (await readCurrent(archive))?.timeline || own;
  if (current === own || clusterOf(current) !== clusterOf(own)) return null;
  const origin = (await timelineOf(archive, current))?.origin;
  return origin === "first" || origin === "rollback" ? findEnd(archive, current) : null;
}

/** Keeps other instances from continuing the old timelines beside the new one. */
async function retireAncestors(
  archive: ArchiveFiles,
  instance: Instance,
  lineage: Catalog["timelines"],
): Promise<void> {
  for (const { timeline: successor, parent, begun } of [...lineage.values()].slice(0, -1)) {
    const { parentEpoch } = begun!;
    await retireTimeline(archive, instance, parent, {
      successor,
      isPromotion: false,
      check: ({ epoch, takeover }) => {
        if (epoch > parentEpoch && takeover?.successor !== successor) throw new TakenOver(takeover);
      },
    });
  }
}
