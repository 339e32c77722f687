/**
 * Owns the locked files of a member, which are the database and the lock of the log, so that another
 * process cannot get in between two members of this one. A lock ends when its file is closed, so
 * members only borrow these files.
 */
import type { MemberPaths } from "../../base/member-paths.ts";
import { type Disk, type DiskFile, type OpenOptions, withMethods } from "../../io/index.ts";
import { logLockPath } from "../../wal/index.ts";

export class MemberLocks {
  #isHeld = false;
  /** Files that were returned while the locks are held, by path. */
  readonly #kept = new Map<string, DiskFile>();

  /** Returns a disk that lends the locked files of the member at `paths`. */
  guard(disk: Disk, paths: MemberPaths): Disk {
    const locked = [paths.databasePath, logLockPath(paths.walDirectory)];
    return withMethods(disk, {
      open: (path, options) =>
        locked.includes(path) && options?.readOnly !== true
          ? this.#lend(disk, path, options)
          : disk.open(path, options),
    });
  }

  /** From now on, a file stays open and locked when its borrower closes it. The next `open` lends it again. */
  hold(): void {
    this.#isHeld = true;
  }

  /**
   * Locks the database of a closed member on the guarded `disk`. A snapshot or a restored image was opened under
   * another name, so its lock has ended with the member. The lock of the log keeps other members out in between.
   */
  relockDatabase(disk: Disk, { databasePath }: MemberPaths): void {
    if (!disk.exists(databasePath)) return;
    const file = disk.open(databasePath);
    file.tryLock();
    file.close();
  }

  /** Closes the files that nobody has borrowed. The others are closed when they are returned. */
  release(): void {
    this.#isHeld = false;
    for (const file of this.#kept.values()) file.close();
    this.#kept.clear();
  }

  /**
   * Called after the corrupt file was replaced. etcd waits for the file that it opened, and does not
   * notice the new one. So if the old file may be open elsewhere, it stays locked until the process ends.
   * It is never truncated, because a hard link or a running backup may still refer to it.
   */
  abandonReplaced(databasePath: string): void {
    const file = this.#kept.get(databasePath);
    if (file === undefined || file.isCurrent()) return;
    this.#kept.delete(databasePath);
    if (file.isOnlyHandle?.() === true) file.close();
  }

  #lend(disk: Disk, path: string, options: OpenOptions | undefined): DiskFile {
    const kept = this.#kept.get(path);
    this.#kept.delete(path);
    const isCurrent = kept?.isCurrent() === true;
    if (!isCurrent) kept?.close();
    const file = isCurrent ? kept : disk.open(path, options);
    return {
      path,
      readAt: file.readAt.bind(file),
      writeAt: file.writeAt.bind(file),
      writeManyAt: file.writeManyAt.bind(file),
      sync: file.sync.bind(file),
      syncNow: file.syncNow.bind(file),
      sizeBytes: file.sizeBytes.bind(file),
      truncate: file.truncate.bind(file),
      truncateInBackground: file.truncateInBackground.bind(file),
      preallocate: file.preallocate.bind(file),
      tryLock: file.tryLock.bind(file),
      isCurrent: file.isCurrent.bind(file),
      close: () => {
        if (this.#isHeld && !this.#kept.has(path) && file.isCurrent()) this.#kept.set(path, file);
        else file.close();
      },
    };
  }
}
