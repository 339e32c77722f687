/** Estimates from above how far the revision may have advanced after the end of an archived log. */
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { RESTORE_MARGIN_REVISIONS } from "../../state/machine/index.ts";
import type { ArchiveFiles } from "../format/archive-files.ts";
import { unlessDamaged, unlessKeyIsMissing } from "../format/archive-problem.ts";
import { PROPOSAL_DELAY_MS_MAX, readImage } from "../format/images.ts";
import {
  clusterOf,
  imageManifestName,
  imagePrefix,
  imagesOf,
  revisionName,
} from "../format/names.ts";
import { newestRevision, surveyArchive } from "./survey.ts";
import type { Position } from "./timeline-end.ts";

/** More revisions than the lost members can have given out without a survivor, even if it has missed a few restores. */
export const RECOVERY_REVISIONS_MIN = 10_000_000_000;
/** More revisions than anybody gives out between two objects. */
const UNSEEN_REVISIONS = 1_000_000;
/** Revisions to skip for each millisecond without an object, as while the store does not answer. */
const REVISIONS_PER_MS = 100;
/** The key index counts to 2^48, and clocks may be wrong by years. */
const UNSEEN_REVISIONS_MAX = 100_000_000_000;

/** Returns more revisions than the instance before can have given out since the end of the archived log. */
export async function unseenRevisions(archive: ArchiveFiles, end: Position): Promise<number> {
  const [announced, restored] = await Promise.all([
    announcedRevisions(archive, end),
    restoredRevisions(archive, end),
  ]);
  const jumps = announced + restored;
  if (end.wallMs === undefined) return jumps + UNSEEN_REVISIONS_MAX;
  const sinceMs = Math.ceil(Math.abs(archive.clock.wallMs() - end.wallMs));
  return jumps + Math.min(UNSEEN_REVISIONS_MAX, UNSEEN_REVISIONS + sinceMs * REVISIONS_PER_MS);
}

/** Records a revision to which a member is about to jump, because it may serve before that entry is archived. */
export async function announceRevision(
  { store }: ArchiveFiles,
  clusterId: bigint,
  revision: number,
): Promise<void> {
  await store.create(revisionName(clusterId, revision), EMPTY_BYTES);
}

/** Returns the distance from the end of a timeline to the highest announced revision; 0 if the log has reached it. */
async function announcedRevisions(archive: ArchiveFiles, { timeline }: Position): Promise<number> {
  const prefix = revisionName(clusterOf(timeline));
  const highest = (await archive.list(prefix)).at(-1)?.name.slice(prefix.length);
  if (highest === undefined) return 0;
  return Math.max(0, Number(highest) - newestRevision(await surveyArchive(archive, [timeline])));
}

/** Adds up the gaps of the restores whose entries may follow the end. Their images were archived beforehand. */
async function restoredRevisions(archive: ArchiveFiles, end: Position): Promise<number> {
  const clusterId = clusterOf(end.timeline);
  let revisions = 0;
  for (const { name, modifiedMs } of await archive.list(imagesOf(clusterId))) {
    const prefix = imagePrefix(clusterId, name.split("/")[2]!);
    if (name !== imageManifestName(prefix)) continue;
    const image = await unlessKeyIsMissing(unlessDamaged(readImage(archive, prefix)));
    if ((image?.wallMs ?? modifiedMs) + PROPOSAL_DELAY_MS_MAX < (end.wallMs ?? 0)) continue;
    revisions += image?.revisionGap ?? RESTORE_MARGIN_REVISIONS;
  }
  return revisions;
}
