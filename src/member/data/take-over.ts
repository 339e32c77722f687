/**
 * Decides how a member with an archive starts: from its own files, or from the archive if its disk is
 * empty or another instance went on without it. So for a cluster of one the disk is only a cache, and
 * any machine can be the next one.
 */
import { hostname } from "node:os";
import {
  type ArchiveFiles,
  ArchiveProblem,
  beginCluster,
  checkKeys,
  clusterOf,
  type Epoch,
  findEnd,
  type Instance,
  isArchiveError,
  isSameEntry,
  isSameTimeline,
  isTakenOver,
  MissingKey,
  type Position,
  readNextObject,
  type StartedTimeline,
  storedAge,
  successorOf,
  TakenOver,
  timelineOf,
  timelineToContinue,
  UnsuitableStore,
  WriterState,
} from "../../archive/index.ts";
import { runSteps } from "../../base/budget.ts";
import { memberPaths } from "../../base/member-paths.ts";
import { DatabaseImage } from "../../database/index.ts";
import { Backoff, ObjectStoreError, pause, UNREACHABLE } from "../../io/index.ts";
import { ENTRY_MEMBERSHIP, type Entry } from "../../raft/index.ts";
import {
  type EarlierState,
  hasSegments,
  type MemberOptions,
  ReplacedMember,
  replaySettingsOf,
  StartProblem,
  storedMembersOf,
} from "../../server/index.ts";
import { initialClusterOf, parseInitialCluster } from "../../state/cluster/index.ts";
import { LogReader } from "../../wal/index.ts";
import { isRestored, readEpoch, type StoredEpoch, writeEpoch } from "../archive/epoch-file.ts";
import { type MembersCheck, REPLACED, restoreMember } from "../archive/restore-member.ts";
import { resumeAfterStop } from "../self-managed/sleep.ts";
import { readMarkers, setMarker } from "./markers.ts";

/** Time for the archive to tell whether a member that can do without it was replaced. */
const ANSWER_MS = 10_000;
/** Time for which a start is retried while the store responds with transient errors. */
const RETRY_FOR_MS = 30_000;
const RETRY_MS_MIN = 500;
const RETRY_MS_MAX = 5000;

export interface ArchivedStart {
  readonly instance: Instance;
  /** Epoch of the member's files; null if it is to find out. */
  readonly epoch: Epoch | null;
  /** See `ArchiverOptions`. */
  readonly needsArchive: boolean;
  readonly hasJoined?: boolean;
  /** Whether the member's files list other members. */
  readonly hasPeers?: boolean;
  /** Whether the member keeps its own data and starts a new timeline, even if it has no peers. */
  readonly mustFork?: boolean;
  readonly started?: StartedTimeline;
  /** Time for which the cluster was scaled to zero. */
  readonly idleMs?: number;
  /** See `RestoredMember`. */
  readonly earlier?: EarlierState | undefined;
}

interface Start {
  readonly archive: ArchiveFiles;
  readonly options: MemberOptions;
  readonly instance: Instance;
  readonly own: StoredEpoch | null;
  readonly needsArchive: boolean;
}

/** The archived cluster is one from which this member was separated with --force-new-cluster. */
class FormerCluster extends Error {}

/**
 * Prepares the files of a member with an archive. `isSynced` says that nothing is acknowledged before
 * it is archived. Throws StartProblem: without the archive, a member might start an empty cluster in
 * the place of a full one.
 */
export async function takeOver(
  archive: ArchiveFiles,
  options: MemberOptions,
  isSynced: boolean,
): Promise<ArchivedStart> {
  const { clock, logger, random } = options;
  const instance = { id: archive.randomId(), host: hostname(), isSynced };
  const backoff = new Backoff(RETRY_MS_MIN, random);
  const untilMs = clock.monotonicMs() + RETRY_FOR_MS;
  for (;;) {
    try {
      return await decide(archive, options, instance);
    } catch (error) {
      if (!(error instanceof ObjectStoreError || error instanceof ArchiveProblem)) throw error;
      // A store that cannot be reached at all is more likely misconfigured than busy.
      const isBusy =
        error instanceof ObjectStoreError && error.isTransient && error.code !== UNREACHABLE;
      if (!isBusy || clock.monotonicMs() >= untilMs) {
        throw new StartProblem(`--archive: ${error.message}`);
      }
      logger.warn("failed to open the archive; retrying", { error: error.message });
      await pause(clock, backoff.nextMs(RETRY_MS_MAX));
    }
  }
}

