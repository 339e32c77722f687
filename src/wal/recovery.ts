/**
 * Reads the log when a member starts: finds the segments that matter, replays them, wipes a torn
 * end, and refuses a damaged log. Blocks until it is done.
 */
import { assert } from "../base/assert.ts";
import { attempt, type Disk, type DiskFile } from "../io/index.ts";
import type { BatchHeader } from "./batch-header.ts";
import { type ChainState, type SegmentEnd, startState } from "./chain.ts";
import { BATCH_HEADER_BYTES } from "./format.ts";
import { Replay } from "./replay.ts";
import { goToRestartPoint } from "./restart-point.ts";
import { PREPARED_FILE, parseSegmentName, type SegmentName, UNUSED_FILE } from "./segment-name.ts";
import { readFirstHeader, readSegment } from "./segment-reader.ts";
import { findHardState, skipBatches } from "./skip-batches.ts";
import { stepBack } from "./step-back.ts";
import type { LoadingLimit, SnapshotMark, TornTail, WalRecovery } from "./types.ts";
import { WalDamage } from "./wal-damage.ts";

export interface RecoveredLog {
  readonly recovered: WalRecovery;
  /** Segments, oldest first. */
  readonly segments: SegmentName[];
  readonly chain: ChainState;
  /** Size to which the newest segment was allocated. */
  readonly currentBytes: number;
}

/**
 * Returns the entries after the applied index, and those after `fromIndex` if they cost little:
 * they are in a segment that is read anyway, not too far back, and intact. The database already has
 * these, so a start does not need them.
 */
export function recoverLog(
  disk: Disk,
  directory: string,
  appliedIndex: number,
  fromIndex: number = appliedIndex,
  loading?: LoadingLimit,
): RecoveredLog {
  if (fromIndex === appliedIndex)
    return recoverFrom(disk, directory, appliedIndex, fromIndex, loading);
  try {
    return recoverFrom(disk, directory, appliedIndex, fromIndex, loading);
  } catch (error) {
    if (!(error instanceof WalDamage)) throw error;
    return recoverFrom(disk, directory, appliedIndex, appliedIndex, loading);
  }
}

function recoverFrom(
  disk: Disk,
  directory: string,
  appliedIndex: number,
  fromIndex: number,
  loading: LoadingLimit | undefined,
): RecoveredLog {
  assert(Number.isSafeInteger(appliedIndex) && appliedIndex >= 0, "applied index");
  assert(
    fromIndex >= 0 && fromIndex <= appliedIndex,
    "the log is read from the applied index or before",
  );
  const segments = listSegments(disk, directory);
  const needed = selectSegments(directory, segments, appliedIndex);
  const replay = new Replay(fromIndex, appliedIndex, "all", loading);
  const chain = startState();
  const end = readSegments(disk, directory, needed, replay, chain, "quick");
  const newest = needed[needed.length - 1]!;
  const path = `${directory}/${newest.file}`;
  const problem = replay.problem();
  if (problem !== null) throw new WalDamage(path, chain.offset, problem);
  assert(replay.metadata !== null, "metadata is checked by problem()");
  // Nothing on disk was changed before this point, where the log is known to be good.
  dropPrepared(disk, directory);
  const tornTail = end.kind === "torn" ? wipe(disk, path, end) : null;
  const { metadata, hardState, entries, previous, unloaded, snapshotMarks } = replay;
  const cleanlyClosed = end.kind === "end" && end.closed;
  if (!cleanlyClosed) makeLogDurable(disk, directory);
  const kept = { metadata, hardState, previous, unloaded, entries, snapshotMarks };
  const recovered: WalRecovery = { ...kept, tornTail, cleanlyClosed };
  return { recovered, segments, chain, currentBytes: replay.segmentBytes };
}

/** Removes prepared segments that never became part of the log. */
function dropPrepared(disk: Disk, directory: string): void {
  for (const name of [PREPARED_FILE, UNUSED_FILE]) {
    const path = `${directory}/${name}`;
    if (disk.exists(path)) attempt(() => disk.remove(path));
  }
}

/**
 * Syncs the log. After a process was killed, batches and names may be in the system's memory only.
 * Raft relies on them in votes, so they must be durable.
 */
export function makeLogDurable(disk: Disk, directory: string): void {
  const newest = listSegments(disk, directory).at(-1)!;
  const file = disk.open(`${directory}/${newest.file}`);
  try {
    file.syncNow();
  } finally {
    file.close();
  }
  disk.syncDirectory(directory);
}

/**
 * Returns the newest snapshot that the log names, received or of the member's own database, or
 * null. Reads every byte. Throws WalDamage, DiskError.
 */
export function newestSnapshotMark(disk: Disk, directory: string): SnapshotMark | null {
  const replay = new Replay(Number.MAX_SAFE_INTEGER);
  const segments = listSegments(disk, directory);
  readSegments(disk, directory, segments, replay, startState(), "thorough");
  let newest: SnapshotMark | null = null;
  for (const mark of replay.snapshotMarks) {
    if (newest === null || mark.index > newest.index) newest = mark;
  }
  return newest;
}

