/** Estimates from above how far the revision may have advanced after the end of an archived log. */
import { RESTORE_MARGIN_REVISIONS } from "../../state/machine/index.ts";
import type { ArchiveFiles } from "../format/archive-files.ts";
import { unlessDamaged, unlessKeyIsMissing } from "../format/archive-problem.ts";
import { readImage } from "../format/images.ts";
import { clusterOf, imageManifestName, imagePrefix, imagesOf } from "../format/names.ts";
import type { Position } from "./timeline-end.ts";

/** Matches the token of the takeovers with which a survivor recovers the quorum. */
export const RECOVERY_TOKEN = /^recovery /;
/** More revisions than the lost members can have given out without a survivor, even if it has missed a few restores. */
export const RECOVERY_REVISIONS_MIN = 10_000_000_000;
/** More revisions than anybody gives out between two objects. */
const UNSEEN_REVISIONS = 1_000_000;
/** Revisions to skip for each millisecond without an object, as while the store does not answer. */
const REVISIONS_PER_MS = 100;
/** The key index counts to 2^48, and clocks may be wrong by years. */
const UNSEEN_REVISIONS_MAX = 100_000_000_000;
/** A member proposes a restore within half of this time after storing its image. */
const PROPOSAL_DELAY_MS_MAX = 3_600_000;

/** Returns more revisions than the instance before can have given out since the end of the archived log. */
export async function unseenRevisions(archive: ArchiveFiles, end: Position): Promise<number> {
  const restored = recoveredRevisions(end) + (await restoredRevisions(archive, end));
  if (end.wallMs === undefined) return restored + UNSEEN_REVISIONS_MAX;
  const sinceMs = Math.ceil(Math.abs(archive.clock.wallMs() - end.wallMs));
  return restored + Math.min(UNSEEN_REVISIONS_MAX, UNSEEN_REVISIONS + sinceMs * REVISIONS_PER_MS);
}

/** A survivor raises its revision with an entry that follows its takeover, and may serve before that is archived. */
function recoveredRevisions({ takeover }: Position): number {
  return RECOVERY_TOKEN.test(takeover?.token ?? "") ? RECOVERY_REVISIONS_MIN : 0;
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
