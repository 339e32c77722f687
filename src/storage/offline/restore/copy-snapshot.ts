/**
 * Copies the database out of a snapshot file in large chunks and computes the checksum on the way.
 * The copy is then checked page by page, because the checksum also matches a database that was corrupt
 * when it was saved.
 */
import { equalBytes } from "../../../base/bytes.ts";
import { fileErrorText } from "../../../base/file-error-text.ts";
import {
  type Clock,
  type Disk,
  DiskError,
  type DiskFile,
  type NewDigest,
} from "../../../io/index.ts";
import { databaseProblem } from "../check-database.ts";
import type { CommandLog } from "../command-log.ts";
import { copyChunks } from "../copy-bytes.ts";
import { missingWritesError } from "../missing-writes.ts";
import { handleSignals } from "../unfinished-output.ts";
import { RestoreProblem } from "./restore-problem.ts";

const DIGEST_BYTES = 32;
/** Database sizes are a multiple of this; the rest of a snapshot file is its checksum. */
const ALIGNMENT_BYTES = 512;

export interface CopyParts {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly newDigest: NewDigest;
  readonly log: CommandLog;
  /** Path of the snapshot file. */
  readonly path: string;
  /** Path of the copy. The file must exist and is overwritten. */
  readonly databasePath: string;
  readonly isCheckSkipped: boolean;
  readonly allowsMissingWrites: boolean;
}

/** Copies the database. Throws RestoreProblem, DiskError. */
export async function copySnapshot(parts: CopyParts): Promise<void> {
  const { disk, clock, newDigest, log, path, databasePath, isCheckSkipped } = parts;
  const source = openSource(parts);
  try {
    const sizeBytes = source.sizeBytes();
    const hasDigest = sizeBytes % ALIGNMENT_BYTES === DIGEST_BYTES;
    if (!hasDigest && !isCheckSkipped) {
      throw new RestoreProblem("snapshot missing hash but --skip-hash-check=false");
    }
    const contentBytes = hasDigest ? sizeBytes - DIGEST_BYTES : sizeBytes;
    const target = disk.open(databasePath);
    try {
      target.truncate(0);
      const digest = isCheckSkipped ? null : newDigest("sha256");
      const onChunk = (bytes: Uint8Array): void => digest?.update(bytes);
      const copy = { clock, log, from: source, to: target, sizeBytes: contentBytes, onChunk };
      for (const _ of copyChunks(copy)) await handleSignals(clock);
      target.syncNow();
      if (digest !== null) compareDigest(source, contentBytes, digest.finish());
    } finally {
      target.close();
    }
  } finally {
    source.close();
  }
  const warn = (text: string): void => log(`warning: ${text}`);
  const missing = missingWritesError(disk, path, warn);
  const problem = databaseProblem(disk, databasePath);
  if (problem !== null) {
    const advice = missing === null ? "" : `. ${missing}`;
    throw new RestoreProblem(`invalid database ${path}: ${problem}${advice}`);
  }
  if (missing === null) return;
  if (!parts.allowsMissingWrites) {
    throw new RestoreProblem(`${missing}. To restore without them, add --allow-missing-writes`);
  }
  warn(missing);
}

function openSource({ disk, path }: CopyParts): DiskFile {
  try {
    if (disk.isDirectory(path)) throw new RestoreProblem(`read ${path}: is a directory`);
    return disk.open(path, { readOnly: true });
  } catch (error) {
    if (!(error instanceof DiskError)) throw error;
    throw new RestoreProblem(fileErrorText("open", path, error));
  }
}

function compareDigest(source: DiskFile, contentBytes: number, actual: Uint8Array): void {
  const expected = new Uint8Array(DIGEST_BYTES);
  source.readAt(expected, 0, DIGEST_BYTES, contentBytes);
  if (equalBytes(expected, actual)) return;
  throw new RestoreProblem(`expected sha256 [${expected.join(" ")}], got [${actual.join(" ")}]`);
}
