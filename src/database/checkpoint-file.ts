/**
 * File of the index checkpoint. It is written under another name, synced, and renamed over the old
 * one, so it is always whole. A crash may cut off what is appended later, so readers check the
 * sums. Without the file a start only takes longer, so a failed write ends the attempt and nothing
 * else.
 */
import { attempt, type Disk, type DiskError, type DiskFile } from "../io/index.ts";

const TEMPORARY_SUFFIX = ".tmp";
const WRITE_BYTES = 1 << 20;

/** Reads a finished checkpoint. An error of the disk counts as the end of the file. */
export class CheckpointReader {
  readonly #file: DiskFile;

  constructor(file: DiskFile) {
    this.#file = file;
  }

  readAt(buffer: Uint8Array, offset: number, length: number, position: number): number {
    let count = 0;
    attempt(() => {
      count = this.#file.readAt(buffer, offset, length, position);
    });
    return count;
  }

  close(): void {
    attempt(() => this.#file.close());
  }
}

export class CheckpointFile {
  readonly #disk: Disk;
  readonly #path: string;
  readonly #file: DiskFile;
  /** Length of the file before this process wrote to it; 0 for a new one. */
  readonly #start: number;
  #position: number;
  /** Reused for all writes, because no garbage is collected during the last checkpoint of a member. */
  #pending = new Uint8Array(0);
  #pendingBytes = 0;
  #failure: DiskError | null = null;

  /**
   * Opens the finished checkpoint. Returns null if there is none that can be opened. The caller
   * closes it.
   */
  static open(disk: Disk, path: string): CheckpointReader | undefined {
    let file: DiskFile | undefined;
    attempt(() => {
      if (disk.exists(path)) file = disk.open(path, { readOnly: true });
    });
    return file && new CheckpointReader(file);
  }

  /** Begins a new checkpoint. Throws DiskError. */
  static create(disk: Disk, path: string): CheckpointFile {
    const file = disk.open(path + TEMPORARY_SUFFIX, { create: true });
    return new CheckpointFile(disk, path, file, 0);
  }

  /**
   * Continues behind the first `start` bytes of the last checkpoint. Returns null if it is gone.
   * Throws DiskError.
   */
  static append(disk: Disk, path: string, start: number): CheckpointFile | null {
    if (!disk.exists(path)) return null;
    const file = disk.open(path);
    if (file.sizeBytes() >= start) return new CheckpointFile(disk, path, file, start);
    file.close();
    return null;
  }

  private constructor(disk: Disk, path: string, file: DiskFile, start: number) {
    this.#disk = disk;
    this.#path = path;
    this.#file = file;
    this.#start = start;
    this.#position = start;
    // A failed attempt may have left bytes there.
    file.truncate(start);
  }

  /** Length of the file with everything that is written. */
  get sizeBytes(): number {
    return this.#position;
  }

  /** Writes a copy of the bytes. */
  write(bytes: Uint8Array): void {
    const end = this.#pendingBytes + bytes.length;
    if (end > this.#pending.length) {
      const larger = new Uint8Array(2 * end);
      larger.set(this.#pending.subarray(0, this.#pendingBytes));
      this.#pending = larger;
    }
    this.#pending.set(bytes, this.#pendingBytes);
    this.#pendingBytes = end;
    if (this.#pendingBytes >= WRITE_BYTES) this.#flush();
  }

  /**
   * Makes the written bytes part of the checkpoint. `done` gets the error or null. The system may
   * sync appended bytes later, so that a loss of power takes them and nothing else.
   */
  finish(done: (error: DiskError | null) => void, isSynced = true): void {
    this.#flush();
    if (this.#failure !== null || (!isSynced && this.#start > 0)) {
      this.#end(this.#failure, done);
      return;
    }
    const end = (error: DiskError | null): void => this.#end(error, done);
    this.#file.sync((error) => {
      const failure = error ?? this.#rename();
      if (failure !== null || this.#start > 0) end(failure);
      else this.#disk.syncDirectoryInBackground(this.#directory(), end);
    });
  }

  /** Finishes the file before it returns. */
  finishNow(): DiskError | null {
    this.#flush();
    let error = this.#failure ?? attempt(() => this.#file.syncNow()) ?? this.#rename();
    if (this.#start === 0) error ??= attempt(() => this.#disk.syncDirectory(this.#directory()));
    let result: DiskError | null = null;
    this.#end(error, (ended) => {
      result = ended;
    });
    return result;
  }

  /** Drops the new checkpoint. The old one stays. */
  abandon(): void {
    if (this.#start > 0) attempt(() => this.#file.truncate(this.#start));
    attempt(() => this.#file.close());
    if (this.#start === 0) attempt(() => this.#disk.remove(this.#path + TEMPORARY_SUFFIX));
  }

  #flush(): void {
    const bytes = this.#pendingBytes;
    this.#pendingBytes = 0;
    if (this.#failure !== null || bytes === 0) return;
    this.#failure = attempt(() => this.#file.writeAt(this.#pending, 0, bytes, this.#position));
    this.#position += bytes;
  }

  #rename(): DiskError | null {
    if (this.#start > 0) return null;
    return attempt(() => this.#disk.rename(this.#path + TEMPORARY_SUFFIX, this.#path));
  }

  #directory(): string {
    return this.#path.slice(0, Math.max(this.#path.lastIndexOf("/"), 0)) || ".";
  }

  /** After a failure the disk may be full, and others need the space. */
  #end(error: DiskError | null, done: (error: DiskError | null) => void): void {
    if (error === null) done(attempt(() => this.#file.close()));
    else {
      this.abandon();
      done(error);
    }
  }
}
