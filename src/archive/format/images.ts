/**
 * Reads the images of restores. An image belongs to a cluster rather than to a timeline, because another timeline may
 * begin between its upload and its log entry.
 */
import { encodeCbor } from "../../base/cbor.ts";
import type { ArchiveFiles } from "./archive-files.ts";
import { ObjectKind } from "./envelope.ts";
import { decode, type StoredFile } from "./manifests.ts";
import { imageManifestName } from "./names.ts";

/** A member proposes a restore within half of this time after storing its image. */
export const PROPOSAL_DELAY_MS_MAX = 3_600_000;

export interface StoredImage extends StoredFile {
  /** Time of the upload by the member's clock. */
  readonly wallMs: number;
  readonly partBytes: number;
  /** See `Base.salt`. */
  readonly salt: Uint8Array;
  /** The most by which the restore raises the revision, apart from a jump to an announced revision. */
  readonly revisionGap: number;
}

export function encodeImage(image: StoredImage): Uint8Array {
  const { wallMs, sizeBytes, partBytes, salt, digests, revisionGap } = image;
  return encodeCbor([wallMs, sizeBytes, partBytes, salt, digests, revisionGap]);
}

/** Reads the manifest of the image with a prefix. Throws ArchiveProblem. */
export async function readImage(archive: ArchiveFiles, prefix: string): Promise<StoredImage> {
  const name = imageManifestName(prefix);
  return decode(name, await archive.open(name, ObjectKind.image), (row) => {
    const [wallMs, sizeBytes, partBytes, salt, digests, revisionGap] = row as [
      number,
      number,
      number,
      Uint8Array,
      Uint8Array[],
      number,
    ];
    return { wallMs, sizeBytes, partBytes, salt, digests, revisionGap };
  });
}
