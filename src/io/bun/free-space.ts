/**
 * Frees disk space without delaying requests. The kernel frees a file's pages and blocks in the call
 * that truncates the file or drops the last reference to it. On a file system that is mounted with
 * `discard`, that call takes about a millisecond for each megabyte, and the syncs of other files wait
 * for it. Large files are therefore freed on another thread, and in small steps where that is safe.
 *
 * A file is truncated only after its last name is gone. The inode records both changes, so a power
 * failure cannot bring the name back with a shorter file.
 */
import * as fs from "node:fs";
import { join } from "node:path";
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
let emptied: PromiseWithResolvers<void> | null = null;

/** Runs an operation that deletes or replaces the file or directory at `path`, if there is one. */
export function unlinkWithoutWaiting(path: string, unlink: () => void): void {
  const descriptors: number[] = [];
  openLargeFiles(path, descriptors);
  try {
    unlink();
  } finally {
    for (const descriptor of descriptors) closeWithoutWaiting(descriptor);
  }
}

/** Resolves when all space is free. If the process exits earlier, the kernel frees the rest at once. */
export async function waitForFreedSpace(): Promise<void> {
  if (queue.length === 0) return;
  emptied ??= Promise.withResolvers();
  await emptied.promise;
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
      else {
        emptied?.resolve();
        emptied = null;
      }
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

/** Adds a descriptor for each large file at or below `path`. It does not follow symbolic links. */
function openLargeFiles(path: string, descriptors: number[]): void {
  if (descriptors.length >= QUEUED_MAX) return;
  try {
    const stats = fs.lstatSync(path, { throwIfNoEntry: false });
    if (isLarge(stats)) descriptors.push(fs.openSync(path, "r+"));
    if (stats?.isDirectory() !== true) return;
    for (const name of fs.readdirSync(path)) openLargeFiles(join(path, name), descriptors);
  } catch {
    // The caller's own operation reports what is wrong.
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
