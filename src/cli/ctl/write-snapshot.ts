/**
 * Writes the snapshot sent by a member to a file: the database, followed by its SHA-256 (32 bytes).
 */
import { EtcdError, GrpcCode, type SnapshotResponse } from "../../api/index.ts";
import { bytesToHex, equalBytes } from "../../base/bytes.ts";
import type { NewDigest } from "../../io/index.ts";

const DIGEST_BYTES = 32;

export interface WrittenSnapshot {
  readonly sizeBytes: number;
  /** Storage version of the member; empty before etcd 3.6. */
  readonly version: string;
}

/** Writes the received data and checks that the last 32 bytes are the digest of the rest. */
export async function writeSnapshot(
  newDigest: NewDigest,
  responses: AsyncIterable<SnapshotResponse>,
  write: (response: SnapshotResponse, position: number) => void,
): Promise<WrittenSnapshot> {
  const digest = newDigest("sha256");
  let position = 0;
  let storageVersion = "";
  let held = new Uint8Array(0);
  for await (const response of responses) {
    const { blob, version } = response;
    storageVersion ||= version;
    write(response, position);
    position += blob.length;
    // The latest 32 bytes may be the digest itself, so they are not hashed yet.
    const known = new Uint8Array(held.length + blob.length);
    known.set(held);
    known.set(blob, held.length);
    const summed = Math.max(0, known.length - DIGEST_BYTES);
    digest.update(known.subarray(0, summed));
    held = known.slice(summed);
  }
  const sum = digest.finish();
  if (!equalBytes(sum, held)) {
    throw new EtcdError(
      GrpcCode.DataLoss,
      `the received snapshot is corrupt: expected sha256 ${bytesToHex(held)}, got ${bytesToHex(sum)}`,
    );
  }
  return { sizeBytes: position, version: storageVersion };
}
