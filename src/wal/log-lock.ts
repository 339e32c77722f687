/**
 * Names the lock of a log. The lock of the database does not protect the log, because two data
 * directories can share one through --wal-dir or a symbolic link.
 */

/** An empty file. Only a member creates it, so that a tool run as root leaves no file of root. */
export const LOCK_FILE = "lock";

export function logLockPath(directory: string): string {
  return `${directory}/${LOCK_FILE}`;
}
