/** Locks, syncs and renames on Linux and macOS. The lock is flock, which bbolt also uses. */
import * as fs from "node:fs";
import type { PlatformFiles } from "./platform-files.ts";
import type { PosixCalls } from "./posix-calls.ts";

const LOCK_SH = 1;
const LOCK_EX = 2;
const LOCK_NB = 4;
const F_FULLFSYNC = 51;

/** Errors with which a file system, such as a network share, says that it lacks F_FULLFSYNC. */
const NO_FULL_SYNC: ReadonlySet<string | undefined> = new Set([
  "ENOTSUP",
  "EOPNOTSUPP",
  "ENOTTY",
  "EINVAL",
]);

export class PosixFiles implements PlatformFiles {
  protected readonly calls: () => PosixCalls;

  /** `calls` is a function because a program that locks nothing need not load the C library. */
  constructor(calls: () => PosixCalls) {
    this.calls = calls;
  }

  tryLock(descriptor: number): boolean {
    let error = this.calls().flock(descriptor, LOCK_EX | LOCK_NB);
    // NFS gives a file that is open for reading only a shared lock, which also keeps writers out.
    if (error?.code === "EBADF") error = this.calls().flock(descriptor, LOCK_SH | LOCK_NB);
    if (error === null) return true;
    if (error.code === "EAGAIN" || error.code === "EWOULDBLOCK") return false;
    throw error;
  }

  sync(descriptor: number, done: (error: Error | null) => void): void {
    fs.fdatasync(descriptor, done);
  }

  syncNow(descriptor: number): void {
    fs.fdatasyncSync(descriptor);
  }

  syncDirectory(path: string): void {
    const descriptor = fs.openSync(path, fs.constants.O_RDONLY);
    try {
      this.syncWithMetadata(descriptor);
    } finally {
      fs.closeSync(descriptor);
    }
  }

  async syncDirectoryAsync(path: string): Promise<void> {
    await using directory = await fs.promises.open(path, "r");
    await directory.sync();
  }

  rename(from: string, to: string): void {
    fs.renameSync(from, to);
  }

  protected syncWithMetadata(descriptor: number): void {
    fs.fsyncSync(descriptor);
  }
}

/**
 * On macOS, fsync and fdatasync only hand the data to the drive, which may keep it in a volatile
 * cache and write it in any order. F_FULLFSYNC also empties that cache. Node issues it for its
 * callers, but Bun does not.
 */
export class MacosFiles extends PosixFiles {
  /**
   * Writes the data to the drive on the runtime's threads. Emptying the drive's cache then blocks
   * this thread, because Bun cannot call a C function asynchronously.
   */
  override sync(descriptor: number, done: (error: Error | null) => void): void {
    fs.fsync(descriptor, (error) => done(error ?? this.#attemptFullSync(descriptor)));
  }

  override syncNow(descriptor: number): void {
    this.syncWithMetadata(descriptor);
  }

  override async syncDirectoryAsync(path: string): Promise<void> {
    await using directory = await fs.promises.open(path, "r");
    await directory.sync();
    this.syncWithMetadata(directory.fd);
  }

  protected override syncWithMetadata(descriptor: number): void {
    const error = this.calls().fcntl(descriptor, F_FULLFSYNC);
    if (error === null) return;
    // After any other error data may be lost, and a successful fsync would hide that.
    if (!NO_FULL_SYNC.has(error.code)) throw error;
    fs.fsyncSync(descriptor);
  }

  #attemptFullSync(descriptor: number): Error | null {
    try {
      this.syncWithMetadata(descriptor);
      return null;
    } catch (error) {
      return error as Error;
    }
  }
}
