/** Watcher of a stream, and the interface through which its stream gets events. */
import type { EventSelection } from "./event-selection.ts";
import type { SharedPin } from "./pinned-history.ts";
import type { RevisionReader } from "./revision-reader.ts";
import type { WatcherSet } from "./watcher-set.ts";

/** 64-bit id of a watcher. It is a bigint only if it is not a safe integer. */
export type WatchId = number | bigint;

/** Units of the budget for looking at one watcher or changing its state. */
export const WATCHER_UNITS = 1;

/** Request of a client for a watcher. */
export interface WatcherRequest {
  readonly key: Uint8Array;
  /**
   * End of the range, which does not belong to it. Empty for one key; the byte 0x00 for everything
   * from `key` on.
   */
  readonly rangeEnd: Uint8Array;
  /** First revision; 0 for "from now on". */
  readonly startRevision: number;
  /** Id of the watcher; 0 lets the stream choose. */
  readonly id: WatchId;
  readonly dropPuts: boolean;
  readonly dropDeletes: boolean;
  readonly withPrevious: boolean;
  /** Allows the sink to split large responses. */
  readonly fragment: boolean;
  /** Asks for progress notices at intervals. */
  readonly progressNotify: boolean;
}

/**
 * States of a watcher. "synced": it has everything up to the hub's revision. "behind": it reads
 * history whenever its stream has room. "receiving": its stream is sending it a large revision.
 * "compacted": history that it needed is gone, and it was told so. Only its id is kept, as in etcd.
 */
export type WatcherState = "synced" | "behind" | "receiving" | "compacted" | "closed";

/** Watchers of one key or one range. */
export interface WatcherBucket {
  readonly start: string;
  readonly end: string | null;
  readonly watchers: Watcher[];
}

export class Watcher {
  readonly owner: WatcherSet;
  readonly id: WatchId;
  /** Key, or start of the range, with a character for each byte. */
  readonly start: string;
  /** End of the range, which does not belong to it; null for a single key. */
  readonly end: string | null;
  /**
   * Start revision of the request, 0 for "from now on". It never changes. No event and no progress
   * below it is ever sent, even after a restore (etcd#20221).
   */
  readonly startRevision: number;
  readonly dropPuts: boolean;
  readonly dropDeletes: boolean;
  readonly withPrevious: boolean;
  readonly fragment: boolean;
  readonly progressNotify: boolean;
  /** True if nothing was sent since the last tick of the progress interval. */
  quiet = true;
  state: WatcherState = "closed";
  /**
   * All events below this revision were sent. While the watcher is synced, the hub's revision may
   * be higher.
   */
  nextRevision: number;
  /** Compact revision of the store when the watcher was created. */
  initialCompactRevision = -1;
  /** Pin that the watcher holds until it is synced again. It stays here after it has expired. */
  pin: SharedPin | null = null;
  /** Bucket of the watcher while it is synced. */
  bucket: WatcherBucket | null = null;
  /** Position in its bucket, or in the queue of watchers that are behind. */
  slot = 0;

  constructor(
    owner: WatcherSet,
    id: WatchId,
    start: string,
    end: string | null,
    nextRevision: number,
    request: WatcherRequest,
  ) {
    this.owner = owner;
    this.id = id;
    this.start = start;
    this.end = end;
    this.startRevision = request.startRevision;
    this.nextRevision = nextRevision;
    this.dropPuts = request.dropPuts;
    this.dropDeletes = request.dropDeletes;
    this.withPrevious = request.withPrevious;
    this.fragment = request.fragment;
    this.progressNotify = request.progressNotify;
  }

  /** Returns a number below 8 that is equal for watchers that get the same events of a range. */
  variant(withPrevious: boolean): number {
    return (this.dropPuts ? 1 : 0) | (this.dropDeletes ? 2 : 0) | (withPrevious ? 4 : 0);
  }
}

/** Receives the events of a watch stream. */
export interface WatchSink {
  /**
   * False if the client does not read fast enough. The hub then sends nothing before `drained` is
   * called. It asks before every response, so at most one response is too much.
   */
  readonly writable: boolean;
  /**
   * Returns whether there is memory for a response of this size. If not, the sink is not writable
   * until it calls `drained`.
   */
  admits?(byteCount: number): boolean;
  /** Sends one response with all events of the selection, under this header revision. */
  deliver(watcher: Watcher, events: EventSelection, headerRevision: number): void;
  /**
   * Sends the events of one large revision as one response. The sink is not writable until it has
   * called `WatcherSet.finishLarge`.
   */
  deliverLarge(watcher: Watcher, reader: RevisionReader, headerRevision: number): void;
  /** Cancels the watcher, because history that it needed was compacted. */
  compacted(watcher: Watcher, compactRevision: number): void;
}
