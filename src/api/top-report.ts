/**
 * Content of /debug/top: clients, keys and watchers that keep a member busy, the heaviest first.
 */

/** Estimated cost of the calls of one client, or for one prefix. */
export interface CallUse {
  readonly name: string;
  calls: number;
  keys: number;
  bytes: number;
  /** Sum of the calls' durations, with the time that they waited. */
  seconds: number;
  slowestSeconds: number;
}

export interface CallUseReport {
  /** Length of the time in which the calls were counted. */
  readonly seconds: number;
  readonly clients: readonly CallUse[];
  readonly prefixes: readonly CallUse[];
  /** Reads of more than one key. */
  readonly lists: readonly CallUse[];
}

/** Stream of watchers, named by the range of its first one. */
export interface WatchUse {
  readonly name: string;
  readonly client: string;
  readonly watchers: number;
  /** Number of watchers that do not have all events yet. */
  readonly behind: number;
  /** Size of the events since the stream began. */
  readonly bytes: number;
  readonly waitingEvents: number;
  readonly waitingBytes: number;
}

/** Estimated space of the keys below a prefix, with their history. */
export interface SpaceUse {
  readonly name: string;
  readonly bytes: number;
  /** Change within `growthSeconds`. */
  readonly grownBytes: number;
  readonly keys: number;
}

export interface TopReport extends CallUseReport {
  readonly watches: readonly WatchUse[];
  readonly space: readonly SpaceUse[];
  /** Space of keys and history that `space` does not explain. */
  readonly unattributedBytes: number;
  /** Time over which the growth of prefixes is known, up to an hour. */
  readonly growthSeconds?: number;
}
