/**
 * Reads the images of restores. An image belongs to a cluster rather than to a timeline, because another timeline may
 * begin between its upload and its log entry.
 */
import { equalBytes } from "../../base/bytes.ts";
import { encodeCbor } from "../../base/cbor.ts";
import type { ArchiveFiles } from "./archive-files.ts";
import { ArchiveProblem } from "./archive-problem.ts";
import { ObjectKind, openObject, pacedDigestOf } from "./envelope.ts";
import { decode, type StoredFile } from "./manifests.ts";
import { imageManifestName, imagePartName } from "./names.ts";

export interface StoredImage extends StoredFile {
  /** Time of the upload by the member's clock. */
  readonly wallMs: number;
  readonly partBytes: number;
  /** See `Base.salt`. */
  readonly salt: Uint8Array;
  /** The most by which the restore raises the revision. */
  readonly revisionGap: number;
}

export function encodeImage(image: StoredImage): Uint8Array {
  const { wallMs, sizeBytes, partBytes, salt, digests, revisionGap } = image;
  return encodeCbor([wallMs, sizeBytes, partBytes, salt, digests, revisionGap]);
}

/** Reads the manifest of the image with a prefix. Throws ArchiveProblem. */
export async function readImage(archive: ArchiveFiles, prefix: string): Promise<StoredImage> {
  const name = imageManifestName(prefix);
  const opened = await openObject(archive.tools, name, await archive.read(name), ObjectKind.image);
  return decode(name, opened.content, (row) => {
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

/** Reads one part of an image, and checks that it has the digest. Throws ArchiveProblem. */
export async function readImagePart(
  archive: ArchiveFiles,
  prefix: string,
  { salt }: StoredImage,
  digest: Uint8Array,
): Promise<Uint8Array> {
  const { tools } = archive;
  const name = imagePartName(prefix, digest);
  const { content } = await openObject(tools, name, await archive.read(name), ObjectKind.part);
  if (equalBytes(await pacedDigestOf(tools, salt, content), digest)) return content;
  throw new ArchiveProblem(`${name} is corrupt: it belongs to another image`);
}
