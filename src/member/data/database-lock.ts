/**
 * Keeps the database file and the log locked while a repair stops the member and starts it again, so
 * that another process cannot get in between. A lock ends when its file is closed. So during a
 * repair, closing such a file only puts it aside, and the next `open` returns it.
 */
import type { MemberPaths } from "../../base/member-paths.ts";
import { attempt, type Disk, type DiskFile, type OpenOptions } from "../../io/index.ts";
import { logLockPath } from "../../wal/index.ts";

export class DatabaseLock {
  #isHeld = false;
  /** Locked files that nobody uses at the moment, by path, and the functions that really close them. */
  readonly #kept = new Map<string, { readonly file: DiskFile; readonly close: () => void }>();

  /** Returns a disk on which the locks of the member at `paths` are kept. */
  guard(disk: Disk, paths: MemberPaths): Disk {
    const locked = [paths.databasePath, logLockPath(paths.walDirectory)];
    return {
      open: (path, options) =>
        locked.includes(path) && options?.readOnly !== true
          ? this.#open(disk, path, options)
          : disk.open(path, options),
      exists: (path) => disk.exists(path),
      isDirectory: (path) => disk.isDirectory(path),
      isMountOrLink: (path) => disk.isMountOrLink(path),
      list: (path) => disk.list(path),
      makeDirectory: (path) => disk.makeDirectory(path),
      rename: (from, to) => disk.rename(from, to),
      exchange: (one, other) => disk.exchange(one, other),
      remove: (path) => disk.remove(path),
      syncDirectory: (path) => disk.syncDirectory(path),
    };
  }

  /** Keeps the lock from now on, even if the file is closed. */
  hold(): void {
    this.#isHeld = true;
  }

  /** Lets the lock end with the file again, or at once if nobody uses the file. */
  release(): void {
    this.#isHeld = false;
    for (const { close } of this.#kept.values()) close();
    this.#kept.clear();
  }

  /**
   * Called after the corrupt file was replaced. etcd waits for the file that it opened, and does not
   * notice the new one. So the old file stays locked until the process ends, but its space is freed.
   */
  abandonReplaced(databasePath: string): void {
    const file = this.#kept.get(databasePath)?.file;
    if (file === undefined || file.isCurrent()) return;
    this.#kept.delete(databasePath);
    attempt(() => file.truncate(0));
  }

  #open(disk: Disk, path: string, options: OpenOptions | undefined): DiskFile {
    const kept = this.#kept.get(path);
    this.#kept.delete(path);
    if (kept?.file.isCurrent() === true) return this.#watch(kept.file, kept.close);
    kept?.close();
    const file = disk.open(path, options);
    return this.#watch(file, file.close.bind(file));
  }

  #watch(file: DiskFile, close: () => void): DiskFile {
    file.close = () => {
      const isKept = this.#isHeld && !this.#kept.has(file.path) && file.isCurrent();
      if (isKept) this.#kept.set(file.path, { file, close });
      else close();
    };
    return file;
  }
}
