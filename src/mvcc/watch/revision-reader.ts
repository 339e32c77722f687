/**
 * Reads one watcher's events of a large revision from history, one encoded part at a time. Readers
 * share a bounded cache, so that many watchers of one range read and encode each chunk once.
 */
import { budget, type Steps } from "../../base/budget.ts";
import { concatBytes, latin1Text } from "../../base/bytes.ts";
import type { ChangeEvent } from "../types.ts";
import { EventWindow } from "./event-window.ts";
import { CHUNK_BYTES_MAX, type Chunk, type LargeRevision } from "./large-revision.ts";
import type { PinnedHistory } from "./pinned-history.ts";
import type { Watcher } from "./watcher.ts";

/** Size of each of the caches. */
const CACHE_BYTES_MAX = 8 << 20;
/** Approximate memory of a cached part or event, apart from its data. */
const OVERHEAD_BYTES = 400;

/** Units of the budget for finding a row. */
const SEEK_UNITS = 2;
/** Number of events above which those of a part are joined, so that they are cheap to keep and to queue. */
const SEPARATE_EVENTS_MAX = 32;

export interface EventPart {
  /** Whole `events` fields of a WatchResponse. */
  readonly pieces: readonly Uint8Array[];
  readonly byteCount: number;
  readonly eventCount: number;
  /** Sub at which the next part starts. */
  readonly nextSub: number;
}

/** Map that drops its oldest entries when it exceeds its size. */
class BoundedCache<Value> {
  readonly #entries = new Map<string, { readonly value: Value; readonly bytes: number }>();
  #bytes = 0;

  get(name: string): Value | undefined {
    return this.#entries.get(name)?.value;
  }

