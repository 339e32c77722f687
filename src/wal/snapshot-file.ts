/**
 * Reads and writes snapshot files, <term>-<index>.snap. They say who belonged to the cluster when
 * the database was durable up to `index`. The keys are in the database. A start takes the newest
 * file, and adds the membership entries that follow it in the log.
 *
 * A file is written under a temporary name, synced and renamed. A start renames a damaged one to
 * <name>.broken and reports it, as etcd does, and uses the one before. Losing all of them loses no
 * data. Files of newer versions are ignored.
 *
 *   0  u32 magic "CSN1"   4  u32 payload length   8  u32 CRC-32C of the payload   12  u32 zero
 *   A later version of the format, 2 say, has "CSN2" and a 2 in place of the zero.
 *   16 CBOR [index, term, member id, cluster id, [voters], [learners]]
 */
import { CborError, type CborValue, decodeCbor, encodeCbor } from "../base/cbor.ts";
import { crc32c } from "../base/crc32c.ts";
import { attempt, type Disk, type DiskError, type DiskFile } from "../io/index.ts";
import type { Configuration } from "../raft/index.ts";
import { hex16 } from "./segment-name.ts";
import type { WalMetadata } from "./types.ts";

export interface RaftSnapshot extends WalMetadata {
  readonly index: number;
  readonly term: number;
  /** Members as of `index`. */
  readonly configuration: Configuration;
}

/** Name of a file, with its snapshot or its problem. */
export interface SnapshotFileContent {
  readonly file: string;
  readonly content: RaftSnapshot | string;
}

export interface NewestSnapshot {
  /** Null if there is no valid snapshot. */
  readonly snapshot: RaftSnapshot | null;
  /** Damaged files that were renamed. */
  readonly broken: readonly { readonly file: string; readonly reason: string }[];
}

const MAGIC = 0x314e5343; // "CSN1"
const HEADER_BYTES = 16;
const FILE_BYTES_MAX = 1 << 20;
const NEWER = "it was written by a newer version of cairn";
const PATTERN = /^([0-9a-f]{16})-([0-9a-f]{16})\.snap$/;
const TEMPORARY_PATTERN = /^[0-9a-f]{16}-[0-9a-f]{16}\.snap\.tmp$/;

/**
 * Saves the snapshot. `done` gets null when it is durable; after an error there is no file.
 * `encoded` is called once the content is made.
 */
export function saveSnapshotFile(
  disk: Disk,
  directory: string,
  snapshot: RaftSnapshot,
  done: (error: DiskError | null) => void,
  encoded: () => void = () => {},
): void {
  const path = `${directory}/${hex16(snapshot.term)}-${hex16(snapshot.index)}.snap`;
  const temporary = `${path}.tmp`;
  const bytes = encodeSnapshot(snapshot);
  encoded();
  let file: DiskFile | null = null;
  const written = attempt(() => {
    file = disk.open(temporary, { create: true });
    file.truncate(0); // a crash may have left one
    file.writeAt(bytes, 0, bytes.length, 0);
  });
  const end = (error: DiskError | null): void => {
    const closing = attempt(() => file?.close());
    const problem = error ?? closing ?? attempt(() => disk.rename(temporary, path));
    if (problem === null) disk.syncDirectoryInBackground(directory, done);
    else {
      attempt(() => disk.remove(temporary));
      done(problem);
    }
  };
  if (written === null) file!.sync(end);
  else end(written);
}

/**
 * Returns the newest valid snapshot that `accept` takes. Removes leftovers of an interrupted save.
 * Throws DiskError.
 */
export function newestSnapshotFile(
  disk: Disk,
  directory: string,
  accept: (snapshot: RaftSnapshot) => boolean,
): NewestSnapshot {
  const broken: { file: string; reason: string }[] = [];
  for (const file of disk.list(directory)) {
    if (TEMPORARY_PATTERN.test(file)) attempt(() => disk.remove(`${directory}/${file}`));
  }
  for (const file of snapshotFiles(disk, directory)) {
    const content = readSnapshotFile(disk, directory, file);
    // The version that wrote the file will use it again.
    if (content === NEWER) continue;
    if (typeof content === "string") {
      attempt(() => disk.rename(`${directory}/${file}`, `${directory}/${file}.broken`));
      broken.push({ file, reason: content });
    } else if (accept(content)) {
      return { snapshot: content, broken };
    }
  }
  return { snapshot: null, broken };
}

