/** Reads what the choice of a timeline needs, for a restore or a member without data, and fails rather than guess. */
import { promoteCommand } from "../format/archive-command.ts";
import type { ArchiveFiles } from "../format/archive-files.ts";
import { AmbiguousTimeline, ArchiveProblem } from "../format/archive-problem.ts";
import { ofCluster } from "../format/names.ts";
import { provesWriteAfter } from "../timeline/client-changes.ts";
import type { Moment } from "../timeline/find-moment.ts";
import { type Catalog, type CatalogListing, promotedTimelines } from "./catalog.ts";
import { type CopyState, examineCopy } from "./copies.ts";
import { describeInterruptedSwitch } from "./current-timeline.ts";
import { type Located, locate } from "./locate-moment.ts";
import { clusterTimelines, continuedTimeline } from "./own-timeline.ts";
import { listCatalog, readCatalog, surveyCatalog } from "./read-catalog.ts";
import { findContest, judgeContest } from "./unpromoted.ts";

type Warn = (message: string) => void;

const LATEST: Moment = { kind: "newest" };

/** Returns the timelines that a restore searches if the user has named none. Throws ArchiveProblem. */
export async function chooseTimelines(
  archive: ArchiveFiles,
  moment: Moment,
  warn: Warn = () => {},
): Promise<Located> {
  const catalog = await readCatalog(archive);
  const current = catalog.switches[0]?.timeline;
  const isChoice = moment.kind === "newest" && catalog.names.length > 1 && current;
  const interrupted = isChoice ? await describeInterruptedSwitch(archive, current) : null;
  if (interrupted === null) return choose(archive, catalog, moment, warn);
  throw new ArchiveProblem(`the timeline is ambiguous: ${interrupted}`);
}

/** Throws ArchiveProblem if clients may be using a timeline that was never promoted. */
export async function rejectChangedCopies(archive: ArchiveFiles, catalog: Catalog): Promise<void> {
  try {
    await choose(archive, catalog, LATEST, () => {});
  } catch (error) {
    if (!(error instanceof AmbiguousTimeline)) throw error;
    throw new ArchiveProblem(
      `${error.summary}. A rollback always replaces the current timeline, so ` +
        "first promote the timeline that production writes to, even if it is " +
        `already current: ${promoteCommand(archive.target)}`,
    );
  }
}

/** Locates a moment, and throws if clients may have used a timeline that was never current instead. */
async function choose(
  archive: ArchiveFiles,
  known: Catalog,
  moment: Moment,
  warn: Warn,
): Promise<Located> {
  const promoted = promotedTimelines(known);
  const isClear = moment.kind === "newest" && known.names.every((name) => promoted.includes(name));
  const catalog = isClear ? known : await surveyCatalog(archive, known);
  const located = locate(catalog, moment);
  if (located.doubt !== undefined && moment.kind === "time") {
    const time = { number: 0, wallMs: moment.wallMs, storedMs: moment.wallMs };
    if (!(await provesWriteAfter(archive, located.timelines[0]!, time))) throw located.doubt;
  }
  const contest = findContest(catalog, located, moment);
  if (contest === null) return located;
  const states: CopyState[] = [];
  for (const { timeline } of contest.copies) {
    // The timeline that was promoted may be a restore of this copy, so the promotion says nothing about earlier times.
    states.push(await examineCopy(archive, timeline, contest.lineage, contest.isCurrent));
  }
  for (const warning of judgeContest(contest, states)) warn(warning);
  return located;
}

/** Reads the catalog for `clusterTimelines`. */
export async function lineageOf(
  archive: ArchiveFiles,
  clusterId: bigint,
  own: string = "",
): Promise<string[]> {
  return clusterTimelines(await readCatalog(archive), clusterId, own);
}

/**
 * Returns the timeline that a member of this cluster continues if it has no data, or null if the
 * archive is empty. Throws ArchiveProblem.
 */
export async function timelineToContinue(
  archive: ArchiveFiles,
  clusterId: bigint,
  warn: Warn = () => {},
  known?: CatalogListing,
): Promise<string | null> {
  const listing = known ?? (await listCatalog(archive));
  const timeline = continuedTimeline(listing, clusterId, archive.target);
  const names = ofCluster(listing.names, clusterId);
  if (timeline !== listing.switches[0]?.timeline || names.length === 1) return timeline;
  // This member may be that of a restored cluster that has the same ID and was never promoted.
  const catalog = await readCatalog(archive, { ...listing, names });
  // A member has not written a timeline whose key it lacks.
  const timelines = new Map(
    [...catalog.timelines].filter(([name, facts]) => facts.isReadable || name === timeline),
  );
  await choose(archive, { ...catalog, names: [...timelines.keys()], timelines }, LATEST, warn);
  return timeline;
}
