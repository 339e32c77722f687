/**
 * Keeps a timeline small and quick to restore: writes a base when one is due, joins small log objects
 * into large ones, and removes what is older than the archive must reach back.
 */
import { type Clock, type Logger, paced } from "../io/index.ts";
import type { ArchiveFiles } from "./archive-files.ts";
import { type BaseWriter, isBaseDue } from "./base-writer.ts";
import { checkObjects } from "./envelope.ts";
import { newestMark, wholeBase } from "./find-moment.ts";
import type { Base } from "./manifests.ts";
import {
  clusterOf,
  type Listing,
  type LogFile,
  mergedName,
  partsOf,
  proofsOf,
  timelineObject,
  timelinesOf,
} from "./names.ts";
import { crowded, mergeable, outdated, replaced } from "./retention.ts";
import { concatSteps } from "./slices.ts";
import type { Position } from "./timeline-end.ts";

const READS_AT_ONCE = 8;

export interface UpkeepParts {
  readonly archive: ArchiveFiles;
  readonly bases: BaseWriter;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Time for which the archive must reach back; 0 keeps everything. */
  readonly retentionMs: number;
  /** Small log objects from which a large one is made. */
  readonly objectsPerMerge: number;
  /** Maximum size of the large one. */
  readonly mergedBytes: number;
}

/** Time between two looks for what is too old, at most: each reads all manifests. */
const TIDY_MS_MAX = 3_600_000;

export class Upkeep {
  readonly #parts: UpkeepParts;
  #tidiedMs = Number.NEGATIVE_INFINITY;
  /** Log objects that cannot be merged. */
  readonly #damaged = new Set<string>();

  constructor(parts: UpkeepParts) {
    this.#parts = parts;
  }

  /** Maintains the timeline with this end. Returns what it did. */
  async run(end: Position): Promise<string[]> {
    const { timeline } = end;
    const { archive, bases, clock, retentionMs } = this.#parts;
    const done: string[] = [];
    const listing = await archive.listing(timeline, "base", "log", "merged", "takeover");
    const newest = await wholeBase(archive, timeline, listing.bases.toReversed());
    const { parts } = await archive.listing(timeline, partsOf(newest?.mark.index ?? 0));
    const before = { ...listing, parts };
    if (isBaseDue(before, newest, end.last.index, clock.wallMs(), bases.tookMs)) {
      if (await bases.write(end)) done.push("archived the database");
    }
    await removeLogs(archive, listing, replaced(listing));
    if (await this.#mergeLog(timeline, listing)) done.push("merged log objects");
    const nowMs = clock.monotonicMs();
    if (nowMs - this.#tidiedMs < Math.min(TIDY_MS_MAX, retentionMs / 100 || TIDY_MS_MAX))
      return done;
    this.#tidiedMs = nowMs;
    await this.#keepBeginning(end);
    const count = await this.#prune(timeline);
    if (count > 0) done.push(`removed ${count} outdated objects`);
    return done;
  }

  /** Writes the oldest small log objects as one. Returns false if there are too few. */
  async #mergeLog(timeline: string, { logs, merged }: Listing): Promise<boolean> {
    const { archive, objectsPerMerge, mergedBytes } = this.#parts;
    const whole = logs.filter(({ name }) => !this.#damaged.has(name));
    const files = mergeable({ logs: whole, merged }, objectsPerMerge, mergedBytes);
    if (files.length === 0) return false;
    const contents: Uint8Array[] = [];
    for (let at = 0; at < files.length; at += READS_AT_ONCE) {
      const names = files.slice(at, at + READS_AT_ONCE).map(({ name }) => name);
      const read = await Promise.all(names.map((name) => archive.read(name)));
      for (const [i, bytes] of read.entries()) await this.#check(names[i]!, bytes);
      contents.push(...read);
    }
    await archive.store.create(
      mergedName(timeline, files[0]!.first, files.at(-1)!.last),
      await paced(archive.tools, concatSteps(contents)),
    );
    return true;
  }

  /** The small objects go, so nothing may be missing in the large one. */
  async #check(name: string, bytes: Uint8Array): Promise<void> {
    const { tools } = this.#parts.archive;
    try {
      await paced(tools, checkObjects(tools, name, bytes));
    } catch (error) {
      this.#damaged.add(name);
      throw error;
    }
  }

  /** Without its beginning nobody finds a timeline, and a rule of the bucket may remove what is old. */
  async #keepBeginning({ timeline, last: start }: Position): Promise<void> {
    const { archive, clock, logger } = this.#parts;
    await archive.prepare();
    const begun = { clusterId: clusterOf(timeline), wallMs: clock.wallMs(), parent: "", start };
    const without = { replay: null, isComplete: false };
    if (!(await archive.createTimeline(timeline, { ...begun, ...without }))) return;
    logger.warn("something removes objects of the archive: look for rules that expire them", {
      archive: archive.store.url,
    });
  }

