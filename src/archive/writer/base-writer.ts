/**
 * Writes bases: the database file in parts, and at last the manifest that makes them count. A restore
 * begins with one, so a base is due when the log since the last one is longer than the database.
 */
import {
  Backoff,
  type Clock,
  ObjectStoreError,
  paced,
  pause,
  type StoredObject,
} from "../../io/index.ts";
import type { ArchiveFiles } from "../format/archive-files.ts";
import { FormatVersion, ObjectKind, pacedDigestOf, sealObject } from "../format/envelope.ts";
import { type Base, encodeBase, NO_FILE, type StoredFile } from "../format/manifests.ts";
import { baseName, type Listing, partName } from "../format/names.ts";
import { forEachSlice } from "../format/slices.ts";
import { logAfter } from "../timeline/log-files.ts";
import type { FileImage, LogSource } from "../timeline/log-source.ts";
import { endOfTimeline, type Position } from "../timeline/timeline-end.ts";
import { bufferSizes } from "./buffer-sizes.ts";

const PART_BYTES = 4 << 20;
/** Log after which a base is due, however small the database is. */
const LOG_BYTES_MIN = 64 << 20;
const SALT_BYTES = 32;
/** Time between two looks whether the database is new enough. */
const APPLY_MS = 10;
/** Time between two looks whether the log has the last entry of the database, and time for it to get there. */
const LOG_MS = 500;
const LOG_MS_MAX = 600_000;
const RETRY_MS = 250;
const RETRY_MS_MAX = 10_000;
const ATTEMPTS_MAX = 6;

const DAY_MS = 86_400_000;

/** Least time between two bases under a heavy load: this, and a multiple of what the last one took. */
const REST_MS = 60_000;
const RESTS_PER_WORK = 20;
/** Applying an entry takes a restore as long as this part of a database does. */
const BYTES_PER_ENTRY = 500;

/**
 * Whether a restore would spend more time on the log since the newest base than on the database, or
 * the base is a day old. `lastIndex` is the end of the archived log, `tookMs` the duration of the last base.
 */
export function isBaseDue(
  listing: Listing,
  newest: Base | null,
  lastIndex: number,
  nowMs: number,
  tookMs = 0,
): boolean {
  if (newest === null) return true;
  const { mark, logNumber, sizeBytes } = newest;
  // A clock that was years ahead must not keep others from writing a base for as long.
  const ageMs = Math.abs(nowMs - mark.wallMs);
  const entries = lastIndex - mark.index;
  if (ageMs < Math.max(REST_MS, RESTS_PER_WORK * tookMs) || entries <= 0) return false;
  const sizeOf = (files: readonly StoredObject[]): number =>
    files.reduce((sum, { bytes }) => sum + bytes, 0);
  const baseBytes = sizeOf(listing.parts.filter(({ index }) => index === mark.index));
  const { files } = logAfter(listing, logNumber);
  const logBytes = sizeOf(files);
  return (
    ageMs > DAY_MS ||
    logBytes > Math.max(baseBytes, LOG_BYTES_MIN) ||
    entries * BYTES_PER_ENTRY > Math.max(sizeBytes, LOG_BYTES_MIN)
  );
}

export type BaseSource = Pick<LogSource, "applied" | "openIndex" | "openDatabase" | "replay">;

export interface BaseOptions {
  /** Called with the base's entry once all parts are stored. */
  readonly beforeManifest?: (index: number) => Promise<void>;
  /** Whether the timeline belongs to a restored cluster that was not promoted. */
  readonly isOfCopy?: boolean;
}

export class BaseWriter {
  readonly #archive: ArchiveFiles;
  readonly #source: BaseSource;
  readonly #clock: Clock;
  readonly #uploads: number;
  #images: FileImage[] = [];
  /** Duration of the last base; 0 before the first. */
  tookMs = 0;
  /** Last entry of the database that is being archived; 0 if there is none. The base waits for its log. */
  index = 0;
  #isStopped = false;

  constructor(
    archive: ArchiveFiles,
    source: BaseSource,
    clock: Clock,
    uploads: number = bufferSizes().uploads,
  ) {
    this.#uploads = uploads;
    this.#archive = archive;
    this.#source = source;
    this.#clock = clock;
  }

