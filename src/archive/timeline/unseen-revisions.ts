/** Estimates from above how far the revision may have advanced after the end of an archived log. */
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { RESTORE_MARGIN_REVISIONS, unarchivedRevisions } from "../../base/revision-rules.ts";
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

/** Returns more revisions than the instance before can have given out since the end of the archived log. */
export async function unseenRevisions(archive: ArchiveFiles, end: Position): Promise<number> {
  const [announced, restored] = await Promise.all([
    announcedRevisions(archive, end),
    restoredRevisions(archive, end),
  ]);
  const sinceMs = end.wallMs === undefined ? Infinity : archive.clock.wallMs() - end.wallMs;
  return announced + restored + unarchivedRevisions(sinceMs);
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