  add(name: string, value: Value, bytes: number): void {
    if (this.#entries.has(name)) return;
    this.#entries.set(name, { value, bytes });
    this.#bytes += bytes;
    if (this.#bytes <= CACHE_BYTES_MAX) return;
    // Several entries are dropped at once, because each new iterator first skips the deleted ones.
    for (const [oldest, entry] of this.#entries) {
      if (this.#bytes <= CACHE_BYTES_MAX * 0.75) return;
      this.#entries.delete(oldest);
      this.#bytes -= entry.bytes;
    }
  }

  delete(name: string): void {
    this.#bytes -= this.#entries.get(name)?.bytes ?? 0;
    this.#entries.delete(name);
  }
}

/** Encoding of a part, which every reader that needs the part helps to finish. */
interface PartJob {
  readonly steps: Steps<EventPart | null>;
  result: EventPart | null | undefined;
}

export class ChunkCache {
  /** Number of readers so far. Parts are not kept for a single one, which would only make garbage. */
  readerCount = 0;
  /** Encoded parts of chunks that lie entirely inside the range of a watcher. */
  readonly parts = new BoundedCache<EventPart>();
  /** Such parts that are still being encoded. */
  readonly jobs = new BoundedCache<PartJob>();
  /** Events of unsorted chunks, from which each watcher selects. Sorted ones are bisected instead. */
  readonly windows = new BoundedCache<EventWindow>();
}

export class RevisionReader {
  readonly #source: PinnedHistory;
  readonly #cache: ChunkCache;
  readonly #large: LargeRevision;
  readonly #watcher: Watcher;
  readonly #withPrevious: boolean;
  #chunkIndex = 0;
  #sub = 0;

  constructor(source: PinnedHistory, cache: ChunkCache, large: LargeRevision, watcher: Watcher) {
    this.#source = source;
    this.#cache = cache;
    cache.readerCount++;
    this.#large = large;
    this.#watcher = watcher;
    this.#withPrevious =
      watcher.withPrevious &&
      (watcher.pin !== null || large.revision > source.store.compactRevision());
  }

  /** True if a compaction has removed the previous values, but left the events. */
  get hasLostOnlyPrevious(): boolean {
    return (
      this.#withPrevious && this.#large.revision === this.#source.compactRevisionFor(this.#watcher)
    );
  }

  get #isCompacted(): boolean {
    const oldestNeeded = this.#large.revision - Number(this.#withPrevious);
    return oldestNeeded < this.#source.compactRevisionFor(this.#watcher);
  }

  rewind(): void {
    this.#chunkIndex = 0;
    this.#sub = 0;
  }

  /** Returns the next part, which has at least one event and lacks no previous value. */
  *next(): Steps<EventPart | "end" | "compacted"> {
    for (;;) {
      const index = this.#large.findChunk(this.#chunkIndex, this.#watcher);
      if (index < 0) return "end";
      if (this.#isCompacted) return "compacted";
      const chunk = this.#large.chunks[index]!;
      const part = yield* this.#part(chunk, Math.max(this.#sub, chunk.firstSub));
      if (part === null || this.#isCompacted) return "compacted";
      this.#sub = part.nextSub;
      this.#chunkIndex = part.nextSub > chunk.lastSub ? index + 1 : index;
      budget.spend(1);
      if (budget.isSpent()) yield;
      if (part.eventCount > 0) return part;
    }
  }

  /** Returns the part of the chunk that starts at `sub`, or null if the revision is compacted. */
  *#part(chunk: Chunk, sub: number): Steps<EventPart | null> {
    const { start, end } = this.#watcher;
    const isCovered = end !== null && start <= chunk.lowestKey && chunk.highestKey < end;
    if (!isCovered) return yield* this.#encode(chunk, sub, false);
    const { parts, jobs } = this.#cache;
    const variant = this.#watcher.variant(this.#withPrevious);
    const name = `${this.#large.revision} ${sub} ${chunk.lastSub} ${variant}`;
    const known = parts.get(name);
    if (known !== undefined) return known;
    const job = jobs.get(name) ?? { steps: this.#encode(chunk, sub, true), result: undefined };
    jobs.add(name, job, CHUNK_BYTES_MAX);
    while (job.result === undefined) {
      const step = job.steps.next();
      if (!step.done) {
        yield;
        continue;
      }
      job.result = step.value;
      jobs.delete(name);
      if (step.value === null || this.#cache.readerCount === 1) break;
      parts.add(name, step.value, step.value.byteCount + OVERHEAD_BYTES);
    }
    return job.result;
  }

  *#encode(chunk: Chunk, sub: number, isCovered: boolean): Steps<EventPart | null> {
    const watcher = this.#watcher;
    const { revision } = this.#large;
    const { windows } = this.#cache;
    const name = `${revision} ${chunk.firstSub} ${chunk.lastSub}`;
    let window = chunk.isSorted ? undefined : windows.get(name);
    if (window === undefined) {
      let firstSub = chunk.isSorted ? sub : chunk.firstSub;
      if (chunk.isSorted && chunk.lowestKey < watcher.start) {
        firstSub = yield* this.#firstInRange(sub, chunk.lastSub);
      }
      const events = yield* this.#read(firstSub, chunk.lastSub, chunk.isSorted && !isCovered);
      if (events === null) return null;
      window = new EventWindow(this.#source, events, CHUNK_BYTES_MAX);
    }
    const selection = window.select(watcher, revision, sub, this.#withPrevious);
    while (selection !== null && !selection.encode()) yield;
    window.dropEncodings();
    const fields = selection?.fields ?? [];
    const part = {
      pieces: fields.length > SEPARATE_EVENTS_MAX ? [concatBytes(fields)] : fields,
      byteCount: selection?.byteCount ?? 0,
      eventCount: fields.length,
      nextSub: selection?.rest?.sub ?? chunk.lastSub + 1,
    };
    if (!chunk.isSorted && !isCovered) windows.add(name, window, memoryOf(window));
    return part;
  }

  /** Bisects ascending keys. Returns the first sub whose key is not below the watcher's range. */
  *#firstInRange(firstSub: number, lastSub: number): Steps<number> {
    let low = firstSub;
    let high = lastSub + 1;
    while (low < high) {
      const middle = Math.floor((low + high) / 2);
      let isBelow = false;
      this.#source.readChanges(this.#large.revision, middle, ({ key }): boolean => {
        isBelow = latin1Text(key) < this.#watcher.start;
        return false;
      });
      if (isBelow) low = middle + 1;
      else high = middle;
      budget.spend(SEEK_UNITS);
      if (budget.isSpent()) yield;
    }
    return low;
  }

  /** Reads events up to `lastSub`, or with `stopsAtEnd` up to the end of the watcher's range. */
  *#read(firstSub: number, lastSub: number, stopsAtEnd: boolean): Steps<ChangeEvent[] | null> {
    const { revision } = this.#large;
    const end = this.#watcher.end ?? `${this.#watcher.start}\0`;
    const events: ChangeEvent[] = [];
    let sub = firstSub;
    const visit = (event: ChangeEvent): boolean => {
      const isInside =
        event.revision === revision &&
        event.sub <= lastSub &&
        !(stopsAtEnd && latin1Text(event.key) >= end);
      if (isInside) events.push(event);
      sub = isInside ? event.sub + 1 : lastSub + 1;
      return sub <= lastSub && !budget.isSpent();
    };
    for (;;) {
      const outcome = this.#source.readChanges(revision, sub, visit);
      if (outcome === "compacted") return null;
      if (outcome === "end" || sub > lastSub) return events;
      yield;
    }
  }
}

function memoryOf({ events }: EventWindow): number {
  let bytes = 0;
  for (const { key, kv } of events) bytes += kv.length + key.length + OVERHEAD_BYTES;
  return bytes;
}
