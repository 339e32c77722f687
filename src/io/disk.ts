import type { SpaceMeter } from "./disk-space.ts";

/**
 * Port to the disk. Reads and writes are synchronous, because they use the system's cache and take
 * microseconds. Syncs take milliseconds and are asynchronous, with a synchronous form for tools and
 * starts. All methods throw DiskError.
 */
export interface Disk {
  /**
   * Opens a file. `create` creates it if it is missing (mode 0600); `exclusive` refuses an existing
   * one.
   */
  open(path: string, options?: OpenOptions): DiskFile;
  exists(path: string): boolean;
  /** Like `exists`, but on another thread, for periodic checks. Undefined for a disk that cannot hang. */
  readonly existsInBackground: ((path: string) => Promise<boolean>) | undefined;
  /** See `whenResponsive`. Undefined for a disk that cannot hang. */
  readonly probe: ((path: string, access: DiskAccess, done: () => void) => void) | undefined;
  isDirectory(path: string): boolean;
  /** Returns whether the path is a mount point or a symbolic link. */
  isMountOrLink(path: string): boolean;
  /** Returns the space that files in this directory can still take, or Infinity if that is unknown. */
  freeBytes(directory: string): number;
  /** Absent for a disk without a size. */
  readonly space?: SpaceMeter | undefined;
  /** Returns the names in a directory, sorted. */
  list(path: string): string[];
  /** Creates a directory and its missing parents with mode 0700, durably unless the caller syncs them. */
  makeDirectory(path: string, options?: { readonly withoutSync?: boolean }): void;
  rename(from: string, to: string): void;
  /** Exchanges two names in one step. Returns false if the system cannot. */
  exchange(one: string, other: string): boolean;
  /**
   * Removes the name at once. The space of a large file is freed shortly afterwards on another
   * thread, as is that of a file that `rename` replaces.
   */
  remove(path: string): void;
  /** Makes changes of a directory durable: new names, renames and removals. */
  syncDirectory(path: string): void;
  /** Like `syncDirectory`, on another thread. A leader that waited for a slow disk would miss its heartbeats. */
  syncDirectoryInBackground(path: string, done: (error: DiskError | null) => void): void;
}

/** A write to the system's cache waits for a frozen file system, and a read waits for a hung device. */
export type DiskAccess = "read" | "write" | "read-write";

/**
 * Calls `run` once another thread has found that this access to each of the files does not hang. Work that a timer
 * starts waits for that, so that an idle member keeps serving on a frozen or hung disk.
 */
export function whenResponsive(
  disk: Disk,
  paths: readonly string[],
  access: DiskAccess,
  run: () => void,
): void {
  const [path, ...others] = paths;
  if (path === undefined || disk.probe === undefined) run();
  else disk.probe(path, access, () => whenResponsive(disk, others, access, run));
}

export interface OpenOptions {
  create?: boolean;
  exclusive?: boolean;
  readOnly?: boolean;
}

export interface DiskFile {
  readonly path: string;
  /**
   * Reads up to `length` bytes at `position` into buffer[offset...]. Returns their number, which is
   * smaller only at the end of the file.
   */
  readAt(buffer: Uint8Array, offset: number, length: number, position: number): number;
  /** Writes all `length` bytes of buffer[offset...] at `position`, or throws. */
  writeAt(buffer: Uint8Array, offset: number, length: number, position: number): void;
  /** Writes all buffers one after the other from `position` on, or throws. */
  writeManyAt(buffers: readonly Uint8Array[], position: number): void;
  /**
   * Makes the data durable on another thread; `done` gets the error or null. A failed sync must never be
   * repeated, because the second one could succeed although data is lost.
   */
  sync(done: (error: DiskError | null) => void): void;
  /** Makes the data durable and waits for that. */
  syncNow(): void;
  sizeBytes(): number;
  truncate(sizeBytes: number): void;
  /**
   * Truncates on another thread, because freeing many blocks is slow. The file must not be written
   * or closed until `done` is called.
   */
  truncateInBackground(sizeBytes: number, done: (error: DiskError | null) => void): void;
  /**
   * Allocates the bytes [0, sizeBytes), so that later syncs write no metadata. If there is no room,
   * the file keeps its size.
   */
  preallocate(sizeBytes: number): void;
  /**
   * Takes an exclusive lock until the file is closed. Returns false if another process has it, and
   * throws if the system or the file system cannot lock the file.
   */
  tryLock(): boolean;
  /** Returns whether the path still names this file. */
  isCurrent(): boolean;
  /** Returns true only if the file is known not to be open anywhere else, in any process. */
  isOnlyHandle?(): boolean;
  close(): void;
}

export class DiskError extends Error {
  override name = "DiskError";
  readonly operation: string;
  readonly path: string;
  /** Code of the operating system, such as ENOSPC or EIO, or empty. */
  readonly code: string;
  constructor(operation: string, path: string, code: string, detail: string) {
    super(`${operation} ${path}: ${detail}`);
    this.operation = operation;
    this.path = path;
    this.code = code;
  }
}

/** Returns whether the file system has refused an operation because it, or the user's quota on it, is full. */
export function isNoSpace(error: unknown): error is DiskError & { code: "ENOSPC" | "EDQUOT" } {
  return error instanceof DiskError && (error.code === "ENOSPC" || error.code === "EDQUOT");
}

/** Preallocates space that a file cannot do without. Its owner may first free other space for it. Throws DiskError. */
export type Allocate = (file: DiskFile, sizeBytes: number) => void;

export const preallocate: Allocate = (file, sizeBytes) => file.preallocate(sizeBytes);