  /**
   * Returns false if it was stopped, or replaced. `end` is the end of the archived log.
   */
  async write(
    end: Position,
    { beforeManifest, isOfCopy = false }: BaseOptions = {},
  ): Promise<boolean> {
    const { timeline, number: logNumber, last } = end;
    // The log after `end` must continue the database, so that has to reach as far.
    while (this.#source.applied().index < last.index && !this.#isStopped)
      await pause(this.#clock, APPLY_MS);
    if (this.#isStopped) return false;
    const checkpoint = this.#source.openIndex();
    if (checkpoint !== null) this.#images.push(checkpoint);
    const image = await this.#source.openDatabase();
    this.#images.push(image);
    const { appliedIndex: index } = image;
    // Taken after the state, so that the base never claims to be older than it is.
    const { revision } = this.#source.applied();
    // A step of the clock is recorded only with the next entry, so it would not cover this base.
    const earliestMs = index === last.index ? (end.wallMs ?? 0) : 0;
    const mark = { wallMs: Math.max(this.#clock.wallMs(), earliestMs), index, revision };
    this.index = index;
    const startMs = this.#clock.monotonicMs();
    const salt = new Uint8Array(SALT_BYTES);
    this.#archive.tools.random.fill(salt);
    try {
      const upload = (file: FileImage) => this.#uploadParts(timeline, index, file, salt);
      const base = {
        mark,
        logNumber,
        partBytes: PART_BYTES,
        salt,
        ...(await upload(image)),
        index: checkpoint === null ? NO_FILE : await upload(checkpoint),
        replay: this.#source.replay,
      };
      if (!(await this.#isArchived(end, index))) return false;
      await beforeManifest?.(index);
      const version = isOfCopy ? FormatVersion.copy : FormatVersion.plain;
      await this.#create(ObjectKind.base, baseName(timeline, index), encodeBase(base), version);
      this.tookMs = this.#clock.monotonicMs() - startMs;
      return true;
    } finally {
      this.index = 0;
      this.#closeImages();
    }
  }

  /**
   * Waits until the log has the last entry of the database. It never gets there if another instance took the
   * cluster over meanwhile: then the database has writes that the cluster lost.
   */
  async #isArchived({ timeline, epoch }: Position, index: number): Promise<boolean> {
    const untilMs = this.#clock.monotonicMs() + LOG_MS_MAX;
    while (!this.#isStopped && this.#clock.monotonicMs() < untilMs) {
      const end = await this.#repeat(() => endOfTimeline(this.#archive, timeline));
      if (end.epoch !== epoch) return false;
      if (end.last.index >= index) return true;
      await pause(this.#clock, LOG_MS);
    }
    return false;
  }

  /** Releases the database at once. Uploads under way end later. */
  stop(): void {
    this.#isStopped = true;
    this.#closeImages();
  }

  #closeImages(): void {
    for (const image of this.#images.splice(0)) image.close();
  }

  async #uploadParts(
    timeline: string,
    index: number,
    image: FileImage,
    salt: Uint8Array,
  ): Promise<StoredFile> {
    const { totalBytes: sizeBytes } = image;
    const digests: Uint8Array[] = new Array(Math.ceil(sizeBytes / PART_BYTES));
    let next = 0;
    // Parts are read one after the other, because a database verifies its pages in sequence.
    let reading: Promise<Uint8Array | null> = Promise.resolve(null);
    const upload = async (): Promise<void> => {
      while (next < digests.length) {
        const number = next++;
        reading = reading.then(() => this.#readPart(image, number * PART_BYTES));
        const part = await reading;
        if (part === null) return;
        const digest = await pacedDigestOf(this.#archive.tools, salt, part);
        digests[number] = digest;
        await this.#create(ObjectKind.part, partName(timeline, index, digest), part);
      }
    };
    const stopAll = (error: unknown): never => {
      next = digests.length;
      throw error;
    };
    const uploads = Array.from({ length: this.#uploads }, () => upload().catch(stopAll));
    // All of them end before the image is closed.
    await Promise.allSettled(uploads);
    await Promise.all(uploads);
    return { sizeBytes, digests };
  }

  /** Reads a part in slices, with other work in between. Returns null after `stop`. */
  async #readPart(image: FileImage, start: number): Promise<Uint8Array | null> {
    const part = new Uint8Array(Math.min(PART_BYTES, image.totalBytes - start));
    const reading = forEachSlice([part], (slice, at) => {
      if (!this.#isStopped) image.readAt(start + at, slice);
    });
    await paced(this.#archive.tools, reading);
    return this.#isStopped ? null : part;
  }

  /** An object that exists already is as good: an earlier try or another member wrote it. */
  async #create(kind: number, name: string, content: Uint8Array, version?: number): Promise<void> {
    const { store, tools } = this.#archive;
    const { bytes } = await sealObject(tools, kind, content, version);
    await this.#repeat(() => store.create(name, bytes));
  }

  /** A short outage must not cost the whole base, so this retries for longer than the store does. */
  async #repeat<Result>(call: () => Promise<Result>): Promise<Result> {
    const backoff = new Backoff(RETRY_MS, this.#archive.tools.random);
    for (let attempt = 1; ; attempt++) {
      try {
        return await call();
      } catch (error) {
        const isTransient = error instanceof ObjectStoreError && error.isTransient;
        if (!isTransient || attempt === ATTEMPTS_MAX || this.#isStopped) throw error;
        await pause(this.#clock, backoff.nextMs(RETRY_MS_MAX));
      }
    }
  }
}
