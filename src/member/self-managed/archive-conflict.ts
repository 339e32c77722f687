/** Finds out whether the archive shows that the cluster has continued without the data of this member. */
import type { ArchiveConflict } from "../../api/answers/index.ts";
import {
  type ArchiveFiles,
  clusterOf,
  findEnd,
  findRecovery,
  isSameTimeline,
  lineageOf,
  readCurrent,
  resultOrError,
  surveyTimeline,
  timelineOf,
} from "../../archive/index.ts";
import { memberPaths } from "../../base/member-paths.ts";
import { compareLogs } from "../../self-managed/index.ts";
import type { Member } from "../../server/index.ts";
import { hasSameEntry } from "../archive/compare-log.ts";
import { readEpoch, type StoredEpoch } from "../archive/epoch-file.ts";

export interface ConflictQuery {
  readonly timeoutMs: number;
  readonly comparesLogs: boolean;
}

/** Returns the conflict, null if there is none, or an error message if the archive fails or takes too long. */
export async function findArchiveConflict(
  archive: ArchiveFiles,
  member: Member,
  { timeoutMs, comparesLogs }: ConflictQuery,
): Promise<ArchiveConflict | string | null> {
  const { clock, disk, dataDirectory } = member.options;
  const own = readEpoch(disk, memberPaths(dataDirectory, "").memberDirectory);
  const find = async (): Promise<ArchiveConflict | null> =>
    (await findPromotion(archive, member, own)) ??
    (comparesLogs ? await findLaterLog(archive, member, own) : null);
  return resultOrError(clock, timeoutMs, find());
}

async function findPromotion(
  archive: ArchiveFiles,
  member: Member,
  stored: StoredEpoch | null,
): Promise<ArchiveConflict | null> {
  const own = stored ?? (await inferTimeline(archive, member));
  if (own === null) return null;
  const end = await findEnd(archive, own.timeline);
  // Members that have joined since a recovery never store an earlier epoch.
  const recovery = end && stored && (await findRecovery(archive, end, stored.epoch));
  if (
    recovery &&
    recovery.token !== own.pendingToken &&
    isSameTimeline(own, await timelineOf(archive, own.timeline))
  ) {
    return {
      kind: "replaced",
      description:
        `a member on ${recovery.host} has recovered the quorum, ` +
        "so the cluster has continued without this member's data",
      remedy:
        "Start the members that have the current data. This member will then rejoin them. If they " +
        "are permanently lost, continue from the archive with: cairn util recover-quorum --data-dir DIR",
    };
  }
  const takeover = end?.takeover;
  if (takeover?.isPromotion !== true) return null;
  if (!isSameTimeline(own, await timelineOf(archive, own.timeline))) return null;
  const current = (await readCurrent(archive))?.timeline || takeover.successor;
  // A follower checks its timeline rarely, so it may not have noticed that its own cluster began the new one.
  for (const timeline of new Set([takeover.successor, current])) {
    if (timeline !== own.timeline && (await hasStartOf(archive, member, timeline))) return null;
  }
  return {
    kind: "replaced",
    description:
      `its timeline ${own.timeline} was replaced when ${takeover.successor} was promoted, ` +
      "so the cluster has continued without this member's data",
    remedy:
      "Start the members that have the current data. This member will then " +
      "rejoin them; you do not have to wipe its disk. To continue " +
      "from this member's data instead, keep those members from starting, " +
      `and run: cairn archive promote URL --timeline ${own.timeline}`,
  };
}

/** A follower stores its timeline only at its first check of the archive, but its log may show which one it is. */
async function inferTimeline(archive: ArchiveFiles, member: Member): Promise<StoredEpoch | null> {
  const timelines = await archive.timelines();
  if (timelines.length < 2) return null;
  for (const timeline of timelines.toReversed()) {
    if (clusterOf(timeline) !== member.clusterId) continue;
    if (await hasStartOf(archive, member, timeline)) return { timeline, epoch: 0 };
  }
  return null;
}

/** Returns whether the member's log has the entry with which a timeline begins. */
async function hasStartOf(
  archive: ArchiveFiles,
  { options, clusterId }: Member,
  timeline: string,
): Promise<boolean> {
  const begun = await timelineOf(archive, timeline);
  return begun?.clusterId === clusterId && hasSameEntry(archive, options, begun.start) === true;
}

async function findLaterLog(
  archive: ArchiveFiles,
  { node, clusterId }: Member,
  own: StoredEpoch | null,
): Promise<ArchiveConflict | null> {
  const [timeline] = await lineageOf(archive, clusterId, own?.timeline);
  const end = timeline === undefined ? null : await findEnd(archive, timeline);
  if (end === null) return null;
  const archived = { lastTerm: end.last.term, lastIndex: end.last.index };
  if (compareLogs(archived, node.raft) <= 0) return null;
  // A timeline that cannot be restored is no alternative to this member's data.
  const { moments, missing } = await surveyTimeline(archive, end.timeline);
  if (moments === null || missing !== null) return null;
  return {
    kind: "ahead",
    description: `the archive has a more recent log (timeline ${end.timeline}) than this member`,
    remedy:
      "If the other members are permanently lost, continue from the archive with: " +
      "cairn util recover-quorum --data-dir DIR",
  };
}
