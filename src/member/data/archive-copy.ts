/**
 * Rebuilds the database of a corrupt member from its timeline, for a repair that no peer can serve.
 * The copy ends at an archived entry that the member's log also has. The member applies the rest of its
 * log again, so it keeps the writes that were never archived. Nothing is written to the archive.
 */
import {
  type ArchiveFiles,
  type Epoch,
  findEnd,
  isArchiveError,
  isSameEntry,
  isSameTimeline,
  isTakenOver,
  lineageOf,
  type Moment,
  type Position,
  restoreDatabase,
  timelineOf,
} from "../../archive/index.ts";
import { runSteps } from "../../base/budget.ts";
import { ENTRY_COMMAND } from "../../base/entry-kind.ts";
import { memberPaths } from "../../base/member-paths.ts";
import { attempt, restoreMemory } from "../../io/index.ts";
import type { Entry } from "../../raft/index.ts";
import type { MemberOptions } from "../../server/index.ts";
import { checkSpace, fetchedPath, readMarkers, StartProblem } from "../../storage/index.ts";
import { LogReader, verifyLog } from "../../wal/index.ts";
import { readEpoch } from "../archive/epoch-file.ts";

const NO_TIMELINE = "it has no timeline of this member";

export interface ArchiveCopyParts {
  readonly options: MemberOptions;
  readonly openArchive: () => Promise<ArchiveFiles>;
  /** Lowest applied index that the copy may have. */
  readonly indexMin: number;
  /** Called once the archive is known to match the log. Returns a reason not to restore it now, or null. */
  readonly obstacle: () => string | null;
  readonly isCancelled: () => boolean;
}

interface Source {
  readonly epoch: Epoch;
  readonly end: Position;
  readonly moment: Moment;
}

/** The archive cannot be the source of this repair. */
class Unusable extends Error {
  override name = "Unusable";
}

/**
 * Returns null once the copy is durable at `fetchedPath`, or the reason for the failure. Throws DiskError and
 * TreeDamage.
 */
export async function copyFromArchive(parts: ArchiveCopyParts): Promise<string | null> {
  try {
    const archive = await parts.openArchive();
    const source = await findSource(archive, parts);
    const obstacle = parts.obstacle();
    if (obstacle === null) await restore(archive, parts, source);
    return obstacle;
  } catch (error) {
    const isKnown = error instanceof Unusable || error instanceof StartProblem;
    if (!isKnown && !isArchiveError(error)) throw error;
    return (error as Error).message;
  }
}

/**
 * A follower learns its timeline only from time to time. It may have stored none, or one that the leader has
 * left after a gap, so the current timeline of its cluster is tried as well.
 */
async function findSource(archive: ArchiveFiles, parts: ArchiveCopyParts): Promise<Source> {
  const { disk, dataDirectory, walDirectory } = parts.options;
  const own = readEpoch(disk, `${dataDirectory}/member`);
  let failure = new Unusable(NO_TIMELINE);
  try {
    if (own !== null) return await sourceIn(archive, parts, own);
  } catch (error) {
    if (!(error instanceof Unusable)) throw error;
    failure = error;
  }
  const { metadata } = verifyLog(disk, walDirectory);
  if (metadata === null || readMarkers(dataDirectory, disk).isForkPending) throw failure;
  const [timeline] = await lineageOf(archive, metadata.clusterId, own?.timeline);
  if (timeline === undefined || timeline === own?.timeline) throw failure;
  const end = await findEnd(archive, timeline);
  if (end === null || !(await isProvenOwn(archive, parts, end))) throw failure;
  return sourceIn(archive, parts, { timeline, epoch: end.epoch });
}

/**
 * Returns whether a timeline that the member has not stored ends with an entry of its log. Commands have unique IDs,
 * but a restored cluster or an instance that has taken over may write the same empty or membership entry as this one.
 */
