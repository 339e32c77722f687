/**
 * Notices that a store was removed, or replaced by a copy, from the lock file of its log. No running member writes or
 * replaces that file, whereas a copy does one or the other.
 */
import { type BigIntStats, promises, statSync } from "node:fs";
import { isRemoval } from "./removal.ts";

export class LogLockWatch {
  readonly #path: string;
  #known: BigIntStats;

  /** The member must have the file open, so that no other file can get its inode number. */
  constructor(path: string) {
    this.#path = path;
    this.#known = statSync(path, { bigint: true });
  }

  /** A file that cannot be examined counts as unchanged. */
  isUnchanged(): boolean {
    try {
      return this.#accepts(statSync(this.#path, { bigint: true }));
    } catch (error) {
      return !isRemoval(error);
    }
  }

  isUnchangedInBackground(): Promise<boolean> {
    return promises.stat(this.#path, { bigint: true }).then(
      (found) => this.#accepts(found),
      (error: unknown) => !isRemoval(error),
    );
  }

  #accepts(found: BigIntStats): boolean {
    if (found.ino !== this.#known.ino || found.dev !== this.#known.dev) return false;
    // `touch` sets both times. A plain copy leaves the access time, and the owner record reveals any other.
    if (found.mtimeNs === found.atimeNs) this.#known = found;
    return found.mtimeNs === this.#known.mtimeNs;
  }
}