export function listSegments(disk: Disk, directory: string): SegmentName[] {
  const segments: SegmentName[] = [];
  for (const file of disk.list(directory)) {
    const name = parseSegmentName(file);
    if (name !== null) segments.push(name);
  }
  if (segments.length === 0)
    throw new WalDamage(directory, 0, "the directory contains no segments");
  return segments.sort((a, b) => a.sequence - b.sequence);
}

/**
 * Returns the newest segment that began when the log ended at or before the snapshot, and all
 * segments after it. Later entries replace earlier ones, so everything that counts after the
 * snapshot is in these.
 */
export function selectSegments(
  directory: string,
  segments: readonly SegmentName[],
  fromSnapshotIndex: number,
): SegmentName[] {
  let first = segments.length - 1;
  while (first > 0 && segments[first]!.firstIndex > fromSnapshotIndex + 1) first--;
  const oldest = segments[first]!;
  if (oldest.firstIndex > fromSnapshotIndex + 1) {
    const reason =
      `entries from ${fromSnapshotIndex + 1} onward are needed, ` +
      `but the log begins at ${oldest.firstIndex}`;
    throw new WalDamage(`${directory}/${oldest.file}`, 0, reason);
  }
  for (let i = first + 1; i < segments.length; i++) {
    if (segments[i]!.sequence === segments[i - 1]!.sequence + 1) continue;
    const reason = `segments between ${segments[i - 1]!.file} and this one are missing`;
    throw new WalDamage(`${directory}/${segments[i]!.file}`, 0, reason);
  }
  return segments.slice(first);
}

/**
 * Reads the segments in order and returns how the newest one ends. "quick" reads what counts after
 * the replay's snapshot, "thorough" reads every byte. Throws WalDamage.
 */
export function readSegments(
  disk: Disk,
  directory: string,
  segments: readonly SegmentName[],
  replay: Replay,
  chain: ChainState,
  mode: "quick" | "thorough",
): Exclude<SegmentEnd, { kind: "damage" }> {
  let newest: Exclude<SegmentEnd, { kind: "damage" }> = { kind: "end", closed: false };
  for (let i = 0; i < segments.length; i++) {
    const name = segments[i]!;
    const path = `${directory}/${name.file}`;
    const next = i + 1 < segments.length ? firstHeader(disk, directory, segments[i + 1]!) : null;
    const file = disk.open(path, { readOnly: true });
    try {
      const input = { file, name, next, thorough: mode === "thorough" };
      // Entries after the snapshot begin in the oldest of these segments.
      const isFirst = i === 0 && mode === "quick";
      const afterStart = isFirst ? skipper(disk, directory, file, replay) : undefined;
      const end = readSegment({ ...input, afterStart }, chain, replay.sink);
      if (end.kind === "damage") throw new WalDamage(path, end.offset, end.reason);
      newest = end;
      // The allocated size was synced before the segment got its name.
      if (file.sizeBytes() < replay.segmentBytes) {
        throw new WalDamage(path, file.sizeBytes(), "the file is truncated");
      }
    } finally {
      file.close();
    }
  }
  return newest;
}

/**
 * Returns a function that skips batches before the replay's applied index, goes back for other
 * wanted entries, and tells the replay where it begins.
 */
function skipper(
  disk: Disk,
  directory: string,
  file: DiskFile,
  replay: Replay,
): (chain: ChainState) => SegmentEnd | null {
  return (chain) => {
    const end = chain.offset;
    goToRestartPoint(disk, directory, file, chain, replay.appliedIndex);
    skipBatches(file, chain, replay.appliedIndex);
    stepBack(file, chain, end, replay.fromSnapshotIndex);
    if (chain.offset === end) return null;
    replay.skipTo(chain.previous.lastIndex, chain.previous.lastTerm);
    const problem = findHardState(file, chain, end, replay.sink);
    return problem === null ? null : { kind: "damage", ...problem };
  };
}

function firstHeader(disk: Disk, directory: string, name: SegmentName): BatchHeader {
  const path = `${directory}/${name.file}`;
  const file: DiskFile = disk.open(path, { readOnly: true });
  try {
    const header = readFirstHeader(file);
    if (header === null)
      throw new WalDamage(path, 0, "the segment's first batch has no intact header");
    return header;
  } finally {
    file.close();
  }
}

/** Overwrites the torn bytes with zeros and syncs, so that they never follow a new batch. */
function wipe(disk: Disk, path: string, torn: Extract<SegmentEnd, { kind: "torn" }>): TornTail {
  const file = disk.open(path);
  try {
    const chunk = new Uint8Array(Math.min(torn.bytes, 1 << 20));
    for (let done = 0; done < torn.bytes; done += chunk.length) {
      file.writeAt(chunk, 0, Math.min(chunk.length, torn.bytes - done), torn.offset + done);
    }
    file.syncNow();
  } finally {
    file.close();
  }
  const { offset, bytes, reason } = torn;
  return { file: path, offset, bytes: Math.max(bytes, BATCH_HEADER_BYTES), reason };
}
