/**
 * The file operations that each operating system provides in its own way. An operation that is not
 * available throws an error with a `code`, as those of `node:fs` do, and never pretends to succeed.
 */
export interface PlatformFiles {
  /**
   * Takes an exclusive lock that lasts until the descriptor is closed. Returns false only if
   * another descriptor holds the lock.
   */
  tryLock(descriptor: number): boolean;
  /** Makes the data of a file durable, and calls `done` with the error or null. */
  sync(descriptor: number, done: (error: Error | null) => void): void;
  syncNow(descriptor: number): void;
  /** Makes the creation, renaming and removal of the entries of a directory durable. */
  syncDirectory(path: string): void;
  /** Does the same as `syncDirectory`, on another thread as far as the platform allows. */
  syncDirectoryAsync(path: string): Promise<void>;
  /** Renames atomically. The target may be an open file or an empty directory. */
  rename(from: string, to: string): void;
}

export function systemError(code: string, message: string): NodeJS.ErrnoException {
  return Object.assign(new Error(message), { code });
}
