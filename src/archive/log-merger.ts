/** Joins small log objects into larger files, so that a restore needs few requests. */
import { paced } from "../io/index.ts";
import type { ArchiveFiles } from "./archive-files.ts";
import { checkObjects } from "./envelope.ts";
import { logAfter } from "./log-files.ts";
import { type Listing, type LogFile, mergedName } from "./names.ts";
import { mergeable } from "./retention.ts";
import { concatSteps } from "./slices.ts";

const READS_AT_ONCE = 8;

export class LogMerger {
  readonly #archive: ArchiveFiles;
  readonly #bytesMax: number;
  #timeline = "";
  /** Files of the log since the latest base, in order. No file spans a base, so each expires in time. */
  #files: LogFile[] = [];
  /** Names of the files that cannot be merged. */
  readonly #corrupt = new Set<string>();

  constructor(archive: ArchiveFiles, bytesMax: number) {
    this.#archive = archive;
    this.#bytesMax = bytesMax;
  }

  /** Takes the files after log object `after` from a listing, and keeps those added since. */
  refresh(timeline: string, listing: Listing, after: number): void {
    const listed = logAfter(listing, after).files;
    const last = listed.at(-1)?.last ?? after;
    const added =
      timeline === this.#timeline ? this.#files.filter(({ first }) => first > last) : [];
    const isUsable = ({ name, first }: LogFile): boolean =>
      first > after && !this.#corrupt.has(name);
    this.#timeline = timeline;
    this.#files = [...listed.filter(isUsable), ...added];
  }

  /** Adds the next object of the log. It must be certain that it is part of the log. */
  add(timeline: string, file: LogFile): void {
    const isNext = file.first > (this.#files.at(-1)?.last ?? 0);
    if (timeline === this.#timeline && isNext) this.#files.push(file);
  }

  isDue(countMin: number): boolean {
    return mergeable(this.#files, countMin, this.#bytesMax).length > 0;
  }

  /** Merges the files that are known at the call, up to log object `last`. Returns false if there are too few. */
  async merge(countMin: number, last: number = this.#files.at(-1)?.last ?? 0): Promise<boolean> {
    for (let hasMerged = false; ; hasMerged = true) {
      const candidates = this.#files.filter((file) => file.last <= last);
      const files = mergeable(candidates, countMin, this.#bytesMax);
      if (files.length === 0) return hasMerged;
      await this.#join(files);
    }
  }

  /** Forgets the files up to a log object, because a base follows it. */
  dropTo(number: number): void {
    this.#files = this.#files.filter(({ first }) => first > number);
  }

  async #join(files: readonly LogFile[]): Promise<void> {
    const { store, tools } = this.#archive;
    const contents: Uint8Array[] = [];
    for (let at = 0; at < files.length; at += READS_AT_ONCE) {
      const batch = files.slice(at, at + READS_AT_ONCE);
      const read = await Promise.all(batch.map(({ name }) => this.#archive.read(name)));
      for (const [i, bytes] of read.entries()) await this.#check(batch[i]!, bytes);
      contents.push(...read);
    }
    const [first, last] = [files[0]!.first, files.at(-1)!.last];
    const name = mergedName(this.#timeline, first, last);
    const bytes = await paced(tools, concatSteps(contents));
    await store.create(name, bytes);
    const merged = { name, first, last, bytes: bytes.length, modifiedMs: 0 };
    this.#files.splice(this.#files.indexOf(files[0]!), files.length, merged);
  }

  /** The small files are removed later, so nothing may be missing in the large one. */
  async #check(file: LogFile, bytes: Uint8Array): Promise<void> {
    const { tools } = this.#archive;
    try {
      await paced(tools, checkObjects(tools, file.name, bytes, file.last - file.first + 1));
    } catch (error) {
      this.#corrupt.add(file.name);
      this.#files = this.#files.filter((each) => each !== file);
      throw error;
    }
  }
}
