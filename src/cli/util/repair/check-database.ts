/**
 * Checks a whole database file: each page is in its place, and each row is one that a member could
 * have written. Pages that etcd or cairn before 0.3.0 wrote have no checksum, so a changed byte
 * inside one of their values is only found by comparing hashes with other members.
 */
import { budget } from "../../../base/budget.ts";
import { utf8Text } from "../../../base/bytes.ts";
import { TreeDamage } from "../../../bbolt/index.ts";
import { DatabaseImage, isRevisionKey, revisionKeyMain } from "../../../database/index.ts";
import { type Disk, DiskError } from "../../../io/index.ts";
import { isBareRevision, RecordReader } from "../../../mvcc/index.ts";
import { decodeMember, type Member } from "../../../state/cluster/index.ts";

export type DatabaseState =
  | { readonly kind: "missing" }
  | { readonly kind: "damaged"; readonly problem: string }
  | WholeDatabase;

export interface WholeDatabase {
  readonly kind: "whole";
  /** Last log entry that is applied to the database. */
  readonly index: number;
  readonly term: number;
  readonly revision: number;
  readonly members: readonly Member[];
  readonly removed: readonly bigint[];
  readonly label: Uint8Array | null;
}

export function checkDatabase(disk: Disk, path: string): DatabaseState {
  if (!disk.exists(path)) return { kind: "missing" };
  const image = DatabaseImage.open(disk, path);
  if (typeof image === "string") return { kind: "damaged", problem: image };
  try {
    return contentOf(image, path);
  } catch (error) {
    if (!(error instanceof TreeDamage || error instanceof DiskError)) throw error;
    return { kind: "damaged", problem: error.message };
  } finally {
    image.close();
  }
}

/** Returns why no member could start from the database, or null. */
export function databaseProblem(disk: Disk, path: string): string | null {
  const state = checkDatabase(disk, path);
  if (state.kind === "whole") return null;
  return state.kind === "damaged" ? state.problem : `${path}: the file is missing`;
}

function contentOf(image: DatabaseImage, path: string): DatabaseState {
  const reader = new RecordReader();
  let revision = 0;
  let problem: string | null = null;
  let hasRows = false;
  const checkRow = (key: Uint8Array, value: Uint8Array): void => {
    hasRows = true;
    if (problem !== null) return;
    if (!isRevisionKey(key))
      problem = "the key bucket contains an entry that is not a valid revision";
    else if (isBareRevision(value)) revision = revisionKeyMain(key);
    else if (!reader.read(value) || reader.keyEnd === reader.keyStart) {
      problem = `the record for revision ${revisionKeyMain(key)} cannot be decoded`;
    } else revision = revisionKeyMain(key);
  };
  image.observeRows(checkRow);
  do budget.renew();
  while (!image.checkStep());
  const [pageProblem] = image.problems;
  if (pageProblem !== undefined) return { kind: "damaged", problem: `${path}: ${pageProblem}` };
  // The check does not pass the rows of an inline bucket.
  if (!hasRows) image.forEach("key", checkRow);
  const members: Member[] = [];
  image.forEach("members", (_key, value) => {
    const member = decodeMember(utf8Text(value));
    if (member === undefined) problem = "an entry in the list of members cannot be decoded";
    else members.push(member);
  });
  const removed: bigint[] = [];
  image.forEach("members_removed", (key) => {
    const text = utf8Text(key);
    if (/^[0-9a-f]{1,16}$/.test(text)) removed.push(BigInt(`0x${text}`));
    else problem = "an entry in the list of removed members cannot be decoded";
  });
  if (problem !== null) return { kind: "damaged", problem: `${path}: ${problem}` };
  const { appliedIndex: index, appliedTerm: term, label } = image;
  return { kind: "whole", index, term, revision, members, removed, label };
}
