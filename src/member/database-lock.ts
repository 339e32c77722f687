/**
 * Keeps the database file locked while a repair stops the member and starts it again, so that a
 * process that waits for the data directory cannot get in between. A lock ends when its file is
 * closed. So during a repair, closing the file only puts it aside, and the next `open` returns it.
 */
import { attempt, type Disk, type DiskFile, type OpenOptions } from "../io/index.ts";

export class DatabaseLock {
  #isHeld = false;
  /** Locked file that nobody uses at the moment, and the function that really closes it. */
  #kept: { readonly file: DiskFile; readonly close: () => void } | null = null;

  /** Returns a disk on which the file at `databasePath` is under this lock. */
  guard(disk: Disk, databasePath: string): Disk {
    return {
      open: (path, options) =>
        path === databasePath && options?.readOnly !== true
          ? this.#open(disk, path, options)
          : disk.open(path, options),
      exists: (path) => disk.exists(path),
      isDirectory: (path) => disk.isDirectory(path),
      list: (path) => disk.list(path),
      makeDirectory: (path) => disk.makeDirectory(path),
      rename: (from, to) => disk.rename(from, to),
      exchange: (one, other) => disk.exchange(one, other),
      remove: (path) => disk.remove(path),
      removeLater: (path) => disk.removeLater(path),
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
    this.#kept?.close();
    this.#kept = null;
  }

  /**
   * Called after the corrupt file was replaced. etcd waits for the file that it opened, and does not
   * notice the new one. So the old file stays locked until the process ends, but its space is freed.
   */
  abandonReplaced(): void {
    const file = this.#kept?.file;
    if (file === undefined || file.isCurrent()) return;
    this.#kept = null;
    attempt(() => file.truncate(0));
  }

  #open(disk: Disk, path: string, options: OpenOptions | undefined): DiskFile {
    const kept = this.#kept;
    this.#kept = null;
    if (kept?.file.isCurrent() === true) return this.#watch(kept.file, kept.close);
    kept?.close();
    const file = disk.open(path, options);
    return this.#watch(file, file.close.bind(file));
  }

  #watch(file: DiskFile, close: () => void): DiskFile {
    file.close = () => {
      if (this.#isHeld && this.#kept === null && file.isCurrent()) this.#kept = { file, close };
      else close();
    };
    return file;
  }
}
