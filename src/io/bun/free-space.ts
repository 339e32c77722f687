/**
 * Frees disk space without delaying requests. The kernel frees a file's pages and blocks in the call
 * that truncates the file or drops the last reference to it. On a file system that is mounted with
 * `discard`, that call takes about a millisecond for each megabyte, and the syncs of other files wait
 * for it. Large files are therefore freed on another thread, and in small steps where that is safe.
 */
import * as fs from "node:fs";
import { libc } from "./libc.ts";

const STEP_BYTES: number = 2 << 20;
/**
 * The types of ext4 and XFS. Only deleted files on these are truncated, because a network or FUSE file
 * system cannot be trusted to report that a file has no names and no other readers.
 */
const LOCAL_FILE_SYSTEMS: ReadonlySet<number> = new Set([0xef53, 0x58465342]);
const LARGE_FILE_BYTES: number = 1 << 20;
/** Unit of `Stats.blocks`. */
const BLOCK_BYTES = 512;
/** Maximum number of descriptors that wait. Further ones are closed on the calling thread. */
const QUEUED_MAX = 256;
/** On Windows, an open file can prevent the reuse of its name. */
const IS_SUPPORTED: boolean = process.platform !== "win32";

/** The first descriptor is being freed. The others wait, so that syncs still find a free thread. */
const queue: number[] = [];

/** Runs an operation that deletes or replaces the file at `path`, if there is one. */
export function unlinkWithoutWaiting(path: string, unlink: () => void): void {
  const descriptor = openIfLarge(path);
  try {
    unlink();
  } finally {
    if (descriptor !== null) closeWithoutWaiting(descriptor);
  }
}

/** Closes a descriptor, in the background if it refers to a large file that has been deleted. */
export function closeWithoutWaiting(descriptor: number): void {
  if (queue.length >= QUEUED_MAX || !isLargeAndDeleted(descriptor)) fs.closeSync(descriptor);
  else if (queue.push(descriptor) === 1) closeNext();
}

/** Shortens a file from `fromBytes` to `toBytes` on another thread, in steps. */
export function truncateInSteps(
  descriptor: number,
  fromBytes: number,
  toBytes: number,
  done: (error: Error | null) => void,
): void {
  const sizeBytes = Math.max(toBytes, fromBytes - STEP_BYTES);
  fs.ftruncate(descriptor, sizeBytes, (error) => {
    if (error || sizeBytes === toBytes) done(error ?? null);
    else truncateInSteps(descriptor, sizeBytes, toBytes, done);
  });
}

/** Ignores errors, because the file has been deleted and closing it frees whatever is left. */
function closeNext(): void {
  const descriptor = queue[0]!;
  const close = (): void => {
    fs.close(descriptor, () => {
      queue.shift();
      if (queue.length > 0) closeNext();
    });
  };
  const sizeBytes = measureUnreachableBytes(descriptor);
  if (sizeBytes === 0) close();
  else truncateInSteps(descriptor, sizeBytes, 0, close);
}

/** Returns the size of a deleted file, or 0 if a reader, such as a backup, may still have it open. */
function measureUnreachableBytes(descriptor: number): number {
  try {
    if (libc()?.isOnlyDescriptor(descriptor) !== true) return 0;
    const { type } = fs.statfsSync(`/proc/self/fd/${descriptor}`);
    return LOCAL_FILE_SYSTEMS.has(type) ? fs.fstatSync(descriptor).size : 0;
  } catch {
    return 0;
  }
}

/** Returns null after an error too, because the caller's own operation reports what is wrong. */
function openIfLarge(path: string): number | null {
  try {
    return isLarge(fs.lstatSync(path, { throwIfNoEntry: false })) ? fs.openSync(path, "r+") : null;
  } catch {
    return null;
  }
}

function isLargeAndDeleted(descriptor: number): boolean {
  try {
    const stats = fs.fstatSync(descriptor);
    return stats.nlink === 0 && isLarge(stats);
  } catch {
    return false;
  }
}

function isLarge(stats: fs.Stats | undefined): boolean {
  return IS_SUPPORTED && stats?.isFile() === true && stats.blocks * BLOCK_BYTES >= LARGE_FILE_BYTES;
}