async function isProvenOwn(
  archive: ArchiveFiles,
  { options }: ArchiveCopyParts,
  end: Position,
): Promise<boolean> {
  const entry = end.last.index > 0 ? readEntry(options, end.last.index) : undefined;
  if (entry === undefined || !isSameEntry(archive.tools, entry, end.last)) return false;
  if (entry.kind === ENTRY_COMMAND && entry.data.length > 0) return end.takeover === null;
  const origin = (await timelineOf(archive, end.timeline))?.origin;
  return end.epoch === 0 && (origin === "first" || origin === "gap");
}

async function sourceIn(
  archive: ArchiveFiles,
  parts: ArchiveCopyParts,
  epoch: Epoch,
): Promise<Source> {
  const end = await findEndOf(archive, epoch);
  return { epoch, end, moment: matchLog(archive, parts, end) };
}

/** A takeover may skip revisions without a log entry, so only the member's own epoch has its state. */
async function findEndOf(archive: ArchiveFiles, own: Epoch): Promise<Position> {
  const isKnown = isSameTimeline(own, await timelineOf(archive, own.timeline));
  const end = isKnown ? await findEnd(archive, own.timeline) : null;
  if (end === null) throw new Unusable(NO_TIMELINE);
  if (isTakenOver(own, end)) throw new Unusable(`another instance has taken over ${own.timeline}`);
  return end;
}

/** Returns the moment that ends with the last archived entry, if the log continues from there. */
function matchLog(
  { tools }: ArchiveFiles,
  { options, indexMin }: ArchiveCopyParts,
  { last }: Position,
): Moment {
  const { index } = last;
  const needed = Math.max(1, indexMin);
  if (index < needed) throw new Unusable(`it does not have entry ${needed} yet`);
  const entry = readEntry(options, index);
  if (entry !== undefined && isSameEntry(tools, entry, last)) return { kind: "entry", index };
  // The log of a restored member begins after that entry, and its state includes the takeover that follows it.
  if (entry === undefined && readEntry(options, index + 1) !== undefined) return { kind: "newest" };
  throw new Unusable(`its last entry, ${index}, is not in this member's write-ahead log`);
}

function readEntry({ disk, walDirectory }: MemberOptions, index: number): Entry | undefined {
  return runSteps(new LogReader(disk, walDirectory, index - 1).read(index))?.[0];
}

async function restore(
  archive: ArchiveFiles,
  { options, isCancelled }: ArchiveCopyParts,
  { epoch, end: { timeline, last }, moment }: Source,
): Promise<void> {
  const { disk, clock, logger, pageCacheBytes } = options;
  const paths = memberPaths(options.dataDirectory, options.walDirectory);
  // A cancelled restore may outlive its member, so each has its own directory. A start removes it.
  const directory = `${paths.snapshotDirectory}/${archive.randomId()}.snap.db.part`;
  const path = `${directory}/db`;
  const checkMayContinue = (): void => {
    if (isCancelled()) throw new Unusable("the member is stopping");
    checkSpace(options, fetchedPath(paths), 0);
  };
  checkMayContinue();
  logger.info("restoring the database from the archive", { timeline, index: last.index });
  disk.makeDirectory(directory);
  try {
    const { mark, divergence, state } = await restoreDatabase(archive, {
      disk,
      path,
      timeline,
      moment,
      acceptsLostEnd: true,
      pageCacheBytes,
      memory: restoreMemory(options),
      hashSeed: options.random.uint32(),
      onProgress: () => new Promise<void>((resolve) => clock.soon(resolve)).then(checkMayContinue),
    });
    state.store.discard();
    state.lessor.discard();
    if (divergence !== null) {
      logger.error("the restored state differs from the state that the cluster had", {
        error: divergence,
      });
    }
    await findEndOf(archive, epoch);
    if (mark.index !== last.index) {
      throw new Unusable(`the restore ended at entry ${mark.index} instead of ${last.index}`);
    }
    checkMayContinue();
    disk.rename(path, fetchedPath(paths));
  } finally {
    attempt(() => disk.remove(directory));
  }
}