async function decide(
  archive: ArchiveFiles,
  options: MemberOptions,
  instance: Instance,
): Promise<ArchivedStart> {
  const own = readEpoch(options.disk, `${options.dataDirectory}/member`);
  const needsArchive =
    instance.isSynced ||
    options.isInMemory === true ||
    own?.needsArchive === true ||
    isRestored(own);
  const start = { archive, options, instance, own, needsArchive };
  if (own?.takenOver !== undefined) return startReplaced(start, own);
  await resumeAfterStop(archive, options);
  return hasSegments(options) ? startWithLog(start) : startWithoutLog(start);
}

/**
 * A supervisor restarts a replaced instance at once. It must not take the cluster back, because the two instances would
 * replace each other forever. A grown cluster cannot be taken back, so an operator may force a new one instead.
 */
async function startReplaced(start: Start, own: StoredEpoch): Promise<ArchivedStart> {
  const { forceNewCluster, isSelfManaged, disk, dataDirectory } = start.options;
  const refusal = `${own.takenOver}. To take the cluster back, start with an empty data directory`;
  if (isSelfManaged === true) throw new StartProblem(refusal);
  if (forceNewCluster !== true) {
    throw new StartProblem(
      `${refusal}. If the cluster has since grown and lost all its members, keep this directory ` +
        "instead, and either restore the archive or start with --force-new-cluster",
    );
  }
  const forced = await catchUp(start, own.timeline, [], new StartProblem(refusal));
  // The pending timeline is recorded first, so that a crash cannot turn this start into a takeover.
  setMarker(dataDirectory, "isForkPending", disk);
  writeEpoch(disk, `${dataDirectory}/member`, { ...own, takenOver: undefined });
  return forced;
}

async function startWithLog(start: Start): Promise<ArchivedStart> {
  const { archive, options, instance, own, needsArchive } = start;
  const asBefore = { instance, epoch: own, needsArchive };
  const { memberCount, appliedIndex, removedIds } = storedState(options);
  if (memberCount > 1 && instance.isSynced) {
    options.logger.warn(
      "--archive-sync is intended for a single member: in a larger cluster, " +
        "writes wait for the archive only while this member is the leader",
    );
  }
  // One member cannot take over a cluster of several. A self-managed one grows faster than its database is written.
  const isUnreadable = appliedIndex === Number.POSITIVE_INFINITY;
  const mayHavePeers =
    options.isSelfManaged === true &&
    (memberCount === 0 || isUnreadable || hasMembershipChange(options, appliedIndex));
  if (memberCount > 1 || mayHavePeers)
    return { ...asBefore, needsArchive: instance.isSynced, hasPeers: true };
  const { logger, clock, disk, dataDirectory } = options;
  const mustFork = readMarkers(dataDirectory, disk).isForkPending;
  const end = await awaitArchive(start, findOwnEnd(archive, mustFork ? null : own));
  if (own === null || end === null) return asBefore;
  if (end.takeover?.isPromotion === true) {
    const { message } = new TakenOver(end.takeover);
    throw new StartProblem(
      `${message}. To continue the current timeline, start with an empty data directory. To make this member's ` +
        "data current again, run: cairn archive promote " +
        `${archive.store.url} --timeline ${own.timeline}`,
    );
  }
  const wasSynced = instance.isSynced && own.needsArchive === true;
  if (successorOf(end) !== "" || isTakenOver(own, end)) {
    if (wasSynced) rejectOlderCopy(archive, await indexAtTakeover(archive, end), appliedIndex);
    logger.warn("another instance has taken over this member's archive");
    // The successor may have been replaced and pruned since.
    const clusterId = clusterOf(own.timeline);
    const current =
      successorOf(end) === ""
        ? null
        : await timelineToContinue(archive, clusterId, (text) => logger.warn(text));
    // After a rollback, the only member may be one that this member has since removed.
    return catchUp(start, current ?? own.timeline, successorOf(end) === "" ? removedIds : []);
  }
  if (!hasEntry(options, appliedIndex, end.last.index) || hasDiverged(start, end)) {
    if (wasSynced) rejectOlderCopy(archive, end.last.index - 1, appliedIndex);
    logger.warn("the archive contains writes that are missing from the local disk");
    return catchUp(start, own.timeline, removedIds);
  }
  const hasRunSince = appliedIndex > end.last.index || hasLaterTerm(options, end);
  const idleMs = hasRunSince ? 0 : idleSince(end, clock.wallMs());
  return { ...asBefore, idleMs: idleMs > 0 ? Math.min(idleMs, await storedAge(archive, end)) : 0 };
}

/**
 * Replaces the member's data with the archived state, unless that state is of a cluster that the member has left.
 * `removedIds` are the members that its own database lists as removed. They reveal a recovery from quorum loss even if
 * the member ran without --archive at the time. If `refusal` is given, it is thrown instead of replacing the data.
 */
