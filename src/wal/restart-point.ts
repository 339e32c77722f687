/**
 * Stores in a file of its own where a start may begin to read a segment: the header of one batch.
 * The file is a cache, overwritten in place and never synced. It counts only if the segment has the
 * same bytes. Without it, a start reads all headers of the segment.
 */
import { equalBytes } from "../base/bytes.ts";
import { attempt, type Disk, type DiskError, type DiskFile } from "../io/index.ts";
import { type BatchHeader, readBatchHeader } from "./batch-header.ts";
import { type ChainState, moveTo } from "./chain.ts";
import { BATCH_HEADER_BYTES, FLAG_MARK } from "./format.ts";

export const RESTART_POINT = "restart.point";
/** Name of the file with the header once the restart point is a directory. */
const HEADER_FILE = "header";

export class RestartPoint {
  readonly #disk: Disk;
  readonly #directory: string;
  /** Header of the batch with the last mark, and the log's last index before that batch. */
  #candidate: Uint8Array | null = null;
  #candidateAfter = 0;
  #isMarkPending = false;

  constructor(disk: Disk, directory: string) {
    this.#disk = disk;
    this.#directory = directory;
  }

  /**
   * Notes a new mark: the database is durable up to `index`. If the log before the last mark's
   * batch ended there or earlier, a start may begin with that batch, so its header is saved.
   */
  noteMark(index: number): void {
    if (this.#candidate !== null && this.#candidateAfter <= index) this.#save(this.#candidate);
    this.#isMarkPending = true;
  }

  /** Notes a batch at the end of the log; `after` is the log's last index before it. */
  noteBatch(file: DiskFile, chain: ChainState, after: number): void {
    if (!this.#isMarkPending) return;
    this.#isMarkPending = false;
    this.#candidate = readHeaderBytes(file, chain.previous.offset);
    this.#candidateAfter = after;
  }

  /**
   * Saves the header of the last batch when the log is closed. A start with a complete database
   * needs no other.
   */
  noteClosed(file: DiskFile, chain: ChainState): void {
    if (chain.previous.offset === 0) return;
    const header = readHeaderBytes(file, chain.previous.offset);
    if (header !== null) this.#save(header);
  }

  #save(header: Uint8Array): void {
    // A failure, for example on a full disk, must not end the log.
    attempt(() => {
      const path = pathOf(this.#disk, this.#directory);
      const file = this.#disk.open(path, { create: true });
      try {
        file.writeAt(header, 0, header.length, 0);
      } finally {
        file.close();
      }
    });
  }
}

function pathOf(disk: Disk, directory: string): string {
  const path = `${directory}/${RESTART_POINT}`;
  return disk.isDirectory(path) ? `${path}/${HEADER_FILE}` : path;
}

/**
 * Makes release 0.1.0 refuse this log. It ends before it changes anything if the restart point is a
 * directory, which later releases accept. `note` names a file in that directory, for people who
 * look for the reason. With `onSynced`, a change is synced on another thread. Throws DiskError.
 */
export function refuseFirstRelease(
  disk: Disk,
  directory: string,
  note: string,
  onSynced?: (error: DiskError | null) => void,
): void {
  const path = `${directory}/${RESTART_POINT}`;
  if (disk.isDirectory(path)) return;
  if (disk.exists(path)) disk.remove(path);
  disk.makeDirectory(path, { withoutSync: true });
  disk.open(`${path}/${note}`, { create: true }).close();
  if (onSynced === undefined) disk.syncDirectory(directory);
  else disk.syncDirectoryInBackground(directory, onSynced);
}

/**
 * Moves the position from behind a segment's first batch to the restart point, if that is in this
 * segment and everything after `fromIndex` follows it.
 */
export function goToRestartPoint(
  disk: Disk,
  directory: string,
  segment: DiskFile,
  chain: ChainState,
  fromIndex: number,
): boolean {
  const bytes = readRestartPoint(disk, directory);
  const header = bytes === null ? null : readBatchHeader(bytes, 0);
  if (header === null || bytes === null || !isAhead(header, chain, fromIndex)) return false;
  const found = readHeaderBytes(segment, header.offset);
  if (found === null || !equalBytes(found, bytes)) return false;
  moveTo(chain, header);
  return true;
}

/** Returns null if there is no readable restart point. */
function readRestartPoint(disk: Disk, directory: string): Uint8Array | null {
  let bytes: Uint8Array | null = null;
  attempt(() => {
    const path = pathOf(disk, directory);
    if (!disk.exists(path)) return;
    const file = disk.open(path, { readOnly: true });
    try {
      bytes = readHeaderBytes(file, 0);
    } finally {
      file.close();
    }
  });
  return bytes;
}

function isAhead(header: BatchHeader, chain: ChainState, fromIndex: number): boolean {
  return (
    (header.flags & FLAG_MARK) === 0 &&
    header.segment === chain.segment &&
    header.logId === chain.logId &&
    header.offset > chain.offset &&
    header.number > chain.nextNumber &&
    header.previous.lastIndex <= fromIndex
  );
}

function readHeaderBytes(file: DiskFile, position: number): Uint8Array | null {
  const bytes = new Uint8Array(BATCH_HEADER_BYTES);
  return file.readAt(bytes, 0, bytes.length, position) === bytes.length ? bytes : null;
}
