/**
 * Temporary files of a disk run, one for each job, below the user's directory. They are filled with
 * data first, so that later writes change no metadata (the WAL prepares its segments in the same
 * way). They are removed at the end, also after an error.
 */
import { statfsSync } from "node:fs";
import { join } from "node:path";
import { BunDisk } from "../../../io/bun/index.ts";
import { type Disk, DiskError, type DiskFile } from "../../../io/index.ts";

const CHUNK_BYTES = 1 << 20;
const RANDOM_BYTES_MAX = 1 << 16;
const TMPFS_TYPE = 0x01021994;

export interface SpaceReport {
  readonly freeBytes: number;
  /** True for a directory in memory, whose results say nothing about a disk. */
  readonly isMemory: boolean;
}

export function spaceBelow(directory: string): SpaceReport {
  const { type } = statfsSync(directory);
  return { freeBytes: new BunDisk().freeBytes(directory), isMemory: type === TMPFS_TYPE };
}

/**
 * Returns an error text if the files would need more than half of the free space, otherwise null.
 */
export function spaceRefusal(freeBytes: number, neededBytes: number): string | null {
  if (neededBytes <= freeBytes / 2) return null;
  const mebibytes = (bytes: number) => `${(bytes / 1024 ** 2).toFixed(1)} MiB`;
  return (
    `the test needs ${mebibytes(neededBytes)}, which is more than half of the free space ` +
    `(${mebibytes(freeBytes)}); choose a smaller --size or another directory`
  );
}

export class ScratchFiles {
  readonly files: DiskFile[] = [];
  readonly #disk: Disk;
  readonly #directory: string;
  readonly #fileBytes: number;

  constructor(disk: Disk, directory: string, fileBytes: number) {
    this.#disk = disk;
    this.#directory = directory;
    this.#fileBytes = fileBytes;
  }

  /**
   * Creates the files, and fills them or only allocates their space. Stops early when `isStopped` returns true.
   * Throws DiskError.
   */
  async make(count: number, isStopped: () => boolean, isFilled: boolean = true): Promise<void> {
    const chunk = randomBytes(CHUNK_BYTES);
    for (let i = 0; i < count; i++) {
      const path = join(this.#directory, `.cairn-bench-${process.pid}-${i}.tmp`);
      const file = this.#disk.open(path, { create: true, exclusive: true });
      this.files.push(file);
      if (!isFilled) file.preallocate(this.#fileBytes);
      for (let at = 0; isFilled && at < this.#fileBytes && !isStopped(); at += chunk.length) {
        file.writeAt(chunk, 0, Math.min(chunk.length, this.#fileBytes - at), at);
        await new Promise((resolve) => setImmediate(resolve));
      }
      await new Promise<void>((resolve, reject) =>
        file.sync((error) => (error === null ? resolve() : reject(error))),
      );
    }
  }

  /** Closes and removes all files. Calling it again has no effect. */
  remove(): void {
    for (const file of this.files.splice(0)) {
      try {
        file.close();
      } finally {
        this.#disk.remove(file.path);
      }
    }
  }
}

/** Describes a file system error for the user. */
export function diskFailureText(error: unknown): string {
  if (error instanceof DiskError) return error.message;
  return error instanceof Error ? error.message : String(error);
}

/** Returns random bytes, which disks and file systems cannot compress. */
export function randomBytes(count: number): Uint8Array {
  const bytes = new Uint8Array(count);
  for (let at = 0; at < count; at += RANDOM_BYTES_MAX) {
    crypto.getRandomValues(bytes.subarray(at, Math.min(count, at + RANDOM_BYTES_MAX)));
  }
  return bytes;
}
