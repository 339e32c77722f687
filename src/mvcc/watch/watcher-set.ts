/**
 * Watchers of one client stream: creates and cancels them, and tells how far the whole stream is.
 */
import { assert } from "../../base/assert.ts";
import { isOpenEnd, latin1Text } from "../../base/bytes.ts";
import { OPEN_END } from "./interval-map.ts";
import { RevisionQueue } from "./revision-queue.ts";
import { Watcher, type WatcherRequest, type WatchId, type WatchSink } from "./watcher.ts";

/** Reason why a watcher cannot be created. */
export type CreateProblem = "negative-revision" | "empty-range" | "duplicate-id";

/** Part of the hub that a stream needs. */
export interface WatcherSetHub {
  /** Newest revision that all synced watchers were told. */
  readonly revision: number;
  /** Newest revision of the store. */
  readonly storeRevision: number;
  /** Adds a new watcher, synced or catching up. */
  admit(watcher: Watcher): void;
  /** Removes a watcher. */
  dismiss(watcher: Watcher): void;
  /** Cancels a watcher as compacted. */
  compacted(watcher: Watcher, compactRevision: number): void;
  /** Serves the watchers of a stream that are behind, if it has room. */
  resume(set: WatcherSet): void;
  finishLarge(watcher: Watcher, eventCount: number | null): void;
  /** Removes a closed stream and all its watchers. */
  forget(set: WatcherSet): void;
}

export class WatcherSet {
  readonly sink: WatchSink;
  readonly watchers = new Map<WatchId, Watcher>();
  readonly behind = new RevisionQueue();
  /** Number of synced watchers, which the hub counts. */
  syncedCount = 0;
  /** Revision of the newest response with events. Progress is never reported below it. */
  sentRevision = 0;
  readonly #hub: WatcherSetHub;
  /** Next automatic id. An id is never used again. */
  #nextId = 0;
  /**
   * Watchers that begin at a future revision. Those that were reached are removed when progress is
   * asked for, so that frequent requests cost little.
   */
  readonly #future = new Set<Watcher>();
  #closed = false;

  constructor(hub: WatcherSetHub, sink: WatchSink) {
    this.#hub = hub;
    this.sink = sink;
  }

  get isWritable(): boolean {
    return !this.#closed && this.sink.writable;
  }

  /** Returns whether a response with this many bytes of events may be sent now. */
  admits(byteCount: number): boolean {
    return this.isWritable && (this.sink.admits?.(byteCount) ?? true);
  }

  /**
   * Creates a watcher. Sends nothing before it returns, so that the answer "created" comes before
   * the first event. The checks are in etcd's order.
   */
  create(request: WatcherRequest): Watcher | CreateProblem {
    assert(!this.#closed, "create on a closed watch stream");
    assert(request.key.length > 0, "a watch needs a key");
    const { startRevision, rangeEnd } = request;
    if (startRevision < 0) return "negative-revision";
    const start = latin1Text(request.key);
    let end: string | null = null;
    if (isOpenEnd(rangeEnd)) end = OPEN_END;
    else if (rangeEnd.length > 0) {
      end = latin1Text(rangeEnd);
      if (end <= start) return "empty-range";
    }
    const id = this.#chooseId(request.id);
    if (id === null) return "duplicate-id";
    // "From now on" is after all that was committed, even if the hub was not told of it yet.
    const nextRevision = startRevision === 0 ? this.#hub.storeRevision + 1 : startRevision;
    const watcher = new Watcher(this, id, start, end, nextRevision, request);
    this.watchers.set(id, watcher);
    if (startRevision > this.#hub.revision) this.#future.add(watcher);
    this.#hub.admit(watcher);
    return watcher;
  }

  /** Returns whether there was such a watcher. */
  cancel(id: WatchId): boolean {
    const watcher = this.watchers.get(id);
    if (watcher === undefined || this.#closed) return false;
    this.watchers.delete(id);
    this.#future.delete(watcher);
    this.#hub.dismiss(watcher);
    return true;
  }

  /** Cancels the watchers that need a revision below `compactRevision`. None may be receiving a large revision. */
  cancelBelow(compactRevision: number): void {
    for (const watcher of this.watchers.values()) {
      const isActive = watcher.state === "synced" || watcher.state === "behind";
      if (isActive && watcher.nextRevision < compactRevision) {
        this.#hub.compacted(watcher, compactRevision);
      }
    }
  }

  /**
   * Returns the revision up to which every watcher of this stream has got everything. Returns null
   * if there are no watchers, or if one of them is not synced, begins later, or is being told of a
   * transaction. It is the hub's revision, because the store may have events of which the hub was
   * not told yet (etcd#15220).
   */
  progressRevision(): number | null {
    const { size } = this.watchers;
    if (size === 0 || this.syncedCount < size) return null;
    const { revision } = this.#hub;
    if (revision < this.sentRevision) return null;
    for (const watcher of this.#future) {
      if (watcher.startRevision > revision) return null;
      this.#future.delete(watcher);
    }
    return revision;
  }

  /** Returns the revision for a progress notice of one watcher, or null. */
  watcherProgressRevision(watcher: Watcher): number | null {
    const { revision } = this.#hub;
    return revision >= this.sentRevision && this.#hasProgressed(watcher) ? revision : null;
  }

  /** Continues with the watchers that are behind, because the sink is writable again. */
  drained(): void {
    this.#hub.resume(this);
  }

  /**
   * Ends a call of `deliverLarge`. `eventCount` is the number of events that were sent, or null if
   * nothing was sent because a compaction interfered. The hub then tries again or cancels the watcher.
   */
  finishLarge(watcher: Watcher, eventCount: number | null): void {
    this.#hub.finishLarge(watcher, eventCount);
  }

  /** Ends all watchers. Nothing is sent any more. */
  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#future.clear();
    this.#hub.forget(this);
  }

  #hasProgressed(watcher: Watcher): boolean {
    return watcher.state === "synced" && this.#hub.revision >= watcher.startRevision;
  }

  #chooseId(wanted: WatchId): WatchId | null {
    if (wanted !== 0) return this.watchers.has(wanted) ? null : wanted;
    while (this.watchers.has(this.#nextId)) this.#nextId++;
    return this.#nextId++;
  }
}
