/**
 * Finds the restores that a replay cannot pass, because their images have lost parts. The listing shows such an image.
 * Only then is the log read, because the image may belong to another timeline, or may never have been used.
 */
import { RESTORE_MARGIN_REVISIONS, restoreRequestOf } from "../../state/machine/index.ts";
import type { ArchiveFiles } from "../format/archive-files.ts";
import { unlessDamaged, unlessKeyIsMissing } from "../format/archive-problem.ts";
import { PROPOSAL_DELAY_MS_MAX, readImage } from "../format/images.ts";
import type { Mark } from "../format/log-object.ts";
import type { Base } from "../format/manifests.ts";
import {
  clusterOf,
  imageManifestName,
  imagePartName,
  imagePrefix,
  imagesOf,
  type Listing,
} from "../format/names.ts";
import { newestMark } from "./find-moment.ts";
import { listLogFrom } from "./log-files.ts";

const NO_BASE = { mark: { wallMs: 0, index: 0, revision: 0 }, logNumber: 0 };

export interface LostRestore {
  readonly id: string;
  /** Last point that is known to precede the restore. Its index is that of the previous entry. */
  readonly before: Mark;
}

interface BrokenImage {
  readonly id: string;
  /** Time at which the manifest was stored, by the member's clock and by the store's. */
  readonly wallMs: number;
  readonly modifiedMs: number;
}

/** Returns why the state at `revision` cannot be restored from a base, or null if no image prevents that. */
export async function findMissingImage(
  archive: ArchiveFiles,
  timeline: string,
  { mark, logNumber }: Base,
  revision: number,
): Promise<string | null> {
  // Every restore raises the revision by the margin, so most calls need no request.
  if (revision - mark.revision < RESTORE_MARGIN_REVISIONS) return null;
  const restores = await findLostRestores(archive, timeline, logNumber);
  const lost = restores.find(({ before }) => before.index >= mark.index);
  if (lost !== undefined) return `parts of the image of restore ${lost.id} are missing`;
  // List the log before the images. Otherwise, an upload that completes in between would be reported as lost.
  const log = await listLogFrom(archive, timeline, logNumber);
  for await (const image of imagesWithoutManifest(archive, clusterOf(timeline))) {
    const before = await markBefore(archive, log, image);
    if (before !== null && before.index >= mark.index) {
      return `the manifest of the image of restore ${image.id} is missing`;
    }
  }
  return null;
}

/** Searches the log from object `number` on. The oldest restore is first. */
export async function findLostRestores(
  archive: ArchiveFiles,
  timeline: string,
  number: number,
): Promise<LostRestore[]> {
  const restores: LostRestore[] = [];
  let log: Listing | undefined;
  for await (const image of brokenImages(archive, clusterOf(timeline))) {
    log ??= await listLogFrom(archive, timeline, number);
    const before = await markBefore(archive, log, image);
    if (before !== null) restores.push({ id: image.id, before });
  }
  return restores.sort((one, other) => one.before.index - other.before.index);
}

/** A manifest is written after its parts and removed before them, so it proves that they existed. */
async function* brokenImages(
  archive: ArchiveFiles,
  clusterId: bigint,
): AsyncGenerator<BrokenImage> {
  const objects = await archive.list(imagesOf(clusterId));
  const names = new Set(objects.map(({ name }) => name));
  for (const { name, modifiedMs } of objects) {
    const id = name.split("/")[2]!;
    const prefix = imagePrefix(clusterId, id);
    if (name !== imageManifestName(prefix)) continue;
    const image = await unlessKeyIsMissing(unlessDamaged(readImage(archive, prefix)));
    if (image?.digests.some((digest) => !names.has(imagePartName(prefix, digest)))) {
      yield { id, wallMs: image.wallMs, modifiedMs };
    }
  }
}

/**
 * Yields the images that have parts but no manifest. An interrupted upload leaves the same objects, so the caller must
 * check whether the log refers to the image.
 */
async function* imagesWithoutManifest(
  archive: ArchiveFiles,
  clusterId: bigint,
): AsyncGenerator<BrokenImage> {
  const objects = await archive.list(imagesOf(clusterId));
  for (const [id, own] of Map.groupBy(objects, ({ name }) => name.split("/")[2]!)) {
    const manifest = imageManifestName(imagePrefix(clusterId, id));
    if (own.some(({ name }) => name === manifest)) continue;
    const modifiedMs = own.reduce((latest, part) => Math.max(latest, part.modifiedMs), 0);
    yield { id, wallMs: modifiedMs, modifiedMs };
  }
}

/** Returns null if the log has no entry that restores the image. */
async function markBefore(
  archive: ArchiveFiles,
  log: Listing,
  { id, wallMs, modifiedMs }: BrokenImage,
): Promise<Mark | null> {
  const files = [...log.merged, ...log.logs].sort((one, other) => one.first - other.first);
  for (const file of files.filter((each) => each.modifiedMs >= modifiedMs)) {
    const objects = (await unlessDamaged(archive.log(file))) ?? [];
    const marks = objects.flatMap((object) => object.marks);
    for (const { entries } of objects) {
      const entry = entries.find((each) => restoreRequestOf(each)?.id === id);
      if (entry === undefined) continue;
      const logs = files.filter(({ last }) => last < file.first);
      const previous =
        marks.findLast(({ index }) => index < entry.index) ??
        (await newestMark(archive, { ...log, logs, merged: [] }, NO_BASE));
      const { revision } = previous;
      return { wallMs: Math.max(previous.wallMs, wallMs - 1), index: entry.index - 1, revision };
    }
    if ((marks.at(-1)?.wallMs ?? 0) > wallMs + PROPOSAL_DELAY_MS_MAX) break;
  }
  return null;
}
