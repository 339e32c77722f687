/**
 * Notices when somebody changes the files of a shared member after its last program has ended. The user takes the store
 * for closed then, and may copy a backup over it, while the member still waits for another program. Files that cannot
 * be examined count as changed, because the member serves nobody then, and must not write into such a copy.
 */
import { type Dirent, readdirSync, statSync } from "node:fs";
import { resolve } from "node:path";
import type { WriteObserver } from "../../io/bun/index.ts";

export class UnattendedFiles implements WriteObserver {
  readonly #onChanged: (path: string) => never;
  /** Time of the last change of each file, in nanoseconds. Null while a program is attached. */
  #changeTimes: Map<string, bigint> | null = null;
  #writtenMs = Date.now();

  constructor(onChanged: (path: string) => never) {
    this.#onChanged = onChanged;
  }

  /** Begins to watch the files in these directories. */
  watch(directories: readonly string[]): void {
    this.#changeTimes = new Map();
    for (const directory of directories) {
      for (const entry of this.#list(directory)) {
        if (!entry.isFile()) continue;
        const path = resolve(directory, entry.name);
        const changedNs = changeTimeOf(path);
        // A copy may have begun before the member has learned of the program's end.
        if (Number(changedNs / 1_000_000n) > this.#writtenMs) this.#onChanged(path);
        this.#changeTimes.set(path, changedNs);
      }
    }
  }

  #list(directory: string): Dirent[] {
    try {
      return readdirSync(directory, { withFileTypes: true });
    } catch {
      return this.#onChanged(directory);
    }
  }

  unwatch(): void {
    this.#changeTimes = null;
  }

  check(): void {
    for (const path of this.#changeTimes?.keys() ?? []) this.beforeWrite(path);
  }

  beforeWrite(path: string): void {
    const knownNs = this.#changeTimes?.get(resolve(path));
    if (knownNs !== undefined && knownNs !== changeTimeOf(path)) this.#onChanged(path);
  }

  afterWrite(path: string): void {
    this.#writtenMs = Date.now();
    this.#changeTimes?.set(resolve(path), changeTimeOf(path));
  }
}

/** Unlike the modification time, this one cannot be set back by `cp -p` or `rsync`. It is 0 after an error. */
function changeTimeOf(path: string): bigint {
  try {
    return statSync(path, { bigint: true }).ctimeNs;
  } catch {
    return 0n;
  }
}