  /** Returns the number of removed objects. */
  async #prune(timeline: string): Promise<number> {
    const { archive, clock, retentionMs } = this.#parts;
    const listing = await archive.listing(timeline);
    const names = crowded(listing, await basesOf(archive, timeline, listing), clock.wallMs());
    for (const name of names) await archive.store.remove(name);
    if (retentionMs === 0) return names.length;
    const timelines = await archive.timelines(timelinesOf(clusterOf(timeline)));
    return names.length + (await pruneAll(archive, timelines, clock.wallMs() - retentionMs));
  }
}

/**
 * Removes what no moment since `keepFromMs` needs from the timelines of one cluster, oldest first.
 * Returns the number of removed objects.
 */
export async function pruneAll(
  archive: ArchiveFiles,
  timelines: readonly string[],
  keepFromMs: number,
): Promise<number> {
  let count = 0;
  for (const timeline of timelines) {
    // An older one may still grow: that of a cluster from which a copy was restored.
    const isOver = timeline !== timelines.at(-1) && (await endMs(archive, timeline)) < keepFromMs;
    count += isOver
      ? await removeTimeline(archive, timeline)
      : await prune(archive, timeline, keepFromMs);
  }
  return count;
}

/** Returns the time of the newest moment in a timeline. */
async function endMs(archive: ArchiveFiles, timeline: string): Promise<number> {
  const listing = await archive.listing(timeline);
  const base = await wholeBase(archive, timeline, listing.bases.toReversed());
  if (base === null) return (await archive.timeline(timeline)).wallMs;
  return (await newestMark(archive, listing, base)).wallMs;
}

/** Removes a timeline that ended before the kept time. */
async function removeTimeline(archive: ArchiveFiles, timeline: string): Promise<number> {
  const listing = await archive.listing(timeline);
  const { bases, parts, logs, merged } = listing;
  const proofs = await archive.store.list(proofsOf(timeline));
  for (const { name } of [...bases, ...parts, ...proofs]) await archive.store.remove(name);
  const count = await removeLogs(archive, listing, [...logs, ...merged]);
  await archive.store.remove(timelineObject(timeline));
  return bases.length + parts.length + proofs.length + count + 1;
}

async function prune(archive: ArchiveFiles, timeline: string, keepFromMs: number): Promise<number> {
  const listing = await archive.listing(timeline);
  const bases = await basesOf(archive, timeline, listing);
  const old = outdated(listing, bases, keepFromMs);
  for (const name of old.bases) await archive.store.remove(name);
  return old.bases.length + (await removeLogs(archive, listing, old.logs));
}

/**
 * Removes log objects, but not takeovers: an instance that was replaced may still find its way back
 * after a long time, and must find them.
 */
async function removeLogs(
  archive: ArchiveFiles,
  { takeovers }: Listing,
  files: readonly LogFile[],
): Promise<number> {
  let count = 0;
  for (const file of files) {
    if (file.first === file.last && takeovers.has(file.first)) continue;
    await archive.store.remove(file.name);
    count++;
  }
  return count;
}

/** Reads the manifests of all bases, oldest first. Damaged ones are left out, and go when they are too old. */
export async function basesOf(
  archive: ArchiveFiles,
  timeline: string,
  { bases }: Listing,
): Promise<Base[]> {
  const found = await Promise.all(bases.map((each) => wholeBase(archive, timeline, [each])));
  return found.filter((base) => base !== null);
}
