/**
 * Takes a data directory for a member, or for a tool that needs the member to be stopped. Another process shows that
 * it uses the directory in three ways: by the lock of the database, by the owner record where mounts do not share
 * locks, and by the lock of the log, which two data directories may have in common.
 */
import type { Disk, DiskFile } from "../../io/index.ts";
import { logLockPath } from "../../wal/index.ts";

const RETRY_MS = 100;

export type Conflict = "database" | "owner" | "log";

export interface TakeOptions {
  readonly disk: Disk;
  /** A path is omitted if the caller does not use that part of the directory, or has locked it already. */
  readonly databasePath?: string | undefined;
  readonly walDirectory?: string | undefined;
  /** Only a member creates missing files. Reading also works on a read-only copy. */
  readonly access: "create" | "write" | "read";
  readonly owner: { tryAcquire(): boolean } | undefined;
  /** Called whenever another process is in the way. It returns to wait for that process, or throws. */
  onConflict(conflict: Conflict, waitedMs: number): void;
}

/** The locked files, which the caller must close. A file is null if it is missing or was not requested. */
export interface TakenDirectory {
  readonly database: DiskFile | null;
  readonly logLock: DiskFile | null;
}

/** Blocks the thread while it waits. Throws DiskError, with the operation "lock" if the file system has no locks. */
export function takeDataDirectory(options: TakeOptions): TakenDirectory {
  const { databasePath, walDirectory, owner } = options;
  const database = databasePath === undefined ? null : lock(options, "database", databasePath);
  try {
    if (owner !== undefined) retry(options, "owner", () => owner.tryAcquire());
    const hasLog = walDirectory !== undefined && options.disk.exists(walDirectory);
    return { database, logLock: hasLog ? lock(options, "log", logLockPath(walDirectory)) : null };
  } catch (error) {
    database?.close();
    throw error;
  }
}

/** Locks the file that currently has the name, because the previous holder may have replaced it. */
function lock(options: TakeOptions, conflict: Conflict, path: string): DiskFile | null {
  const { disk, access } = options;
  while (access === "create" || disk.exists(path)) {
    const file = disk.open(path, { create: access === "create", readOnly: access === "read" });
    try {
      retry(options, conflict, () => file.tryLock());
      if (file.isCurrent()) return file;
    } catch (error) {
      file.close();
      throw error;
    }
    file.close();
  }
  return null;
}

function retry({ onConflict }: TakeOptions, conflict: Conflict, succeeds: () => boolean): void {
  for (let waitedMs = 0; !succeeds(); waitedMs += RETRY_MS) {
    onConflict(conflict, waitedMs);
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, RETRY_MS);
  }
}
