/** Replaces the database file of a member. */
import { parentDirectory } from "../../base/directory-path.ts";
import type { Disk, DiskError } from "../../io/index.ts";

export interface SwitchOptions {
  /** Keeps the checkpoint of the key index, which is safe if it was built from an intact state of the same history. */
  readonly keepsIndex?: boolean;
  /** Called right before the old file is replaced, to close it or to move it aside. */
  readonly releaseOld?: () => void;
}

/**
 * Makes the durable file at `path`, in the same directory, the database. A crash leaves the old database or the new
 * one. Handles that are open keep referring to the old file. Throws DiskError.
 */
export function switchDatabase(
  disk: Disk,
  path: string,
  databasePath: string,
  { keepsIndex = false, releaseOld }: SwitchOptions = {},
): void {
  const directory = parentDirectory(databasePath);
  const indexPath = `${directory}/index.cairn`;
  if (!keepsIndex) {
    if (disk.exists(indexPath)) disk.remove(indexPath);
    disk.syncDirectory(directory);
  }
  releaseOld?.();
  disk.rename(path, databasePath);
  disk.syncDirectory(directory);
}

/**
 * Like `switchDatabase` with `keepsIndex`, for a running member. It must not write to the new file before `done` is
 * called.
 */
export function switchDatabaseInBackground(
  disk: Disk,
  path: string,
  databasePath: string,
  done: (error: DiskError | null) => void,
): void {
  disk.rename(path, databasePath);
  disk.syncDirectoryInBackground(parentDirectory(databasePath), done);
}
