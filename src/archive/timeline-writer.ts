/**
 * Writes the log of a cluster to its timeline, object after object. An object is created only if its
 * number is free. If another member was faster, its object holds the same entries, so this one goes
 * on after them: a change of leaders needs no lock.
 */

import { equalBytes } from "../base/bytes.ts";
import type { Entry } from "../raft/index.ts";
import type { ArchiveFiles } from "./archive-files.ts";
import { ArchiveProblem, MissingObject } from "./archive-problem.ts";
import { digestOf } from "./envelope.ts";
import type { EntryIdentity, Mark, Takeover } from "./log-object.ts";
import type { LogSource } from "./log-source.ts";
import { logName, nextTimeline, timelinesOf } from "./names.ts";
import { appendObject, BEGINNING, endAfter, endOfTimeline, type Position } from "./timeline-end.ts";

/** Part of a timeline that an instance wrote. It is kept beside the data, for the next start. */
export interface Epoch {
  readonly timeline: string;
  readonly epoch: number;
}

/** The cluster has no leader, or this member cannot reach it. */
export class NoLeader extends Error {
  override name = "NoLeader";
}

/** Another instance took this cluster over, so this one must acknowledge nothing more. */
export class TakenOver extends Error {
  override name = "TakenOver";

  /** `takeover` is null if its object is gone. */
  constructor(takeover: Takeover | null) {
    const who = takeover?.host ?? "another instance";
    const time = takeover === null ? "" : ` at ${new Date(takeover.wallMs).toISOString()}`;
    super(`${who} took this cluster over from the archive${time}`);
  }
}

export class TimelineWriter {
  /** Null until the archive was looked at, and after a surprise there. */
  position: Position | null = null;
  readonly #archive: ArchiveFiles;
  readonly #source: LogSource;
  #own: Epoch | null;
  readonly #isSynced: boolean;
  readonly #objectBytes: number;

  /**
   * `own` is the epoch that this instance began or continued; null if it did neither. `isSynced`
   * says that nothing is acknowledged before it is archived.
   */
  constructor(
    archive: ArchiveFiles,
    source: LogSource,
    own: Epoch | null,
    isSynced: boolean,
    objectBytes: number,
  ) {
    this.#objectBytes = objectBytes;
    this.#isSynced = isSynced;
    this.#archive = archive;
    this.#source = source;
    this.#own = own;
  }

