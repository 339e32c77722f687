/** Defines the parts and limits of the watch service. */
import type {
  CallContext,
  EtcdError,
  Login,
  RejectionObserver,
  ResponseHeaderInit,
} from "../../api/index.ts";
import type { Clock, Random } from "../../io/index.ts";
import type { WatchHub } from "../../mvcc/watch/index.ts";
import type { Identity, KeyAccess } from "../../state/auth/index.ts";
import type { MemoryGuard } from "../memory/memory-guard.ts";
import type { WatchTimes } from "./watch-times.ts";

/** Shortest progress interval, in milliseconds. etcd has the same minimum. */
export const PROGRESS_NOTIFY_INTERVAL_MS_MIN = 100;

/**
 * Most watchers of one stream, against runaway clients. It is generous, because a proxy may carry
 * the watches of a whole site over one stream.
 */
export const WATCHERS_PER_STREAM_MAX = 100_000;

/**
 * Maximum time for which watchers keep a compaction from removing a large revision, in milliseconds.
 * Without it, a client that does not read could keep a full member from freeing memory.
 */
export const HISTORY_PIN_MS_MAX = 30_000;

/** Maximum number of watchers that are canceled in one turn after a gap in the history. */
export const CANCELED_AT_ONCE_MAX = 10_000;

/** Checks the permissions of watchers. */
export interface WatchAccess {
  /** Returns the caller's identity, or an error for a token that is no longer valid. */
  identify(context: CallContext): Pick<Identity, "userName"> | EtcdError;
  /**
   * Returns the error for a caller who lacks the permission, or null. A token from before the last
   * change of users is invalid.
   */
  refuse(context: CallContext, need: readonly KeyAccess[]): EtcdError | null;
  /**
   * Returns the error for a user who lacks the permission now, or null. Used for existing watchers,
   * however old their token is.
   */
  refuseUser(userName: string, need: readonly KeyAccess[], login?: Login): EtcdError | null;
}

export const WATCH_PATH = "/etcdserverpb.Watch/Watch";

export interface WatchServiceParts {
  readonly hub: WatchHub;
  readonly clock: Clock;
  readonly random: Random;
  /** Runs a task in the background until it returns false. */
  readonly background: { add(task: () => boolean): void };
  readonly headers: { header(revision: number): ResponseHeaderInit };
  readonly access: WatchAccess;
  readonly memory: Pick<MemoryGuard, "refuse" | "refuseOpen" | "refuseAnswer" | "isExhausted">;
  /** A rejected watcher does not end its call, so no edge reports it. */
  readonly rejections: RejectionObserver;
  readonly times: WatchTimes;
  readonly limits: WatchServiceLimits;
}

export interface WatchServiceLimits {
  /**
   * Interval of progress notifications. Values below PROGRESS_NOTIFY_INTERVAL_MS_MIN are raised to
   * it, as in etcd.
   */
  readonly progressNotifyIntervalMs: number;
  /**
   * Largest response for watchers that accept fragments; larger ones are split. This is the
   * server's receive limit.
   */
  readonly fragmentBytesMax: number;
  /**
   * Bytes queued in a stream beyond which its watchers are paused. One response may exceed this.
   */
  readonly streamQueueBytesMax: number;
  readonly watchersPerStreamMax: number;
}