async function catchUp(
  start: Start,
  timeline: string,
  removedIds: readonly bigint[],
  refusal?: StartProblem,
): Promise<ArchivedStart> {
  const { options, instance, own, needsArchive } = start;
  const { logger, dataDirectory, forceNewCluster } = options;
  try {
    const restored = await restore(start, timeline, (members) => {
      const isForcedOut = forceNewCluster === true && members.length > 1;
      if (isForcedOut || members.some(({ id }) => removedIds.includes(id)))
        throw new FormerCluster();
      if (refusal !== undefined) throw refusal;
    });
    logger.warn("discarding any writes that this member had not archived", {
      "old-database": `${dataDirectory}/${REPLACED}/snap/db`,
    });
    return restored;
  } catch (error) {
    if (!(error instanceof FormerCluster)) throw error;
    logger.warn(
      "the archived cluster has other members; keeping the local data and starting a new timeline",
      { timeline },
    );
    return { instance, epoch: own, needsArchive, mustFork: true };
  }
}

/** Returns the last entry that the archive had when its latest instance took over. */
async function indexAtTakeover(archive: ArchiveFiles, end: Position): Promise<number> {
  const takeover =
    end.epoch === 0 ? null : await readNextObject(archive, { ...end, number: end.epoch - 1 });
  return (takeover ?? end).last.index;
}

/**
 * A synced member applies only what is archived. If the archive agrees with it only up to an earlier entry, it is an
 * older copy of the member's archive, and taking its state would lose acknowledged writes.
 */
function rejectOlderCopy(archive: ArchiveFiles, agreedIndex: number, appliedIndex: number): void {
  if (agreedIndex <= 0 || agreedIndex >= appliedIndex || !Number.isFinite(appliedIndex)) return;
  throw new StartProblem(
    `${archive.store.url} lacks writes that this member has acknowledged, and contains ` +
      "another instance's writes instead. It may be an older copy of this member's archive. " +
      "To keep the acknowledged writes, set --archive to the previous location " +
      "or to an empty location. To discard them, start with an empty data directory",
  );
}

/** Returns null if the archive does not have the member's timeline. */
async function findOwnEnd(archive: ArchiveFiles, own: Epoch | null): Promise<Position | null> {
  await archive.prepare();
  const isKnown = own !== null && isSameTimeline(own, await timelineOf(archive, own.timeline));
  const end = isKnown ? await findEnd(archive, own.timeline) : null;
  if (end === null) await checkKeys(archive);
  return end;
}

async function startWithoutLog(start: Start): Promise<ArchivedStart> {
  const { archive, options, instance, own, needsArchive } = start;
  const { disk, dataDirectory, clusterToken, newDigest } = options;
  const byName = parseInitialCluster(options.initialCluster);
  const asMember = { instance, epoch: null, needsArchive: instance.isSynced, hasJoined: true };
  if (options.initialClusterState !== "new") return asMember;
  const { clusterId } = initialClusterOf(byName, clusterToken, newDigest);
  if (byName.size > 1) {
    // A founding member may start after the others have begun to archive.
    if (options.remoteCluster?.clusterId !== clusterId) await rejectFullArchive(archive, options);
    return asMember;
  }
  await archive.prepare();
  for (;;) {
    const timeline = await timelineToContinue(archive, clusterId, (text) =>
      options.logger.warn(text),
    );
    if (timeline !== null) {
      // This instance ended before it served anybody, and nobody else did.
      const end = own?.timeline === timeline ? await findEnd(archive, timeline) : null;
      const isUnused = end !== null && !isTakenOver(own!, end) && end.last.index === 0;
      return isUnused ? { instance, epoch: own, needsArchive } : restore(start, timeline);
    }
    const begun = await beginCluster(archive, instance, clusterId, replaySettingsOf(options));
    if (begun === null) continue;
    const epoch = { timeline: begun.end.timeline, epoch: 0, timelineId: instance.id };
    disk.makeDirectory(`${dataDirectory}/member`);
    writeEpoch(disk, `${dataDirectory}/member`, { ...epoch, needsArchive });
    const started = { ...begun, creator: instance.id, log: null };
    return { instance, epoch, needsArchive, started };
  }
}

/** Members that have all lost their disks must not serve an empty cluster in the place of a full one. */
async function rejectFullArchive(
  archive: ArchiveFiles,
  { remoteCluster }: MemberOptions,
): Promise<void> {
  const timelines = await archive.timelines();
  if (timelines.length === 0) return;
  const { url } = archive.store;
  if (remoteCluster !== undefined) {
    throw new StartProblem(
      `${url} contains the data of a cluster. The cluster ID of the running members ` +
        "differs from the ID derived from this member's flags. This is expected " +
        "after a restore. To join the running members, remove this " +
        "member, add it again, and start it with --initial-cluster-state=existing",
    );
  }
  throw new StartProblem(
    `${url} contains the data of a cluster (${timelines.at(-1)}), but this member has no ` +
      "data and no other member is running. If the others still have their data, start them " +
      `first. If all disks are lost, restore each member: cairn util restore --from ${url}. ` +
      `For a new cluster, choose another location, such as ${url}/new`,
  );
}

