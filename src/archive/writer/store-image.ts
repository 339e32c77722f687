/** Stores the image of a restore, which must be in the archive before its log entry is proposed. */
import { RESTORE_MARGIN_REVISIONS } from "../../base/revision-rules.ts";
import type { Disk } from "../../io/index.ts";
import type { ArchiveFiles } from "../format/archive-files.ts";
import { bufferSizes } from "../format/buffer-sizes.ts";
import { ObjectKind } from "../format/envelope.ts";
import { encodeImage } from "../format/images.ts";
import { imageManifestName, imagePartName, imagePrefix } from "../format/names.ts";
import { announceRevision } from "../timeline/unseen-revisions.ts";
import { FileUploader } from "./file-uploader.ts";

export interface ImageUpload {
  readonly clusterId: bigint;
  readonly id: string;
  readonly disk: Disk;
  readonly path: string;
  /** Revision after the restore, unless the cluster is by then within the margin of it. */
  readonly revision: number;
  readonly memoryLimitBytes?: number;
  /** Called often, with a fraction from 0 to 1. It may throw to abandon the upload. */
  readonly onProgress?: (fraction: number) => void;
}

/** Throws ObjectStoreError, DiskError. */
export async function storeImage(
  archive: ArchiveFiles,
  { clusterId, id, disk, path, revision, memoryLimitBytes, onProgress }: ImageUpload,
): Promise<void> {
  const prefix = imagePrefix(clusterId, id);
  const uploader = new FileUploader(archive, archive.clock, bufferSizes(memoryLimitBytes));
  const file = disk.open(path, { readOnly: true });
  try {
    const totalBytes = file.sizeBytes();
    const readAt = (position: number, target: Uint8Array): number => {
      onProgress?.(position / totalBytes);
      return file.readAt(target, 0, target.length, position);
    };
    const salt = uploader.newSalt();
    const { sizeBytes, digests } = await uploader.upload({ totalBytes, readAt }, salt, (digest) =>
      imagePartName(prefix, digest),
    );
    // A gap is skipped by every takeover in the next hour, but an announced revision only until the log has reached it.
    await announceRevision(archive, clusterId, revision);
    const wallMs = archive.clock.wallMs();
    const manifest = encodeImage({
      wallMs,
      sizeBytes,
      partBytes: uploader.partBytes,
      salt,
      digests,
      revisionGap: RESTORE_MARGIN_REVISIONS,
    });
    await uploader.create(ObjectKind.image, imageManifestName(prefix), manifest);
  } finally {
    file.close();
  }
}
