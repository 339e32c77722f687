/**
 * Notices that the file system of a directory was unmounted. The empty mount point would otherwise look like a store
 * that was emptied, and new objects would be written to the local disk.
 */
import type { BigIntStats } from "node:fs";
import { readdir, readFile, realpath, stat } from "node:fs/promises";
import { dirname, resolve } from "node:path";

type Identity = Pick<BigIntStats, "dev" | "ino">;

export class MountWatch {
  /** The directory and its ancestors, the innermost first. */
  readonly #paths: string[];
  /** What the paths were when the directory last existed; null before that. */
  #known: (Identity | null)[] | null = null;
  /** A mount point cannot be removed. */
  #isMountPoint = false;

  constructor(directory: string) {
    this.#paths = [resolve(directory)];
    for (let path = resolve(directory); dirname(path) !== path; path = dirname(path)) {
      this.#paths.push(dirname(path));
    }
  }

  /** Throws an error with the code ESTALE while the file system is gone. */
  async check(): Promise<void> {
    const known = this.#known;
    const own = await identityOf(this.#paths[0]!);
    if (known === null ? own === null : isSame(own, known[0]!)) return;
    const found = await Promise.all(this.#paths.map(identityOf));
    // Somebody may remove the directory and create it again, but that changes neither its device nor its ancestors.
    const hasMoved = found.some((identity, at) => {
      if (known === null || identity === null) return false;
      return at === 0 && !this.#isMountPoint
        ? identity.dev !== known[0]!.dev
        : !isSame(identity, known[at] ?? null);
    });
    // A network file system may have another device number each time it is mounted.
    if (hasMoved && !(await this.#hasFiles())) {
      const message =
        "the directory is no longer on the file system that it was on; mount that again";
      throw Object.assign(new Error(message), { code: "ESTALE" });
    }
    if (found[0] === null) return;
    this.#isMountPoint = await isMountPoint(this.#paths[0]!);
    this.#known = found;
  }

  async #hasFiles(): Promise<boolean> {
    return (await readdir(this.#paths[0]!).catch(() => [])).length > 0;
  }
}

function identityOf(path: string): Promise<Identity | null> {
  return stat(path, { bigint: true }).catch(() => null);
}

function isSame(one: Identity | null, other: Identity | null): boolean {
  return one !== null && one.dev === other?.dev && one.ino === other.ino;
}

/** Finds bind mounts on Linux, which have the device of their source. */
async function isMountPoint(path: string): Promise<boolean> {
  const table = await readFile("/proc/self/mountinfo", "utf8").catch(() => "");
  // The table writes white space and backslashes as octal escapes.
  const escaped = (await realpath(path).catch(() => path)).replace(
    /[ \t\n\\]/g,
    (character) => `\\${character.charCodeAt(0).toString(8).padStart(3, "0")}`,
  );
  return table.split("\n").some((line) => line.split(" ")[4] === escaped);
}
