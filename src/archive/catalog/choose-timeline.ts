/** Chooses the timeline for a restore or a member without data, and fails rather than guess. */
import type { ArchiveFiles } from "../format/archive-files.ts";
import { ArchiveProblem, unlessKeyIsMissing } from "../format/archive-problem.ts";
import { clusterOf } from "../format/names.ts";
import { provesWriteAfter } from "../timeline/client-changes.ts";
import { damageOf, type Moment, timelineOf } from "../timeline/find-moment.ts";
import { surveyTimeline } from "../timeline/survey.ts";
import { findEnd } from "../timeline/timeline-end.ts";
import { examineCopy } from "./copies.ts";
import {
  type CurrentTimeline,
  describeInterruptedSwitch,
  listTimelines,
  readSwitches,
} from "./current-timeline.ts";
import {
  AmbiguousTimeline,
  contradictingCopies,
  type Located,
  locate,
  ownTimelines,
} from "./locate-moment.ts";
import { type Records, type TimelineFacts, tenuresOf } from "./periods.ts";

type Warn = (message: string) => void;

/** Reads the changes of the current timeline and the first object of each timeline. `moments` stays null. */
export async function readRecords(archive: ArchiveFiles): Promise<Records> {
  const switches = await readSwitches(archive);
  return readBeginnings(archive, switches, await listTimelines(archive, switches[0]));
}

async function readBeginnings(
  archive: ArchiveFiles,
  switches: readonly CurrentTimeline[],
  names: readonly string[],
): Promise<Records> {
  const read = async (timeline: string): Promise<[string, TimelineFacts]> => {
    const found = await unlessKeyIsMissing(
      timelineOf(archive, timeline).then((begun) => ({ begun })),
    );
    const { parent = "", origin = "unknown", wallMs: begunMs = 0 } = found?.begun ?? {};
    const unread = { moments: null, isUnusedRollback: false };
    return [timeline, { timeline, parent, origin, begunMs, isReadable: found !== null, ...unread }];
  };
  return {
    switches,
    timelines: new Map(await Promise.all(names.map(read))),
    removedEnds: new Map(),
  };
}

/** Adds the times and revisions that each timeline holds, which takes a listing of all objects. */
export async function surveyRecords(archive: ArchiveFiles, records: Records): Promise<Records> {
  const { switches } = records;
  const survey = async ([name, facts]: [string, TimelineFacts]): Promise<
    [string, TimelineFacts]
  > => {
    const surveying = surveyTimeline(archive, name);
    // Without a current timeline, any of them may be production's.
    const found = await (switches.length === 0 ? surveying : unlessKeyIsMissing(surveying));
    return [name, { ...facts, ...found, isReadable: found !== null }];
  };
  const removedEnds = new Map<string, number>();
  for (const { timeline } of switches) {
    if (timeline === "" || records.timelines.has(timeline)) continue;
    // The takeover that ended a timeline is never removed.
    const end = await unlessKeyIsMissing(findEnd(archive, timeline).catch(damageOf));
    if (!(end instanceof ArchiveProblem) && end?.wallMs) removedEnds.set(timeline, end.wallMs);
  }
  // A single timeline has no rival whose range would matter.
  if (records.timelines.size < 2) return { ...records, removedEnds };
  return {
    switches,
    timelines: new Map(await Promise.all([...records.timelines].map(survey))),
    removedEnds,
  };
}

/** Returns the timelines that a restore searches if the user has named none. Throws ArchiveProblem. */
export async function chooseTimelines(
  archive: ArchiveFiles,
  moment: Moment,
  warn: Warn = () => {},
): Promise<Located> {
  const records = await readRecords(archive);
  const current = records.switches[0]?.timeline;
  const isChoice = moment.kind === "newest" && records.timelines.size > 1 && current;
  const interrupted = isChoice ? await describeInterruptedSwitch(archive, current) : null;
  if (interrupted === null) return choose(archive, records, moment, warn);
  throw new ArchiveProblem(`the timeline is ambiguous: ${interrupted}`);
}

/** Throws ArchiveProblem if clients may be using a timeline that was never promoted. */
export async function rejectChangedCopies(archive: ArchiveFiles): Promise<void> {
  try {
    await choose(archive, await readRecords(archive), { kind: "newest" }, () => {});
  } catch (error) {
    if (!(error instanceof AmbiguousTimeline)) throw error;
    throw new ArchiveProblem(
      `${error.summary}. A rollback always replaces the current timeline, so ` +
        "first promote the timeline that production writes to, even if it is " +
        'already current: "cairn archive promote URL --timeline NAME"',
    );
  }
}

