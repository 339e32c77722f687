/** Writes an incoming database into a file beside the member's own, without taking the space that the member needs. */
import { byteSizeText } from "../../base/byte-size.ts";
import { equalBytes } from "../../base/bytes.ts";
import { parentDirectory } from "../../base/directory-path.ts";
import { spareDiskBytes } from "../../base/disk-budget.ts";
import {
  type Allocate,
  attempt,
  type Disk,
  DiskError,
  type DiskFile,
  synced,
} from "../../io/index.ts";

/** Bytes between two syncs, so that the last sync is short and does not delay those of the log. */
const SYNC_EVERY_BYTES = 16 << 20;
/** The shortest range of zeros that is worth splitting a write for. */
const ZERO_BLOCK = new Uint8Array(32 * 1024);

export interface StagingDisk {
  readonly disk: Disk;
  /** Segment size of the member's log, if it is not the default. */
  readonly walSegmentBytes?: number | undefined;
  /** Limit of the space that must remain free, for a member that writes no log until it has the file. */
  readonly spareBytesMax?: number;
  /** Lets the file use the member's reserve, so that a full follower can receive the emptied database. */
  readonly volume?: { readonly reservedBytes: number; readonly allocate: Allocate };
}

/**
 * Throws DiskError unless the file at `path` can grow by `sizeBytes` and leave room for the log, because a
 * member stops if it cannot write. Code that produces a file of unknown size calls this repeatedly with 0.
 */
export function checkSpace(staging: StagingDisk, path: string, sizeBytes: number): void {
  const { disk, walSegmentBytes = Infinity, spareBytesMax = Infinity, volume } = staging;
  const directory = parentDirectory(path);
  const capacityBytes = sizeBytes > 0 ? 0 : disk.space?.read(directory).capacityBytes || Infinity;
  const spareBytes = spareDiskBytes(sizeBytes, capacityBytes);
  const reservedBytes = Math.min(walSegmentBytes, spareBytesMax, spareBytes);
  const freeBytes = disk.freeBytes(directory) + (volume?.reservedBytes ?? 0);
  if (freeBytes >= sizeBytes + reservedBytes) return;
  const subject = sizeBytes > 0 ? `a database of ${byteSizeText(sizeBytes)}` : "the new database";
  const detail =
    `not enough space for ${subject}: ${byteSizeText(freeBytes)} are free, ` +
    `and ${byteSizeText(reservedBytes)} must remain free for the write-ahead log`;
  throw new DiskError("write", path, "ENOSPC", detail);
}

/** Removes a file that will not be installed. If that fails, the next start removes it. */
export function removeStaged(disk: Disk, path: string): void {
  attempt(() => {
    if (disk.exists(path)) disk.remove(path);
  });
}

/** A file of known size that is written from its beginning to its end. */
export class StagedFile {
  /** Called when a sync begins. The function that it returns is called when the sync ends. */
  observeSync: (() => () => void) | null = null;
  readonly #file: DiskFile;
  #position = 0;
  #unsyncedBytes = 0;
  #syncError: DiskError | null = null;
  #isSyncing = false;
  #afterSync: (() => void) | null = null;
  #isClosed = false;

  /** Allocates the whole file, so that a lack of space is known before anything is sent. Throws DiskError. */
  constructor(staging: StagingDisk, path: string, sizeBytes: number) {
    this.#file = staging.disk.open(path, { create: true });
    try {
      this.#file.truncate(0);
      checkSpace(staging, path, sizeBytes);
      if (staging.volume === undefined) this.#file.preallocate(sizeBytes);
      else staging.volume.allocate(this.#file, sizeBytes);
    } catch (error) {
      this.close();
      removeStaged(staging.disk, path);
      throw error;
    }
  }

  /** Appends a chunk. Throws DiskError, also that of an earlier sync. */
  write(chunk: Uint8Array): void {
    if (this.#syncError !== null) throw this.#syncError;
    writeSparse(this.#file, chunk, this.#position);
    this.#position += chunk.length;
    this.#unsyncedBytes += chunk.length;
    if (this.#unsyncedBytes >= SYNC_EVERY_BYTES && !this.#isSyncing) this.#sync(null);
  }

  /** Makes the file durable and closes it. */
  finish(done: (error: DiskError | null) => void): void {
    const end = (): void => {
      this.close();
      done(this.#syncError);
    };
    // Syncs never overlap or follow a failed one, because the system reports an error only once.
    if (this.#isSyncing) this.#afterSync = () => this.finish(done);
    else if (this.#isClosed) done(new DiskError("sync", this.#file.path, "EBADF", "it is closed"));
    else if (this.#syncError !== null) end();
    else this.#sync(end);
  }

  /** Like `finish`, but returns a promise that rejects with the DiskError. */
  finished(): Promise<void> {
    return synced((done) => this.finish(done));
  }

  /** Closes the file once no sync is running, because its descriptor could otherwise be reused during the sync. */
  close(): void {
    if (!this.#isClosed && !this.#isSyncing) attempt(() => this.#file.close());
    this.#isClosed = true;
  }

  #sync(afterSync: (() => void) | null): void {
    const onSynced = this.observeSync?.();
    this.#isSyncing = true;
    this.#unsyncedBytes = 0;
    this.#afterSync = afterSync;
    this.#file.sync((error) => {
      this.#isSyncing = false;
      this.#syncError = error;
      onSynced?.();
      if (this.#isClosed) attempt(() => this.#file.close());
      this.#afterSync?.();
    });
  }
}

/**
 * Writes a chunk except for its blocks of zeros, which the preallocated file contains already. The
 * sender fills free pages with zeros, and they are much of a database after a compaction.
 */
function writeSparse(file: DiskFile, chunk: Uint8Array, position: number): void {
  let start = 0;
  for (let at = 0; at < chunk.length; at += ZERO_BLOCK.length) {
    if (!equalBytes(chunk.subarray(at, at + ZERO_BLOCK.length), ZERO_BLOCK)) continue;
    if (at > start) file.writeAt(chunk, start, at - start, position + start);
    start = at + ZERO_BLOCK.length;
  }
  if (start < chunk.length) file.writeAt(chunk, start, chunk.length - start, position + start);
}
