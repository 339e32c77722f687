/** Chooses the timelines from which a restore reads if the operator names none. */
import type { ArchiveFiles } from "./archive-files.ts";
import { ArchiveProblem } from "./archive-problem.ts";
import { type CurrentTimeline, gapAncestry, readSwitches } from "./current-timeline.ts";
import type { Moment } from "./find-moment.ts";
import { surveyArchive, type TimelineSurvey } from "./survey.ts";

/** Returns timelines in the order in which they are searched. Throws ArchiveProblem rather than guess. */
export async function chooseTimelines(archive: ArchiveFiles, moment: Moment): Promise<string[]> {
  const names = await archive.timelines();
  if (names.length < 2) return names;
  const switches = (await readSwitches(archive)).filter(({ timeline }) => names.includes(timeline));
  const surveys = (await surveyArchive(archive)).filter(({ moments }) => moments !== null);
  const ancestries = await Promise.all(
    switches.map(({ timeline }) => gapAncestry(archive, timeline)),
  );
  const history = [...new Set(ancestries.flat())].filter((name) => names.includes(name));
  let searched = history;
  if (moment.kind === "time" && switches.length > 1) {
    const { first, last } = switchesAround(switches, surveys, moment.wallMs);
    const kept = new Set(ancestries.slice(first, last + 1).flat());
    if (first > 0) return [...kept].filter((name) => names.includes(name));
    searched = history.filter((name) => kept.has(name));
  }
  // An archive of release 0.2.0 has no current timeline.
  const chosen =
    history.length > 0 ? searched : surveys.toSorted(byRecency).map(({ timeline }) => timeline);
  const first = surveys.find(({ timeline }) => timeline === chosen[0]);
  if (first === undefined || moment.kind === "revision" || moment.kind === "entry") return chosen;
  const { oldest, newest } = first.moments!;
  const contradicts = ({ timeline, origin, moments }: TimelineSurvey): boolean => {
    // No member has written the timeline of a rollback that was interrupted.
    if (origin === "rollback") return false;
    if (history.length === 0) {
      return moments!.newest.wallMs > oldest.wallMs || moments!.newest.revision > newest.revision;
    }
    // A restored cluster that nobody promoted may be the one that the clients use.
    const isLater = moments!.newest.wallMs > Math.max(newest.wallMs, switches[0]!.wallMs);
    const hasMoment = moment.kind === "newest" || moment.wallMs >= moments!.oldest.wallMs;
    return isLater && hasMoment && !history.includes(timeline);
  };
  const rivals = surveys.filter((survey) => survey !== first && contradicts(survey));
  if (rivals.length === 0) return chosen;
  const described = [first, ...rivals].map(({ timeline, moments }) => {
    const mark = timeline === history[0] ? "current, " : "";
    const time = new Date(moments!.newest.wallMs).toISOString();
    return `${timeline} (${mark}last written ${time}, revision ${moments!.newest.revision})`;
  });
  throw new ArchiveProblem(
    `it is not clear which timeline is meant: ${described.join(", ")}. Choose one with --timeline, or for ` +
      'good with "cairn archive promote"',
  );
}

/**
 * Returns the range of switches whose timelines may hold a time. A timeline that was current and written
 * after that time goes before its successors, and one that was replaced by then does not count.
 */
function switchesAround(
  switches: readonly CurrentTimeline[],
  surveys: readonly TimelineSurvey[],
  timeMs: number,
): { first: number; last: number } {
  const wasWrittenLater = (name: string): boolean =>
    surveys.some(({ timeline, moments }) => timeline === name && moments!.newest.wallMs > timeMs);
  const inEffect = switches.findIndex(({ wallMs }) => wallMs <= timeMs);
  const last = inEffect < 0 ? switches.length - 1 : inEffect;
  const first = switches.findLastIndex(
    ({ timeline }, at) => at <= last && wasWrittenLater(timeline),
  );
  return { first: Math.max(0, first), last };
}

/** Within a cluster the numbers count, because the members' clocks may differ. */
function byRecency(one: TimelineSurvey, other: TimelineSurvey): number {
  const isSameCluster = one.timeline.split("-")[0] === other.timeline.split("-")[0];
  return isSameCluster ? (one.timeline < other.timeline ? 1 : -1) : other.begunMs - one.begunMs;
}
