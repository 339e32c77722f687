/**
 * Verifies a whole database file: each page is in its place, and each row is one that a member could
 * have written. Pages that etcd or cairn before 0.3.0 wrote have no checksum, so a changed byte
 * inside one of their values is only found by comparing hashes with other members.
 */
import type { Steps } from "../../base/budget.ts";
import { utf8Text } from "../../base/bytes.ts";
import type { Release } from "../../base/releases.ts";
import {
  DatabaseImage,
  isCorruption,
  isRevisionKey,
  revisionKeyMain,
} from "../../database/index.ts";
import { type Disk, DiskError } from "../../io/index.ts";
import { isBareRevision, RecordReader } from "../../mvcc/index.ts";
import { decodeMember, type Member, neededRelease } from "../../state/cluster/index.ts";
import { storedTermMarks, type TermMarks } from "../../state/machine/index.ts";

export interface VerifiedDatabase {
  /** Last log entry that is applied to the database. */
  readonly index: number;
  readonly term: number;
  readonly revision: number;
  readonly inUseBytes: number;
  readonly members: readonly Member[];
  readonly removed: readonly bigint[];
  readonly label: Uint8Array | null;
  /** Identifies the history. Null if etcd or a release before 0.4.0 wrote the file. */
  readonly termMarks: TermMarks | null;
  /** Oldest release that can use the database. */
  readonly release: Release;
}

type RowVisitor = (key: Uint8Array, value: Uint8Array) => void;

/** Returns the state in the file, or what is wrong with it. `onRow` receives the rows of the bucket `key` in order. */
export function* verifyDatabase(
  disk: Disk,
  path: string,
  onRow?: RowVisitor,
): Steps<VerifiedDatabase | string> {
  const image = DatabaseImage.open(disk, path);
  if (typeof image === "string") return image;
  try {
    const result = yield* verifyImage(image, onRow);
    return typeof result === "string" ? `${path}: ${result}` : result;
  } catch (error) {
    if (!(error instanceof DiskError || isCorruption(error))) throw error;
    return error.message;
  } finally {
    image.close();
  }
}

function* verifyImage(image: DatabaseImage, onRow?: RowVisitor): Steps<VerifiedDatabase | string> {
  const reader = new RecordReader();
  let revision = 0;
  let error: string | null = null;
  let hasRows = false;
  const checkRow: RowVisitor = (key, value) => {
    hasRows = true;
    if (error !== null) return;
    if (!isRevisionKey(key)) {
      error = "the key bucket contains an entry that is not a valid revision";
      return;
    }
    revision = revisionKeyMain(key);
    const isValid =
      isBareRevision(value) || (reader.read(value) && reader.keyEnd > reader.keyStart);
    if (isValid) onRow?.(key, value);
    else error = `the record for revision ${revision} cannot be decoded`;
  };
  image.observeRows(checkRow);
  while (!image.checkStep() && image.problems.length === 0) yield;
  if (image.problems.length > 0) return image.problems[0]!;
  // The check does not pass the rows of an inline bucket.
  if (!hasRows) image.forEach("key", checkRow);
  const members: Member[] = [];
  image.forEach("members", (_key, value) => {
    const member = decodeMember(utf8Text(value));
    if (member === undefined) error = "an entry in the list of members cannot be decoded";
    else members.push(member);
  });
  const removed: bigint[] = [];
  image.forEach("members_removed", (key) => {
    const text = utf8Text(key);
    if (/^[0-9a-f]{1,16}$/.test(text)) removed.push(BigInt(`0x${text}`));
    else error = "an entry in the list of removed members cannot be decoded";
  });
  if (error !== null) return error;
  const { appliedIndex: index, appliedTerm: term, label } = image;
  const termMarks = storedTermMarks(image);
  return {
    index,
    term,
    revision,
    inUseBytes: image.inUseBytes(),
    members,
    removed,
    label,
    termMarks,
    release: neededRelease(image),
  };
}