  /** Finds the end of the timeline that this member's log continues. Returns null for none. */
  async locate(): Promise<Position | null> {
    const timelines = await this.#archive.timelines(timelinesOf(this.#source.clusterId));
    for (const timeline of timelines.reverse()) {
      const end = await endOfTimeline(this.#archive, timeline);
      if (!(await this.#continues(end))) continue;
      this.#own = { timeline, epoch: end.epoch };
      this.position = end;
      return end;
    }
    return null;
  }

  /** Begins a timeline after the newest committed entry. Returns null if another member did so. */
  async begin(wallMs: number): Promise<Position | null> {
    const { clusterId } = this.#source;
    const [entry] = (await this.#source.read(this.#source.committed() - 1, 1)) ?? [];
    if (entry === undefined) return null;
    const timelines = await this.#archive.timelines(timelinesOf(clusterId));
    const parent = timelines.at(-1) ?? "";
    const timeline = nextTimeline(clusterId, parent);
    const start = this.#identityOf(entry);
    const begun = { clusterId, wallMs, parent, start, replay: null, isComplete: false };
    if (!(await this.#archive.createTimeline(timeline, begun))) return null;
    this.position = { timeline, ...BEGINNING, last: start };
    this.#own = { timeline, epoch: this.position.epoch };
    return this.position;
  }

  /**
   * Writes the next object. Returns false if there is nothing to write, or the log does not
   * continue the archived one; `position` is null then. `isLast` says that nothing more will be
   * acknowledged. Throws TakenOver.
   */
  async write(marks: readonly Mark[], isLast = false): Promise<boolean> {
    const { position } = this;
    if (position === null) return false;
    const isNews = this.#source.committed() > position.last.index;
    const entries = isNews ? await this.#source.read(position.last.index, this.#objectBytes) : [];
    if (entries === null) this.position = null;
    if (entries === null) return false;
    const newest = entries.at(-1);
    const last = newest === undefined ? position.last : this.#identityOf(newest);
    const known = marks.filter(({ index }) => index <= last.index);
    // The first instance may start again, and serve, while the archive does not answer.
    const mayEnd = this.#isSynced || (isLast && position.epoch > 0);
    const isLeft = isLast && ((mayEnd && !position.isComplete) || known.length > 0);
    if (newest === undefined && !isLeft) return false;
    // Nothing is acknowledged before it is applied.
    const isComplete = mayEnd && last.index >= this.#source.applied().index;
    const end = await appendObject(this.#archive, position, {
      epoch: position.epoch,
      isComplete,
      takeover: null,
      last,
      entries,
      marks: known,
    });
    if (end === null) {
      const found = await this.look();
      if (found !== null || this.position === null) return found !== null;
      const name = logName(position.timeline, position.number + 1);
      throw new ArchiveProblem(`${name} is there and cannot be read`);
    }
    this.position = end;
    return true;
  }

  /**
   * Checks whether another member or instance wrote the next object, and continues after it.
   * Returns null if there is none, or if it is of another log. Throws TakenOver.
   */
  async look(): Promise<Position | null> {
    const { position } = this;
    if (position === null) return null;
    const { timeline, number } = position;
    const name = logName(timeline, number + 1);
    const bytes = await this.#archive.store.read(name);
    if (bytes === null) return null;
    const file = { name, first: number + 1, last: number + 1, bytes: bytes.length, modifiedMs: 0 };
    for await (const object of this.#archive.logObjects(file, bytes)) {
      if (object.takeover !== null) throw new TakenOver(object.takeover);
      const end = endAfter(timeline, object);
      this.position = (await this.#continues(end)) ? end : null;
    }
    return this.position;
  }

  /**
   * Whether this member's log continues an archived one. It does if it holds the last entry, or if
   * this instance took the cluster over and nobody else did since. Throws TakenOver if somebody did.
   */
  async #continues({ timeline, epoch, last }: Position): Promise<boolean> {
    const { index, term, digest } = last;
    const own = this.#own;
    const isOwn = own?.timeline === timeline;
    if (isOwn && epoch > own.epoch) {
      throw new TakenOver(await this.#takeoverOf(timeline, epoch));
    }
    // Nothing is archived yet of the cluster that this instance began.
    if (index === 0) return isOwn;
    // The entry was committed before it was archived. So once this member is up to date, an entry
    // that it does not have is one of another cluster.
    const isAhead = index > this.#source.committed();
    if (isAhead && !(await this.#source.catchUp())) throw new NoLeader("no leader answers");
    if (index > this.#source.committed()) return false;
    const [entry] = (await this.#source.read(index - 1, 1)) ?? [];
    if (entry?.index !== index) {
      // The log of an instance that took over begins later, or was trimmed while the archive was away.
      return isOwn && epoch > 0 && (await this.#source.read(index, 1)) !== null;
    }
    if (entry.term !== term) return false;
    return equalBytes(digestOf(this.#archive.tools, entry.data), digest);
  }

  async #takeoverOf(timeline: string, epoch: number): Promise<Takeover | null> {
    const file = {
      name: logName(timeline, epoch),
      first: epoch,
      last: epoch,
      bytes: 0,
      modifiedMs: 0,
    };
    try {
      const [object] = await this.#archive.log(file);
      return object!.takeover;
    } catch (error) {
      if (error instanceof MissingObject) return null;
      throw error;
    }
  }

  #identityOf({ index, term, data }: Entry): EntryIdentity {
    return { index, term, digest: digestOf(this.#archive.tools, data) };
  }
}
