/** Joins small log objects into larger files, so that a restore needs few requests. */
import { paced } from "../../io/index.ts";
import type { ArchiveFiles } from "../format/archive-files.ts";
import { isDamage, MissingObject } from "../format/archive-problem.ts";
import { maintenanceWindow } from "../format/buffer-sizes.ts";
import { type Listing, type LogFile, mergedName } from "../format/names.ts";
import { concatSteps } from "../format/slices.ts";
import { mergeable } from "../retention/retention.ts";
import { logAfter } from "../timeline/log-files.ts";

const READS_AT_ONCE = 8;

export class LogMerger {
  readonly #archive: ArchiveFiles;
  readonly #bytesMax: number;
  readonly #onCorrupt: (reason: string) => void;
  #timeline = "";
  /** Files of the log since the latest base, in order. No file spans a base, so each expires in time. */
  #files: LogFile[] = [];
  /** Names of the files that cannot be merged. */
  readonly #corrupt = new Set<string>();
  /** Number of a log object after which a base may continue; 0 if there is none. */
  #boundary = 0;
  /** Files that were created since the boundary was set, which a listing may not have. */
  #created: LogFile[] = [];
  /** Ends after the last of the merges that are running or waiting; null if there is none. */
  #merging: Promise<unknown> | null = null;

  constructor(archive: ArchiveFiles, bytesMax: number, onCorrupt: (reason: string) => void) {
    this.#archive = archive;
    this.#bytesMax = bytesMax;
    this.#onCorrupt = onCorrupt;
  }

  /** Takes the files after log object `after` from a listing, and keeps those added since. */
  refresh(timeline: string, listing: Listing, after: number): void {
    const merged = [...listing.merged, ...this.#created];
    const listed = logAfter({ ...listing, merged }, after).files;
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

  /** Keeps the files up to a log object apart from the later ones, until `releaseBoundary`. */
  holdBoundary(number: number): void {
    this.#boundary = number;
  }

  releaseBoundary(): void {
    this.#boundary = 0;
    this.#created = [];
  }

  isDue(countMin: number): boolean {
    return this.#next(this.#files, countMin).length > 0;
  }

  isMerging(): boolean {
    return this.#merging !== null;
  }

  /** Merges the files that are known at the call, after any merge that is running. */
  async merge(countMin: number): Promise<void> {
    const last = this.#files.at(-1)?.last ?? 0;
    const start = (): Promise<void> => this.#mergeUpTo(last, countMin);
    const merging = this.#merging?.then(start, start) ?? start();
    this.#merging = merging;
    try {
      await merging;
    } finally {
      if (this.#merging === merging) this.#merging = null;
    }
  }

  async #mergeUpTo(last: number, countMin: number): Promise<void> {
    for (;;) {
      const candidates = this.#files.filter((file) => file.last <= last);
      const files = this.#next(candidates, countMin);
      if (files.length === 0) return;
      await this.#join(files);
    }
  }

  /** The files before the boundary cannot become more, so any two of them are merged. */
  #next(files: readonly LogFile[], countMin: number): LogFile[] {
    // A merge holds its files twice, once as they were downloaded and once joined.
    const bytesMax = Math.min(this.#bytesMax, maintenanceWindow(this.#archive.tools) / 2);
    const before = files.filter(({ last }) => last <= this.#boundary);
    const closed = mergeable(before, 2, bytesMax);
    if (closed.length > 0) return closed;
    return mergeable(files.slice(before.length), countMin, bytesMax);
  }

  /** Forgets the files up to a log object, because a base follows it. */
  dropTo(number: number): void {
    this.#files = this.#files.filter(({ first }) => first > number);
  }

  async #join(files: readonly LogFile[]): Promise<void> {
    const { store, tools } = this.#archive;
    const timeline = this.#timeline;
    const contents: Uint8Array[] = [];
    for (let at = 0; at < files.length; at += READS_AT_ONCE) {
      const batch = files.slice(at, at + READS_AT_ONCE);
      contents.push(...(await Promise.all(batch.map((file) => this.#readIntact(file)))));
    }
    const [first, last] = [files[0]!.first, files.at(-1)!.last];
    const name = mergedName(timeline, first, last);
    const bytes = await paced(tools, concatSteps(contents));
    await store.create(name, bytes);
    const merged = { name, first, last, bytes: bytes.length, modifiedMs: 0 };
    if (timeline !== this.#timeline) return;
    if (this.#boundary > 0) this.#created.push(merged);
    // A listing or a base may have changed the known files in the meantime.
    const isInside = (file: LogFile): boolean => file.first >= first && file.last <= last;
    const at = this.#files.findIndex(isInside);
    if (at >= 0) this.#files.splice(at, this.#files.filter(isInside).length, merged);
  }

  /** The small files are removed later, so nothing may be missing in the large one. */
  async #readIntact(file: LogFile): Promise<Uint8Array> {
    try {
      return await this.#archive.checkedLog(file);
    } catch (error) {
      if (!isDamage(error) || error instanceof MissingObject) throw error;
      this.#corrupt.add(file.name);
      // A file that is no longer known lies before a later base, or in another timeline.
      if (this.#files.some(({ name }) => name === file.name)) this.#onCorrupt(error.message);
      this.#files = this.#files.filter(({ name }) => name !== file.name);
      throw error;
    }
  }
}