/** Locates a moment, and throws if clients may have used a timeline that was never current instead. */
async function choose(
  archive: ArchiveFiles,
  known: Records,
  moment: Moment,
  warn: Warn,
): Promise<Located> {
  const tenures = tenuresOf(known);
  const promoted = new Set(tenures.flatMap(({ lineage }) => lineage));
  const isClear =
    moment.kind === "newest" && [...known.timelines.keys()].every((name) => promoted.has(name));
  const records = isClear ? known : await surveyRecords(archive, known);
  const located = locate(records, moment);
  if (located.doubt !== undefined && moment.kind === "time") {
    const time = { number: 0, wallMs: moment.wallMs, storedMs: moment.wallMs };
    const log = await archive.listing(located.timelines[0]!, "log", "merged");
    if (!(await provesWriteAfter(archive, log, time))) throw located.doubt;
  }
  const contest = contradictingCopies(records, located, moment);
  if (contest === null) return located;
  const { used, copies } = contest;
  const lineage = tenures.find((each) => each.lineage.includes(used.timeline))?.lineage ?? [
    used.timeline,
  ];
  const isCurrent = lineage === tenures[0]!.lineage;
  const rivals: string[] = [];
  for (const { timeline, isReadable } of copies) {
    // The timeline that was promoted may be a restore of this copy, so the promotion says nothing about earlier times.
    const { change, isSuperseded } = await examineCopy(archive, timeline, lineage, isCurrent);
    if (change === null) continue;
    const time = new Date(change.wallMs).toISOString();
    const rival = `${timeline} (${isReadable ? "last changed" : "encrypted with another key, written"} ${time})`;
    if (!isSuperseded) rivals.push(rival);
    else {
      warn(
        `timeline ${rival} was never promoted. Clients later wrote to timeline ` +
          `${used.timeline}, which does not include the changes of ${timeline}`,
      );
    }
  }
  if (rivals.length === 0) return located;
  const mark = isCurrent && used.timeline === lineage[0] ? "current, " : "";
  throw new AmbiguousTimeline([
    `${used.timeline} (${mark}revision ${used.moments!.newest.revision})`,
    ...rivals,
  ]);
}

/**
 * Returns the timelines of a cluster, the latest first: those that were ever current, unless `own`, the timeline that
 * the cluster writes, shows that it is a copy.
 */
export async function lineageOf(
  archive: ArchiveFiles,
  clusterId: bigint,
  own: string = "",
): Promise<string[]> {
  const records = await readRecords(archive);
  const promoted = [...new Set(tenuresOf(records).flatMap(({ lineage }) => lineage))].filter(
    (name) => records.timelines.has(name),
  );
  const isCopy = records.timelines.has(own) && !promoted.includes(own);
  if (!isCopy && promoted[0] !== undefined && clusterOf(promoted[0]) === clusterId) return promoted;
  const { lineage, rivals } = ownTimelines(records, clusterId, isCopy ? own : "");
  return [...lineage, ...rivals];
}

/**
 * Returns the timeline that a member of this cluster continues if it has no data, or null if the
 * archive is empty. Throws ArchiveProblem.
 */
export async function timelineToContinue(
  archive: ArchiveFiles,
  clusterId: bigint,
  warn: (message: string) => void = () => {},
): Promise<string | null> {
  const { url } = archive.store;
  const switches = await readSwitches(archive);
  const timelines = await listTimelines(archive, switches[0]);
  if (timelines.length === 0) return null;
  const own = timelines.filter((timeline) => clusterOf(timeline) === clusterId);
  const current = switches[0]?.timeline || undefined;
  if (current !== undefined && clusterOf(current) === clusterId) {
    // This member may be the one of a restored cluster that has the same id and was never promoted.
    if (own.length === 1) return current;
    const records = await readBeginnings(archive, switches, own);
    // A member has not written a timeline whose key it lacks.
    const known = [...records.timelines].filter(
      ([name, facts]) => facts.isReadable || name === current,
    );
    await choose(archive, { ...records, timelines: new Map(known) }, { kind: "newest" }, warn);
    return current;
  }
  if (own.length === timelines.length && own.length === 1) return own[0]!;
  const candidates = own.filter((name) => !switches.some(({ timeline }) => timeline === name));
  if (candidates.length === 1) return candidates[0]!;
  if (candidates.length > 1) {
    throw new ArchiveProblem(
      `${url} has several timelines of this cluster (${candidates.join(", ")}), and none is marked as current. ` +
        `Compare them with "cairn archive list", and choose one with "cairn archive promote ${url} --timeline NAME"`,
    );
  }
  // The cluster's id comes from the name and the URL of the member, so one of them has probably changed.
  throw new ArchiveProblem(
    `${url} contains another cluster (${current ?? timelines.at(-1)}), and this member ` +
      "has no data. To continue that cluster, start with its original --name, " +
      "--initial-advertise-peer-urls and --initial-cluster-token, or restore it with " +
      `cairn util restore. For a new cluster, choose another location, such as ${url}/new`,
  );
}
