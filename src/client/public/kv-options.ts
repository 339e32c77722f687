import type { Entry } from "./entry.ts";
import type { Lease } from "./lease.ts";
import type { CallOptions } from "./scope.ts";
import type { Duration, Key } from "./values.ts";

/**
 * Options of `kv.get`, `kv.getMany` and `kv.count`.
 *
 * @example
 * await kv.get("config", { at: 7 });
 */
export interface GetOptions extends CallOptions {
  /** Read as of this revision instead of the newest. */
  readonly at?: number | undefined;
  /** Let the member answer by itself: faster, but its state may be old. */
  readonly mayBeOld?: boolean | undefined;
}

/**
 * Options of `kv.put`.
 *
 * @example
 * await kv.put("config", "new", { ifRevision: entry.revision });
 */
export interface PutOptions extends CallOptions {
  /** Delete the key when this lease ends: a `Lease` or its id. */
  readonly lease?: Lease | string | undefined;
  /**
   * Delete the key after this time, such as "10m", even if the program has exited. It is rounded up to whole seconds,
   * and cannot be combined with `lease`.
   */
  readonly ttl?: Duration | undefined;
  /**
   * Write only if this is the revision of the key's last change, or 0 if there must be no key. Else
   * `ConflictError`. Undefined is no condition: write `entry?.revision ?? 0`.
   */
  readonly ifRevision?: number;
  /** Fill `old` of the result. */
  readonly returnOld?: boolean | undefined;
}

/**
 * Result of `kv.put`.
 *
 * @example
 * const { revision, old } = await kv.put("a", "new", { returnOld: true });
 */
export interface PutResult {
  /** Revision of this change. */
  readonly revision: number;
  /** The replaced entry; null without `returnOld`, and if there was none. */
  readonly old: Entry | null;
}

/**
 * Options of `kv.delete`.
 *
 * @example
 * await kv.delete("config", { ifRevision: entry.revision });
 */
export interface DeleteOptions extends CallOptions {
  /** Delete only if this is the revision of the key's last change. Else `ConflictError`. */
  readonly ifRevision?: number;
}

/**
 * Options of `kv.lock` and `kv.elect`.
 *
 * @example
 * await kv.lock("jobs/daily", { ttl: "30s", signal: AbortSignal.timeout(5000) });
 */
export interface LockOptions {
  /** Time after which others get the lock if this program dies. Default: 10 seconds. */
  readonly ttl?: Duration | undefined;
  /** Ends the waiting with a `CanceledError`. Use `AbortSignal.timeout(ms)` to wait only for a time. */
  readonly signal?: AbortSignal | undefined;
}

/**
 * Options of `kv.tryLock`.
 *
 * @example
 * await kv.tryLock("jobs/daily", { ttl: "30s", timeout: "2s" });
 */
export interface TryLockOptions extends CallOptions, Pick<LockOptions, "ttl"> {}

/**
 * Options that hold for all calls of a client.
 *
 * @example
 * connect(url, { namespace: "shop/", timeout: "2s" });
 */
export interface KvOptions {
  /** Put before all keys and taken off again; the program sees only keys below it. */
  readonly namespace?: Key | undefined;
  /** Time for each call with its repetitions. Default: 10 seconds. */
  readonly timeout?: Duration | undefined;
}
