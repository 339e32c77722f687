/**
 * Chooses the log files in which damage is searched. A listing shows an empty file, but not one that has lost only its
 * end. A leader that finds such a file writes a new base, and merges neither the file nor the objects after it, whereas
 * the intact log before a base is merged. So the files that were left unmerged are the ones to read.
 */
import type { StoredObject } from "../../io/index.ts";
import type { ArchiveFiles } from "../format/archive-files.ts";
import type { LogFile, Place } from "../format/names.ts";
import { visitObjects } from "../format/scan.ts";
import { SmallestFiles } from "./damaged-files.ts";
import { isEmptyObject } from "./restorability.ts";

/** Number of the smallest merged files that are read although nothing points to damage in them. */
const SAMPLED_MAX = 8;

/** Returns the places of the merged files that no other one contains, in ascending order. */
export async function listMerged(archive: ArchiveFiles, timeline: string): Promise<Place[]> {
  const places: Place[] = [];
  await visitObjects(archive, timeline, ["merged"], (place) => places.push(place));
  places.sort((one, other) => one.first - other.first || other.last - one.last);
  const outermost: Place[] = [];
  for (const place of places) if (place.last > (outermost.at(-1)?.last ?? 0)) outermost.push(place);
  return outermost;
}

export class LogSuspects {
  readonly #merged: readonly Place[];
  readonly #baseNumber: number;
  readonly #suspects = new SmallestFiles<LogFile>();
  readonly #samples = new SmallestFiles<LogFile>([], SAMPLED_MAX);
  readonly #unmerged = new Set<number>();

  /** `merged` is the result of `listMerged`. Files after object `baseNumber` are judged only by their size. */
  constructor(merged: readonly Place[], baseNumber: number) {
    this.#merged = merged;
    this.#baseNumber = baseNumber;
  }

  /** Single objects must be added before merged files. */
  add({ first, last }: Place, { name, bytes, modifiedMs }: StoredObject): void {
    const file = { name, bytes, modifiedMs, first, last };
    const isEmpty = isEmptyObject(file);
    if ((last > this.#baseNumber && !isEmpty) || this.#isReplaced(file)) return;
    if (first === last) this.#unmerged.add(first);
    const isSuspect = isEmpty || first === last || this.#unmerged.has(last + 1);
    (isSuspect ? this.#suspects : this.#samples).add(file);
  }

  async findDamaged(archive: ArchiveFiles): Promise<LogFile[]> {
    const damaged = await this.#suspects.findDamaged(archive);
    return damaged.concat(await this.#samples.findDamaged(archive));
  }

  /** Returns whether a larger file has the same objects, which a replay then prefers. */
  #isReplaced({ first, last }: LogFile): boolean {
    let low = 0;
    for (let high = this.#merged.length; low < high;) {
      const middle = (low + high) >>> 1;
      if (this.#merged[middle]!.last < last) low = middle + 1;
      else high = middle;
    }
    const outer = this.#merged[low];
    return outer !== undefined && outer.first <= first && outer.last - outer.first > last - first;
  }
}
