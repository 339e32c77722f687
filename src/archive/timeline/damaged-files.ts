/** Verifies the checksums of a bounded number of files. It prefers small ones, which include the truncated ones. */
import { ObjectStoreError, paced, type StoredObject } from "../../io/index.ts";
import type { ArchiveFiles } from "../format/archive-files.ts";
import { isArchiveError, isDamage, MissingObject } from "../format/archive-problem.ts";
import { checkObjects } from "../format/envelope.ts";
import { isEmptyObject } from "./restorability.ts";

/** The number of files is enough for all log objects that wait for one merge. */
const FILES_MAX = 1024;
const BYTES_MAX = 8 * 1024 * 1024;
const READS_AT_ONCE = 8;
const REMEMBERED_MAX = 8 * FILES_MAX;

/** A part of a base, or a log file with its numbers. */
type CheckedFile = StoredObject & { readonly first?: number; readonly last?: number };

/** Whether each file that was read is damaged. A member repeats the search while its console is open. */
const verdicts = new WeakMap<ArchiveFiles, Map<string, boolean>>();

/** Collects files in any order, and keeps the smallest. */
export class SmallestFiles<File extends CheckedFile> {
  #files: File[];
  readonly #countMax: number;

  constructor(files: readonly File[] = [], countMax: number = FILES_MAX) {
    this.#files = [...files];
    this.#countMax = countMax;
  }

  add(file: File): void {
    if (this.#files.push(file) > 2 * this.#countMax) this.#trim();
  }

  /** Reads the files, and returns those that are damaged. */
  async findDamaged(archive: ArchiveFiles): Promise<File[]> {
    this.#trim();
    const damaged: File[] = [];
    for (let at = 0; at < this.#files.length; at += READS_AT_ONCE) {
      const batch = this.#files.slice(at, at + READS_AT_ONCE);
      const results = await Promise.all(batch.map((file) => isDamaged(archive, file)));
      damaged.push(...batch.filter((_, index) => results[index]));
    }
    return damaged;
  }

  #trim(): void {
    let bytes = 0;
    this.#files = this.#files
      .sort((one, other) => one.bytes - other.bytes)
      .slice(0, this.#countMax)
      .filter((file) => {
        bytes += file.bytes;
        return bytes <= BYTES_MAX;
      });
  }
}

async function isDamaged(archive: ArchiveFiles, file: CheckedFile): Promise<boolean> {
  if (isEmptyObject(file)) return true;
  const { name, bytes, modifiedMs, first = 0, last = 0 } = file;
  const known = verdicts.getOrInsert(archive, new Map());
  const version = `${name} ${bytes} ${modifiedMs}`;
  if (known.has(version)) return known.get(version)!;
  if (known.size >= REMEMBERED_MAX) known.clear();
  try {
    const { tools } = archive;
    await paced(tools, checkObjects(tools, name, await archive.read(name), last - first + 1));
    known.set(version, false);
    return false;
  } catch (error) {
    // During an outage, each further read would wait for its own timeout.
    const isOutage = error instanceof ObjectStoreError && error.isTransient;
    if (isOutage || !isArchiveError(error)) throw error;
    // The leader may have merged or pruned the file since the listing, and a denied request proves nothing.
    if (!isDamage(error) || error instanceof MissingObject) return false;
    known.set(version, true);
    return true;
  }
}
