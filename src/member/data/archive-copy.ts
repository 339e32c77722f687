/**
 * Rebuilds the database of a corrupt member from its own timeline, for a repair that no peer can serve.
 * The copy ends at an archived entry that the member's log also has. The member applies the rest of its
 * log again, so it keeps the writes that were never archived. Nothing is written to the archive.
 */
import {
  type ArchiveFiles,
  findEnd,
  isArchiveError,
  isSameEntry,
  isSameTimeline,
  isTakenOver,
  type Moment,
  type Position,
  restoreDatabase,
  timelineOf,
} from "../../archive/index.ts";
import { runSteps } from "../../base/budget.ts";
import { memberPaths } from "../../base/member-paths.ts";
import { attempt } from "../../io/index.ts";
import type { Entry } from "../../raft/index.ts";
import { fetchedPath, type MemberOptions, StartProblem } from "../../server/index.ts";
import { LogReader } from "../../wal/index.ts";
import { readEpoch } from "../archive/epoch-file.ts";

export interface ArchiveCopyParts {
  readonly options: MemberOptions;
  readonly openArchive: () => Promise<ArchiveFiles>;
  /** Lowest applied index that the copy may have. */
  readonly indexMin: number;
  /** Called once the archive is known to match the log. Returns a reason not to restore it now, or null. */
  readonly obstacle: () => string | null;
  readonly isCancelled: () => boolean;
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
    const end = await findOwnEnd(archive, parts.options);
    const moment = matchLog(archive, parts, end);
    const obstacle = parts.obstacle();
    if (obstacle === null) await restore(archive, parts, end, moment);
    return obstacle;
  } catch (error) {
    const isKnown = error instanceof Unusable || error instanceof StartProblem;
    if (!isKnown && !isArchiveError(error)) throw error;
    return (error as Error).message;
  }
}

/** A takeover may skip revisions without a log entry, so only the member's own epoch has its state. */
async function findOwnEnd(archive: ArchiveFiles, options: MemberOptions): Promise<Position> {
  const own = readEpoch(options.disk, `${options.dataDirectory}/member`);
  const isKnown = own !== null && isSameTimeline(own, await timelineOf(archive, own.timeline));
  const end = isKnown ? await findEnd(archive, own.timeline) : null;
  if (own === null || end === null) throw new Unusable("it has no timeline of this member");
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
  { timeline, last }: Position,
  moment: Moment,
): Promise<void> {
  const { disk, clock, logger, pageCacheBytes } = options;
  const paths = memberPaths(options.dataDirectory, options.walDirectory);
  // A cancelled restore may outlive its member, so each has its own directory. A start removes it.
  const directory = `${paths.snapshotDirectory}/${archive.randomId()}.snap.db.part`;
  const path = `${directory}/db`;
  const checkCancelled = (): void => {
    if (isCancelled()) throw new Unusable("the member is stopping");
  };
  checkCancelled();
  logger.info("restoring the database from the archive", { timeline, index: last.index });
  disk.makeDirectory(directory);
  try {
    const { mark, state } = await restoreDatabase(archive, {
      disk,
      path,
      timeline,
      moment,
      pageCacheBytes,
      hashSeed: options.random.uint32(),
      onProgress: () => new Promise<void>((resolve) => clock.soon(resolve)).then(checkCancelled),
    });
    state.store.discard();
    state.lessor.discard();
    await findOwnEnd(archive, options);
    if (mark.index !== last.index) {
      throw new Unusable(`the restore ended at entry ${mark.index} instead of ${last.index}`);
    }
    checkCancelled();
    disk.rename(path, fetchedPath(paths));
  } finally {
    attempt(() => disk.remove(directory));
  }
}
