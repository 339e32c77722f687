/** Locks the write-ahead log against other processes. The caller holds the lock of its database. */
import { type Disk, DiskError, type DiskFile } from "../../io/index.ts";
import { logLockPath } from "../../wal/index.ts";
import { sleepBlocking } from "./open-database.ts";
import { StartProblem } from "./start-problem.ts";

/** A killed process may release its database a moment before its log. */
const ATTEMPTS = 10;
const RETRY_MS = 50;

/**
 * Returns the locked file. Unlike the database, the log is not waited for: its holder has another
 * data directory, so this member must not continue the log after the holder has ended either.
 */
export function lockLog(disk: Disk, walDirectory: string): DiskFile {
  const file = disk.open(logLockPath(walDirectory), { create: true });
  try {
    for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
      if (attempt > 0) sleepBlocking(RETRY_MS);
      if (file.tryLock()) return file;
    }
  } catch (error) {
    file.close();
    if (!(error instanceof DiskError)) throw error;
    throw new StartProblem(
      `cannot lock the write-ahead log: ${error.message}. Without a lock, a second member could ` +
        "overwrite the log. Use a file system that supports locks",
    );
  }
  file.close();
  throw new StartProblem(
    `the write-ahead log in ${walDirectory} is in use by another process. Each member needs its ` +
      "own log: if this data directory is a copy, copy the log as well and pass it in --wal-dir",
  );
}