/** Returns all snapshots, newest first. Throws DiskError. */
export function readSnapshotFiles(disk: Disk, directory: string): SnapshotFileContent[] {
  return snapshotFiles(disk, directory).map((file) => {
    return { file, content: readSnapshotFile(disk, directory, file) };
  });
}

/** Removes all but the newest `keep` files and returns their names. Throws DiskError. */
export function purgeSnapshotFiles(disk: Disk, directory: string, keep: number): string[] {
  const removed = snapshotFiles(disk, directory).slice(Math.max(1, keep));
  for (const file of removed) disk.remove(`${directory}/${file}`);
  return removed;
}

/** Returns the names of all snapshot files, newest first. Their order is that of term and index. */
function snapshotFiles(disk: Disk, directory: string): string[] {
  return disk
    .list(directory)
    .filter((file) => PATTERN.test(file))
    .sort()
    .reverse();
}

function encodeSnapshot(snapshot: RaftSnapshot): Uint8Array {
  const { index, term, memberId, clusterId, configuration } = snapshot;
  const { voters, learners } = configuration;
  const payload = encodeCbor([index, term, memberId, clusterId, voters, learners]);
  const bytes = new Uint8Array(HEADER_BYTES + payload.length);
  const view = new DataView(bytes.buffer);
  view.setUint32(0, MAGIC, true);
  view.setUint32(4, payload.length, true);
  view.setUint32(8, crc32c(payload), true);
  bytes.set(payload, HEADER_BYTES);
  return bytes;
}

/** Returns the snapshot, or the problem of the file. */
function readSnapshotFile(disk: Disk, directory: string, name: string): RaftSnapshot | string {
  let content: RaftSnapshot | string = "";
  const problem = attempt(() => {
    const file = disk.open(`${directory}/${name}`, { readOnly: true });
    try {
      content = readContent(file, name);
    } finally {
      file.close();
    }
  });
  return problem?.message ?? content;
}

function readContent(file: DiskFile, name: string): RaftSnapshot | string {
  const size = file.sizeBytes();
  if (size < HEADER_BYTES || size > FILE_BYTES_MAX) return `invalid size of ${size} bytes`;
  const bytes = new Uint8Array(size);
  if (file.readAt(bytes, 0, size, 0) < size) return "truncated while being read";
  return decodeSnapshot(bytes, name);
}

function decodeSnapshot(bytes: Uint8Array, name: string): RaftSnapshot | string {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const payload = bytes.subarray(HEADER_BYTES);
  const [magic, version] = [view.getUint32(0, true), view.getUint32(12, true)];
  const isWhole = crc32c(payload) === view.getUint32(8, true);
  if (isWhole && version > 1 && magic === MAGIC + (version - 1) * 2 ** 24) return NEWER;
  if (magic !== MAGIC) return "not a snapshot file";
  if (view.getUint32(4, true) !== payload.length)
    return "the recorded length differs from the file size";
  if (version !== 0) return "unknown flags";
  if (!isWhole) return "the checksum does not match";
  let value: CborValue;
  try {
    value = decodeCbor(payload);
  } catch (error) {
    if (error instanceof CborError) return error.message;
    throw error;
  }
  const [index, term, memberId, clusterId, voters, learners] = Array.isArray(value) ? value : [];
  if (typeof index !== "number" || typeof term !== "number") return "unexpected content";
  if (typeof memberId !== "bigint" || typeof clusterId !== "bigint") return "unexpected content";
  if (!areIds(voters) || !areIds(learners)) return "unexpected content";
  if (`${hex16(term)}-${hex16(index)}.snap` !== name)
    return "the content belongs to another snapshot";
  return { index, term, memberId, clusterId, configuration: { voters, learners } };
}

function areIds(value: CborValue | undefined): value is readonly bigint[] {
  return Array.isArray(value) && value.every((id) => typeof id === "bigint");
}
