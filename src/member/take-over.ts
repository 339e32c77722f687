/**
 * Decides how a member with an archive starts: from its own files, or from the archive if its disk is
 * empty or another instance went on without it. So for a cluster of one the disk is only a cache, and
 * any machine can be the next one.
 */
import {
  type ArchiveFiles,
  ArchiveProblem,
  beginCluster,
  continueEpoch,
  type Epoch,
  endOfTimeline,
  MissingKey,
  type Position,
  timelinesOf,
} from "../archive/index.ts";
import { runSteps } from "../base/budget.ts";
import { memberPaths } from "../base/member-paths.ts";
import { NewerFormat } from "../base/newer-format.ts";
import { initialClusterOf, parseInitialCluster } from "../cluster/index.ts";
import { DatabaseImage } from "../database/index.ts";
import { ObjectStoreError } from "../io/index.ts";
import {
  type MemberOptions,
  replaySettingsOf,
  StartProblem,
  storedMembersOf,
} from "../server/index.ts";
import { LogReader } from "../wal/index.ts";
import { readEpoch, writeEpoch } from "./epoch-file.ts";
import { restoreMember } from "./restore-member.ts";

/** Time for the archive to tell whether the first instance was replaced. */
const ANSWER_MS = 10_000;

export interface ArchivedStart {
  /** Epoch in which this member archives; null if it is to find out. */
  readonly epoch: Epoch | null;
  /** End of the archived log, if this instance wrote it. */
  readonly end?: Position;
  /** See `RestoredMember`. */
  readonly earlier?: MemberOptions["earlier"];
}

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
  try {
    const own = readEpoch(options.disk, `${options.dataDirectory}/member`);
    if (own?.takenOver !== undefined) {
      // A supervisor starts this instance again at once. It must not take the cluster back, because
      // the two would do so for ever.
      throw new StartProblem(
        `${own.takenOver}. To take it back, start with an empty data directory`,
      );
    }
    if (!hasLog(options)) return await startWithoutLog(archive, options, own, isSynced);
    return own === null ? { epoch: null } : await startWithLog(archive, options, own, isSynced);
  } catch (error) {
    throw isExpected(error) ? new StartProblem(`--archive: ${error.message}`) : error;
  }
}

async function startWithLog(
  archive: ArchiveFiles,
  options: MemberOptions,
  own: Epoch,
  isSynced: boolean,
): Promise<ArchivedStart> {
  const asBefore = { epoch: own };
  const { memberCount, appliedIndex } = storedState(options);
  // One member cannot take over a cluster of several.
  if (memberCount > 1) return asBefore;
  const { logger } = options;
  for (;;) {
    const end = await answerOf(endOfTimeline(archive, own.timeline), archive, options, own);
    if (end === null) return asBefore;
    if (end.epoch > own.epoch) {
      logger.warn("another instance took this cluster over");
      return restored(archive, options, own.timeline, isSynced);
    }
    if (isBehind(options, appliedIndex, end)) {
      logger.warn("the disk lacks writes that the archive has");
      return restored(archive, options, own.timeline, isSynced);
    }
    if (!end.isComplete || isSynced) return asBefore;
    const isNext = await answerOf(continueEpoch(archive, end), archive, options, own);
    if (isNext !== false) return asBefore;
  }
}

async function startWithoutLog(
  archive: ArchiveFiles,
  options: MemberOptions,
  own: Epoch | null,
  isSynced: boolean,
): Promise<ArchivedStart> {
  const { disk, dataDirectory, clusterToken, newDigest, clock } = options;
  const byName = parseInitialCluster(options.initialCluster);
  if (byName.size > 1 || options.initialClusterState !== "new") return { epoch: null };
  const { clusterId } = initialClusterOf(byName, clusterToken, newDigest);
  for (;;) {
    const timeline = (await archive.timelines(timelinesOf(clusterId))).at(-1);
    if (timeline !== undefined) {
      // This instance ended before it served anybody, and nobody else did.
      const isUnused = own?.timeline === timeline && (await isEmpty(archive, own));
      return isUnused ? { epoch: own } : restored(archive, options, timeline, isSynced);
    }
    await refuseOthers(archive);
    const replay = replaySettingsOf(options);
    const end = await beginCluster(archive, clusterId, replay, clock.wallMs(), isSynced);
    if (end === null) continue;
    const epoch = { timeline: end.timeline, epoch: end.epoch };
    disk.makeDirectory(`${dataDirectory}/member`);
    writeEpoch(disk, `${dataDirectory}/member`, epoch);
    return { epoch, end };
  }
}

