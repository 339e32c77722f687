/**
 * The disk of one member, which the supervisor can take away from it. That has the effect of a crash without ending
 * the process: no file changes any more, no sync completes, and all files are closed, whichever part had opened them.
 */
import { attempt, type Disk, type DiskError, type DiskFile } from "../../io/index.ts";

type Done = (error: DiskError | null) => void;

export class FencedDisk {
  readonly disk: Disk;
  readonly #files = new Set<DiskFile>();
  #cause: DiskError | null = null;
  /** Number of operations that are running on other threads. */
  #runningCount = 0;
  #onIdle: () => void = () => {};

  constructor(disk: Disk) {
    const use = (): Disk => this.#unlessFenced(disk);
    this.disk = {
      open: (path, options) => this.#track(use().open(path, options)),
      exists: (path) => disk.exists(path),
      existsInBackground: disk.existsInBackground,
      probe:
        disk.probe &&
        ((path, access, done) =>
          disk.probe!(path, access, () => {
            if (this.#cause === null) done();
          })),
      isDirectory: (path) => disk.isDirectory(path),
      freeBytes: (directory) => disk.freeBytes(directory),
      space: disk.space,
      isMountOrLink: (path) => disk.isMountOrLink(path),
      list: (path) => disk.list(path),
      makeDirectory: (path, options) => use().makeDirectory(path, options),
      rename: (from, to) => use().rename(from, to),
      exchange: (one, other) => use().exchange(one, other),
      remove: (path) => use().remove(path),
      syncDirectory: (path) => use().syncDirectory(path),
      syncDirectoryInBackground: (path, done) =>
        use().syncDirectoryInBackground(path, this.#whileRunning(done)),
    };
  }

  /** Makes every later use of a file throw `cause`. */
  fence(cause: DiskError): void {
    this.#cause ??= cause;
  }

  /** Closes the files of a fenced disk once no other thread uses them. */
  async closeFiles(): Promise<void> {
    if (this.#runningCount > 0) {
      await new Promise<void>((resolve) => {
        this.#onIdle = resolve;
      });
    }
    for (const file of this.#files) attempt(() => file.close());
    this.#files.clear();
  }

  #unlessFenced<Target>(target: Target): Target {
    if (this.#cause !== null) throw this.#cause;
    return target;
  }

  #whileRunning(done: Done): Done {
    this.#runningCount++;
    return (error) => {
      this.#runningCount--;
      if (this.#cause === null) done(error);
      else if (this.#runningCount === 0) this.#onIdle();
    };
  }

  #track(file: DiskFile): DiskFile {
    this.#files.add(file);
    const use = (): DiskFile => this.#unlessFenced(file);
    return {
      path: file.path,
      readAt: (buffer, offset, length, position) => use().readAt(buffer, offset, length, position),
      writeAt: (buffer, offset, length, position) =>
        use().writeAt(buffer, offset, length, position),
      writeManyAt: (buffers, position) => use().writeManyAt(buffers, position),
      sync: (done) => use().sync(this.#whileRunning(done)),
      syncNow: () => use().syncNow(),
      sizeBytes: () => use().sizeBytes(),
      truncate: (sizeBytes) => use().truncate(sizeBytes),
      truncateInBackground: (sizeBytes, done) =>
        use().truncateInBackground(sizeBytes, this.#whileRunning(done)),
      preallocate: (sizeBytes) => use().preallocate(sizeBytes),
      tryLock: () => use().tryLock(),
      isCurrent: () => use().isCurrent(),
      isOnlyHandle: () => use().isOnlyHandle?.() === true,
      close: () => {
        if (this.#cause === null && this.#files.delete(file)) file.close();
      },
    };
  }
}
