/**
 * Creates a log. Its first segment is written under a temporary name and then renamed, so that a crash
 * leaves a whole log or none. The directory itself is never replaced, because it may be a mount point.
 */
import { assert } from "../base/assert.ts";
import { parentDirectory } from "../base/directory-path.ts";
import type { Disk } from "../io/index.ts";
import { attempt, DiskError, listContents } from "../io/index.ts";
import type { HardState } from "../raft/index.ts";
import { BatchBuilder } from "./batch-builder.ts";
import { type ChainState, startState } from "./chain.ts";
import { BATCH_HEADER_BYTES } from "./format.ts";
import { LOCK_FILE } from "./log-lock.ts";
import { type SegmentName, segmentName } from "./segment-name.ts";
import { addHardState, encodeSegmentStart, logIdOf } from "./segment-start.ts";
import { SegmentWriter } from "./segment-writer.ts";
import { EMPTY_HARD_STATE, type WalBeginning, type WalMetadata } from "./types.ts";

export interface CreatedLog {
  readonly segments: SegmentName[];
  readonly chain: ChainState;
  readonly hardState: HardState;
}

/** Smallest segment: it has room for its first batch and a mark. */
const SEGMENT_BYTES_MIN = 512;
/** The first segment until it is complete. It is hidden, so a leftover does not count as content. */
const PARTIAL_SEGMENT = ".first.tmp";

export function createLogDirectory(
  disk: Disk,
  directory: string,
  segmentBytes: number,
  metadata: WalMetadata,
  beginning: WalBeginning,
): CreatedLog {
  assert(segmentBytes >= SEGMENT_BYTES_MIN && segmentBytes % 8 === 0, "segment size");
  const found = listContents(disk, directory).find((name) => name !== LOCK_FILE);
  if (found !== undefined) {
    const advice = "use an empty directory or a new subdirectory for the write-ahead log";
    const detail = `the directory is not empty (it contains ${found}); ${advice}`;
    throw new DiskError("create", directory, "EEXIST", detail);
  }
  const isNew = !disk.exists(directory);
  disk.makeDirectory(directory);
  // A process that was killed may have created the directory without making its name durable.
  if (!isNew && !disk.isMountOrLink(directory)) disk.syncDirectory(parentDirectory(directory));
  const temporary = `${directory}/${PARTIAL_SEGMENT}`;
  if (disk.exists(temporary)) disk.remove(temporary); // left by a crash before the rename
  let chain: ChainState;
  try {
    chain = writeFirstSegment(disk, temporary, segmentBytes, metadata, beginning);
  } catch (error) {
    if (error instanceof DiskError) attempt(() => disk.remove(isNew ? directory : temporary));
    throw error;
  }
  const name = segmentName(0, 1);
  disk.rename(temporary, `${directory}/${name.file}`);
  disk.syncDirectory(directory);
  return { segments: [name], chain, hardState: beginning.hardState };
}

function writeFirstSegment(
  disk: Disk,
  path: string,
  segmentBytes: number,
  metadata: WalMetadata,
  beginning: WalBeginning,
): ChainState {
  const chain = { ...startState(), nextNumber: 1, logId: logIdOf(metadata) };
  const start = encodeSegmentStart(0, chain, metadata, EMPTY_HARD_STATE, segmentBytes);
  assert(
    start.bytes.length + BATCH_HEADER_BYTES <= segmentBytes,
    "a segment holds its first batch",
  );
  const file = disk.open(path, { create: true, exclusive: true });
  try {
    file.preallocate(segmentBytes);
    file.writeAt(start.bytes, 0, start.bytes.length, 0);
    chain.previous = start.identity;
    chain.offset = start.identity.bytes;
    chain.nextNumber = 2;
    file.syncNow();
    if (beginning.entries.length > 0) {
      writeBeginning(new SegmentWriter(file, segmentBytes, chain), beginning);
      file.syncNow();
    }
  } finally {
    file.close();
  }
  return chain;
}

function writeBeginning(writer: SegmentWriter, { entries, hardState }: WalBeginning): void {
  const builder = new BatchBuilder();
  for (const { term, index, kind, data } of entries) builder.addEntry(term, index, kind, data);
  addHardState(builder, hardState);
  const last = entries[entries.length - 1]!;
  writer.writeBatch(builder, last.index, last.term);
}
