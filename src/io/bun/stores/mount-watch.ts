/**
 * Notices that the file system of a directory was unmounted. The empty mount point would otherwise look like a store
 * that was emptied, and new objects would be written to the local disk.
 */
import type { BigIntStats } from "node:fs";
import { readdir, readFile, realpath, stat } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import { nullIfNotFound } from "./directory-url.ts";
import { type Progress, step } from "./file-progress.ts";

type Identity = Pick<BigIntStats, "dev" | "ino">;

export class MountWatch {
  /** The directory and its ancestors, the innermost first. */
  readonly #paths: string[];
  /** What the paths were when the directory last existed; null before that. */
  #known: (Identity | null)[] | null = null;
  /** A mount point cannot be removed. */
  #isMountPoint = false;

  /** Mount point that held the directory before this process started; "" once that is settled. */
  #expected: string;

  constructor(directory: string, expectedMountPoint: string = "") {
    this.#paths = withAncestors(directory);
    this.#expected = expectedMountPoint;
  }

  /** Throws an error with the code ESTALE while the file system is gone. */
  async check(progress?: Progress): Promise<void> {
    const expected = this.#expected;
    if (expected !== "") {
      const point = await mountPointOf(this.#paths[0]!, progress);
      if (point !== expected && !isAddedMount(point, expected)) await this.#failIfEmpty();
      this.#expected = "";
    }
    const known = this.#known;
    const own = await step(identityOf(this.#paths[0]!), progress);
    if (known === null ? own === null : isSame(own, known[0]!)) return;
    const found = [own];
    // One at a time, so that a hung file system holds only one thread.
    for (const path of this.#paths.slice(1)) found.push(await step(identityOf(path), progress));
    // Somebody may remove the directory and create it again, but that changes neither its device nor its ancestors.
    const hasMoved = found.some((identity, at) => {
      if (known === null || identity === null) return false;
      return at === 0 && !this.#isMountPoint
        ? identity.dev !== known[0]!.dev
        : !isSame(identity, known[at] ?? null);
    });
    if (hasMoved) await this.#failIfEmpty();
    if (found[0] === null) return;
    this.#isMountPoint =
      (await mountPointOf(this.#paths[0]!, progress)) ===
      (await step(realpath(this.#paths[0]!), progress).catch(() => null));
    this.#known = found;
  }

  /** A network file system may have another device number each time it is mounted, and an archive may be moved. */
  async #failIfEmpty(): Promise<void> {
    if ((await readdir(this.#paths[0]!).catch(nullIfNotFound))?.length) return;
    const message =
      "the directory is empty or missing, and may now be on a different file system; " +
      "mount the original file system again, put the directory back, or choose another one";
    throw Object.assign(new Error(message), { code: "ESTALE" });
  }
}

function identityOf(path: string): Promise<Identity | null> {
  return stat(path, { bigint: true }).catch(nullIfNotFound);
}

function isSame(one: Identity | null, other: Identity | null): boolean {
  return one !== null && one.dev === other?.dev && one.ino === other.ino;
}

/** A mount point further out means that the file system is missing, and one further in that it was added. */
export function isAddedMount(point: string, expected: string): boolean {
  return point.length > expected.length;
}

/** Returns the innermost mount point that contains a path, or "" on systems other than Linux. */
export async function mountPointOf(path: string, progress?: Progress): Promise<string> {
  const table = await readFile("/proc/self/mountinfo", "utf8").catch(() => "");
  // The table writes white space and backslashes as octal escapes.
  const unescaped = (text: string): string =>
    text.replace(/\\([0-7]{3})/g, (_, octal: string) =>
      String.fromCharCode(Number.parseInt(octal, 8)),
    );
  const points = new Set(table.split("\n").map((line) => unescaped(line.split(" ")[4] ?? "")));
  for (const each of withAncestors(path)) {
    const real = await step(realpath(each), progress).catch(nullIfNotFound);
    if (real !== null) return withAncestors(real).find((point) => points.has(point)) ?? "";
  }
  return "";
}

/** Returns a path and its ancestors, the innermost first. */
function withAncestors(path: string): string[] {
  const paths = [resolve(path)];
  while (dirname(paths.at(-1)!) !== paths.at(-1)) paths.push(dirname(paths.at(-1)!));
  return paths;
}
