/** Removes the files of a command that fails or is interrupted by a signal. */
import { parentDirectory } from "../../base/directory-path.ts";
import { INCOMPLETE_COPY } from "../../base/member-paths.ts";
import {
  attempt,
  type Clock,
  type Disk,
  DiskError,
  type DiskFile,
  removeContents,
} from "../../io/index.ts";
import { RestoreProblem } from "./restore/restore-problem.ts";

/** The files and directories that a command has created so far. */
export class UnfinishedOutput {
  readonly #disk: Disk;
  readonly #paths: string[] = [];
  /** Directories that were there before the command, and are only emptied. */
  readonly #existing: string[] = [];
  /** Parents come before their children. Other commands may use them too. */
  readonly #directories: string[] = [];
  readonly #locks: DiskFile[] = [];

  constructor(disk: Disk) {
    this.#disk = disk;
  }

  /** Registers files or directories that are removed with all their contents. */
  add(...paths: string[]): void {
    for (const path of paths)
      (this.#disk.isDirectory(path) ? this.#existing : this.#paths).push(path);
  }

  /** Registers a directory that this command has created, which is removed instead of emptied. */
  addCreated(path: string): void {
    this.#paths.push(path);
  }

  /** Creates and registers a file. If it exists already, it is left alone and DiskError is thrown. */
  createFile(path: string): DiskFile {
    const file = this.#disk.open(path, { create: true, exclusive: true });
    this.#paths.push(path);
    return file;
  }

  /** Creates a directory and its parents. Those that are new are removed if they are empty. */
  makeDirectory(path: string): void {
    const missing: string[] = [];
    for (let at = path; !this.#disk.exists(at) && at !== missing[0]; at = parentDirectory(at)) {
      missing.unshift(at);
    }
    this.#directories.push(...missing);
    this.#disk.makeDirectory(path);
  }

  /**
   * Creates and registers a file, or adopts the one that a killed command left behind. The file stays
   * locked, so that a concurrent command can neither overwrite nor remove it.
   */
  claim(path: string): void {
    const file = this.#disk.open(path, { create: true });
    this.#locks.push(file);
    if (isLockedByOther(file)) throw new RestoreProblem(`another restore is writing to ${path}`);
    this.add(path);
  }

  remove(): void {
    const disk = this.#disk;
    for (const path of this.#paths.splice(0)) attempt(() => disk.remove(path));
    for (const path of this.#existing.splice(0)) attempt(() => removeContents(disk, path));
    for (const path of this.#directories.splice(0).reverse()) {
      attempt(() => disk.list(path).length === 0 && disk.remove(path));
    }
  }

  unlock(): void {
    for (const file of this.#locks.splice(0)) file.close();
  }
}

/** Writes a copy of a member. It is removed if `write` throws, and nothing starts on it if the command is killed. */
export function writeMemberCopy(
  disk: Disk,
  dataDirectory: string,
  write: (output: UnfinishedOutput) => void,
): void {
  const output = new UnfinishedOutput(disk);
  const marker = `${dataDirectory}/${INCOMPLETE_COPY}`;
  try {
    output.makeDirectory(marker);
    write(output);
    disk.remove(marker);
    disk.syncDirectory(dataDirectory);
  } catch (error) {
    output.remove();
    throw error;
  }
}

function isLockedByOther(file: DiskFile): boolean {
  try {
    return !file.tryLock() || !file.isCurrent();
  } catch (error) {
    // A restore also works on a file system without locks.
    if (error instanceof DiskError) return false;
    throw error;
  }
}

/** Yields to the event loop, so that a pending signal can interrupt long synchronous work. */
export function handleSignals(clock: Clock): Promise<void> {
  return new Promise((resolve) => clock.soon(resolve));
}