async function restore(
  { archive, options, instance }: Start,
  timeline: string,
  checkMembers: MembersCheck = () => {},
): Promise<ArchivedStart> {
  // The cluster may have grown since, so a self-managed member asks its peers first.
  if (options.isSelfManaged === true) throw new ReplacedMember("the archive has newer data");
  const { epoch, started, previous, earlier } = await restoreMember(
    archive,
    options,
    instance,
    timeline,
    { checkMembers },
  );
  // This machine's clock may be ahead, so the store must agree.
  const [stopMs = 0, startMs = 0] = [previous.number, started.end.number].map(
    (number) => started.log?.listing.logs.find(({ first }) => first === number)?.modifiedMs,
  );
  const storedMs = stopMs > 0 && startMs >= stopMs ? startMs - stopMs : Number.POSITIVE_INFINITY;
  const idleMs = Math.min(idleSince(previous, options.clock.wallMs()), storedMs);
  return { instance, epoch, needsArchive: true, started, idleMs, earlier };
}

function idleSince({ state, wallMs }: Position, nowMs: number): number {
  return state === WriterState.idle ? Math.max(0, nowMs - (wallMs ?? nowMs)) : 0;
}

/**
 * Waits for the archive. A member whose disk is the source of truth also starts while the archive does
 * not respond; the result is null then.
 */
async function awaitArchive(
  { archive, options: { clock, logger }, needsArchive }: Start,
  end: Promise<Position | null>,
): Promise<Position | null> {
  if (needsArchive) return end;
  const late = Promise.withResolvers<never>();
  const timer = clock.setTimer(ANSWER_MS, () => {
    late.reject(new ObjectStoreError(`${archive.store.url} did not respond in time`));
  });
  try {
    return await Promise.race([end, late.promise]);
  } catch (error) {
    const isPermanent = error instanceof MissingKey || error instanceof UnsuitableStore;
    if (!isArchiveError(error) || isPermanent) throw error;
    const fields = { error: error.message };
    logger.warn("starting without checking whether another instance took over", fields);
    return null;
  } finally {
    timer.cancel();
  }
}

/** Returns what the database on the disk tells. If it cannot be read, the start says why. */
function storedState({ disk, dataDirectory, walDirectory }: MemberOptions) {
  const image = DatabaseImage.open(disk, memberPaths(dataDirectory, walDirectory).databasePath);
  if (typeof image === "string") {
    return { appliedIndex: Number.POSITIVE_INFINITY, memberCount: 1, removedIds: [] };
  }
  const { appliedIndex } = image;
  const { members, removedIds } = storedMembersOf(image);
  image.close();
  return { appliedIndex, memberCount: members.length, removedIds };
}

/** Returns whether the log on the disk has another entry than the archive, as that of a cloned disk may. */
function hasDiverged({ archive, options }: Start, { last }: Position): boolean {
  if (last.index === 0) return false;
  const reader = new LogReader(options.disk, options.walDirectory, last.index - 1);
  const [entry] = runSteps(reader.read(last.index)) ?? [];
  return entry !== undefined && !isSameEntry(archive.tools, entry, last);
}

/** Every start begins a new term. A stop may leave entries of its own term, such as expired leases. */
function hasLaterTerm(options: MemberOptions, { last }: Position): boolean {
  return hasEntryAfter(options, last.index, ({ term }) => term > last.term);
}

function hasMembershipChange(options: MemberOptions, after: number): boolean {
  return hasEntryAfter(options, after, ({ kind }) => kind === ENTRY_MEMBERSHIP);
}

function hasEntryAfter(
  { disk, walDirectory }: MemberOptions,
  index: number,
  isWanted: (entry: Entry) => boolean,
): boolean {
  const reader = new LogReader(disk, walDirectory, index);
  for (;;) {
    const entries = runSteps(reader.read(reader.after + 1));
    if (entries === null) return false;
    if (entries.some(isWanted)) return true;
  }
}

/** Returns whether the database or the log on the disk has an entry. */
function hasEntry(
  { disk, walDirectory }: MemberOptions,
  appliedIndex: number,
  index: number,
): boolean {
  if (appliedIndex >= index) return true;
  return runSteps(new LogReader(disk, walDirectory, index - 1).read(index)) !== null;
}
