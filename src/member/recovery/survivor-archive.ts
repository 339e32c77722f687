/** Compares the files of a survivor with its archive, and takes the timeline over. */
import { hostname } from "node:os";
import {
  type ArchiveFiles,
  ArchiveProblem,
  announceRevision,
  beginEpoch,
  clusterOf,
  findEnd,
  isArchiveError,
  isLeftBehind,
  isSameTimeline,
  isTakenOver,
  type KnownMembers,
  lineageOf,
  type Position,
  recoveryToken,
  resultOrError,
  safeRevision,
  successorOf,
  surveyTimeline,
  timelineOf,
  withdrawAllStops,
} from "../../archive/index.ts";
import { pause } from "../../io/index.ts";
import type { MemberOptions } from "../../server/index.ts";
import { DivergenceRecords, readMarkers, StartProblem } from "../../storage/index.ts";
import { compareLog } from "../archive/compare-log.ts";
import { readEpoch, writeEpoch } from "../archive/epoch-file.ts";
import { restoreMember } from "../archive/restore-member.ts";
import { randomMemberId } from "../self-managed/member-files.ts";
import { identityOf } from "../self-managed/survey.ts";
import type { ArchiveView } from "./plan-recovery.ts";

/** Shorter than the time for which `recover-quorum` waits for a decision. */
const INSPECTION_TIMEOUT_MS = 30_000;

export interface Survivor extends KnownMembers {
  readonly clusterId: bigint;
  readonly committedIndex: number;
}

export interface Inspection {
  readonly view: ArchiveView;
  /** Set if the view is that of a timeline. */
  readonly target?: Target;
}

/** The timeline that a recovery takes over. */
export interface Target {
  readonly end: Position;
  readonly timelineId: string | undefined;
  /** The timeline and those that it continues after gaps. */
  readonly lineage: readonly string[];
  /** A revision above all that clients may have seen. */
  readonly safeRevision: number;
}

export interface RecoveryChanges {
  /** Whether the archive replaces the survivor's data. */
  readonly restores: boolean;
  readonly removedIds: readonly bigint[];
  /** The survivor's revision, and the amount by which it rises. */
  readonly revision: number;
  readonly revisionBump: number;
}

/** Watches the end of the survivor's timeline for `watchMs`, and compares it with the log. Changes nothing. */
export async function inspectArchive(
  archive: ArchiveFiles,
  options: MemberOptions,
  survivor: Survivor,
  watchMs: number,
): Promise<Inspection> {
  const inspecting = inspect(archive, options, survivor, watchMs);
  const result = await resultOrError(options.clock, INSPECTION_TIMEOUT_MS, inspecting);
  return typeof result === "string" ? { view: { kind: "unreachable", error: result } } : result;
}

async function inspect(
  archive: ArchiveFiles,
  options: MemberOptions,
  survivor: Survivor,
  watchMs: number,
): Promise<Inspection> {
  const { clusterId, committedIndex } = survivor;
  const { disk, dataDirectory, clock } = options;
  const { hasJoined, isForkPending } = readMarkers(dataDirectory, disk);
  // An earlier --force-new-cluster has already separated this member from the timeline.
  if (isForkPending) return { view: { kind: "none" } };
  const own = readEpoch(disk, `${dataDirectory}/member`);
  const findTimeline = async (): Promise<[string[], Position | null]> => {
    const lineage = await lineageOf(archive, clusterId, own?.timeline);
    return [lineage, lineage.length === 0 ? null : await findEnd(archive, lineage[0]!)];
  };
  const [, first] = await findTimeline();
  await pause(clock, watchMs);
  const [lineage, end] = await findTimeline();
  if (lineage.length === 0) {
    // A volume that is not mounted, or a mistyped address, looks like an empty archive.
    const error = `${archive.store.url} has no timeline of this cluster; check the address and the mount`;
    return { view: { kind: "unreachable", error } };
  }
  if (end === null) return { view: { kind: "none" } };
  const { timeline } = end;
  const begun = await timelineOf(archive, timeline);
  const { moments, missing } = await surveyTimeline(archive, timeline);
  const isKnown = own?.timeline === timeline && isSameTimeline(own, begun);
  // Both sides may have written to the timeline, so its last entry does not identify a history.
  const isDiverged = new DivergenceRecords(disk, dataDirectory).peers().length > 0;
  const view: ArchiveView = {
    kind: "timeline",
    timeline,
    relation: isDiverged ? "chosen" : compareLog(archive, options, end.last, committedIndex),
    isOwn: own === null ? hasJoined : isKnown || lineage.slice(1).includes(own.timeline),
    hasMoved: first?.timeline !== timeline || first.number !== end.number,
    isAhead: end.last.index > committedIndex,
    isTakenOver: isKnown
      ? isTakenOver(own, end)
      : (end.takeover?.revisionBump ?? 0) > 0 || (await isLeftBehind(archive, end, survivor)),
    successor: successorOf(end),
    revision: missing === null ? (moments?.newest.revision ?? null) : null,
  };
  const safe = await safeRevision(archive, timeline);
  return { view, target: { end, timelineId: begun?.id, lineage, safeRevision: safe } };
}

/**
 * Fences the timeline, and replaces the files of the closed member if `restores` is set. Returns the reason if that
 * has failed, and otherwise null.
 */
export async function takeTimeline(
  archive: ArchiveFiles,
  options: MemberOptions,
  { end, timelineId, lineage }: Target,
  { restores, removedIds, revision, revisionBump }: RecoveryChanges,
): Promise<string | null> {
  const { disk, dataDirectory } = options;
  const { timeline } = end;
  const directory = `${dataDirectory}/member`;
  const instance = { id: archive.randomId(), host: hostname(), isSynced: false };
  const self = restores ? identityOf(randomMemberId(options), options) : null;
  const token = recoveryToken(self?.id ?? instance.id, removedIds);
  // The plan holds only for the end that it has seen.
  const check = (latest: Position): undefined => {
    if (latest.last.index === end.last.index && latest.epoch === end.epoch) return;
    if (latest.takeover?.token === token) return;
    throw new ArchiveProblem("another member has written to it; if all others are down, retry");
  };
  try {
    await archive.prepare();
    for (const each of lineage) await withdrawAllStops(archive, each);
    await announceRevision(archive, clusterOf(timeline), revision + revisionBump);
    const claim = { keepsRevision: !restores, token, check };
    if (self !== null) {
      const waking = { self, claim, confirm: async (): Promise<void> => {} };
      const { epoch } = (await restoreMember(archive, options, instance, timeline, { waking }))!;
      writeEpoch(disk, directory, { ...epoch, pendingToken: token, needsArchive: false });
      return null;
    }
    // The token shows after a crash that the takeover is this member's own. The archiver repeats it in its takeover.
    const own = { timeline, timelineId, pendingToken: token, needsArchive: false };
    writeEpoch(disk, directory, { ...own, epoch: end.epoch });
    const begun = await beginEpoch<never>(archive, instance, end, claim);
    writeEpoch(disk, directory, { ...own, epoch: begun.end.epoch });
    return null;
  } catch (error) {
    if (!isArchiveError(error) && !(error instanceof StartProblem)) throw error;
    return `it could not take over the archive: ${error.message}`;
  }
}