/**
 * An archive with other clusters alone is most likely that of this member, started with another name or URL: the
 * cluster's id comes from them. An empty cluster must not take the place of a full one.
 */
async function refuseOthers(archive: ArchiveFiles): Promise<void> {
  const others = await archive.timelines();
  if (others.length === 0) return;
  throw new StartProblem(
    `${archive.store.url} has another cluster (${others.at(-1)}), and this member has no data. To go on with that ` +
      "cluster, start with the --name, --initial-advertise-peer-urls and --initial-cluster-token that it had, or " +
      `restore it: cairn util restore. For a new cluster, choose another place, such as ${archive.store.url}/new`,
  );
}

async function restored(
  archive: ArchiveFiles,
  options: MemberOptions,
  timeline: string,
  isSynced: boolean,
): Promise<ArchivedStart> {
  const { end, earlier } = await restoreMember(archive, options, timeline, isSynced);
  return { epoch: { timeline, epoch: end.epoch }, end, earlier };
}

function hasLog({ disk, walDirectory }: MemberOptions): boolean {
  return disk.exists(walDirectory) && disk.list(walDirectory).some((name) => name.endsWith(".wal"));
}

async function isEmpty(archive: ArchiveFiles, own: Epoch): Promise<boolean> {
  const end = await endOfTimeline(archive, own.timeline);
  return end.epoch === own.epoch && end.last.index === 0;
}

/**
 * Waits for the archive. Before anybody took the cluster over, a member also starts while the archive
 * does not answer; the result is null then.
 */
async function answerOf<Answer>(
  answer: Promise<Answer>,
  archive: ArchiveFiles,
  { clock, logger }: MemberOptions,
  own: Epoch,
): Promise<Answer | null> {
  if (own.epoch > 0) return answer;
  const late = Promise.withResolvers<never>();
  const timer = clock.setTimer(ANSWER_MS, () => {
    late.reject(new ObjectStoreError(`${archive.store.url} did not answer in time`));
  });
  try {
    return await Promise.race([answer, late.promise]);
  } catch (error) {
    const isPassing = isExpected(error) || error instanceof NewerFormat;
    if (!isPassing || error instanceof MissingKey) throw error;
    const { message } = error as Error;
    logger.warn("starting without knowing whether another instance took over", { error: message });
    return null;
  } finally {
    timer.cancel();
  }
}

/** Returns what the database on the disk tells. If it cannot be read, the start says why. */
function storedState({ disk, dataDirectory, walDirectory }: MemberOptions) {
  const image = DatabaseImage.open(disk, memberPaths(dataDirectory, walDirectory).databasePath);
  if (typeof image === "string") {
    return { appliedIndex: Number.POSITIVE_INFINITY, memberCount: 1 };
  }
  const { appliedIndex } = image;
  const memberCount = storedMembersOf(image).members.length;
  image.close();
  return { appliedIndex, memberCount };
}

/** Whether the archive has entries that the disk lacks: it was put back to an earlier state. */
function isBehind(
  { disk, walDirectory }: MemberOptions,
  appliedIndex: number,
  { last: { index } }: Position,
): boolean {
  return (
    appliedIndex < index &&
    runSteps(new LogReader(disk, walDirectory, index - 1).read(index)) === null
  );
}

function isExpected(error: unknown): error is Error {
  return error instanceof ObjectStoreError || error instanceof ArchiveProblem;
}
