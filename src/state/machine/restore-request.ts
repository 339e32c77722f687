/** The request of a restore entry, encoded as the CBOR array [id, source revision, with users]. */
import { CborError, decodeCbor, encodeCbor } from "../../base/cbor.ts";
import { ENTRY_COMMAND } from "../../base/entry-kind.ts";
import { CommandKind } from "./command.ts";
import { decodeCommand, hasKind } from "./command-codec.ts";

/** Gap between the revisions before and after a restore. */
const RESTORE_MARGIN_REVISIONS = 1_000_000_000;
const IMAGE_ID = /^[0-9a-f]{16,64}$/;

export interface RestoreRequest {
  /** Random ID of the image: 16 to 64 hexadecimal digits. */
  readonly id: string;
  /** Revision of the database from which the image was built. */
  readonly sourceRevision: number;
  /** Whether the image's users, roles and authentication status replace those of the cluster. */
  readonly withUsers: boolean;
}

export function encodeRestoreRequest(request: RestoreRequest): Uint8Array {
  return encodeCbor([request.id, request.sourceRevision, request.withUsers]);
}

/** Returns null if the bytes are not a valid request. */
export function decodeRestoreRequest(bytes: Uint8Array): RestoreRequest | null {
  try {
    const row = decodeCbor(bytes);
    const [id, sourceRevision, withUsers] = Array.isArray(row) ? row : [];
    if (typeof id !== "string" || !IMAGE_ID.test(id)) return null;
    if (!Number.isSafeInteger(sourceRevision) || typeof withUsers !== "boolean") return null;
    return { id, sourceRevision, withUsers };
  } catch (error) {
    if (error instanceof CborError) return null;
    throw error;
  }
}

/** Returns the request of a log entry if that is a restore, whether or not it takes effect. */
export function restoreRequestOf(entry: {
  readonly kind: number;
  readonly data: Uint8Array;
}): RestoreRequest | null {
  if (entry.kind !== ENTRY_COMMAND || !hasKind(entry.data, CommandKind.restore)) return null;
  const command = decodeCommand(entry.data);
  return command === null ? null : decodeRestoreRequest(command.request);
}

/** Returns the revision after a restore, which is above those of both the cluster and the source. */
export function revisionAfterRestore(revision: number, request: RestoreRequest): number {
  return Math.max(revision, request.sourceRevision) + RESTORE_MARGIN_REVISIONS;
}
