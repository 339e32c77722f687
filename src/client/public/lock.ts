/** Locks and elections: places in a line of keys, each bound to a lease. */
import { errLeaseNotFound, type KeyValue, type RangeRequestInit } from "../../api/index.ts";
import { utf8Text } from "../../base/bytes.ts";
import { type Newcomer, type Place, takePlace, untilDeleted, waitForTurn } from "../line.ts";
import type { CallOptions as EtcdCallOptions } from "../options.ts";
import { abortWith } from "./abort-with.ts";
import { leaseId } from "./entry.ts";
import { KvError, LeaseLostError, publicError } from "./errors.ts";
import { Lease } from "./lease.ts";
import type { Scope } from "./scope.ts";
import type { Duration } from "./values.ts";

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

const TTL_DEFAULT = "10s";

/**
 * A lock that is held, or a term as leader.
 *
 * @example
 * await using lock = await kv.lock("jobs/daily");
 * await runJob({ signal: lock.signal, fencingToken: lock.token });
 */
export class Lock {
  /**
   * Fencing token: grows with every holder. A store that refuses smaller tokens than the largest it has seen is
   * safe from a holder that was asleep while it lost the lock.
   */
  readonly token: number;
  /** Aborts when the lock is lost, and when it is released. Give it to the work that needs the lock. */
  readonly signal: AbortSignal;
  readonly #lease: Lease;
  readonly #over = new AbortController();

  private constructor(scope: Scope, lease: Lease, place: Place) {
    this.token = place.revision;
    this.#lease = lease;
    this.signal = this.#over.signal;
    lease.signal.addEventListener("abort", () => this.#over.abort(lease.signal.reason));
    if (lease.signal.aborted) this.#over.abort(lease.signal.reason);
    // Somebody may delete the key or end the lease by hand.
    untilGone(scope, place, lease.signal).then(
      () => this.#over.abort(new LeaseLostError("the lock's key was deleted")),
      () => {}, // the lease is over
    );
  }

  /** Waits for the turn. Used by `kv.lock` and `kv.elect`. @internal */
  static async acquire(
    scope: Scope,
    prefix: Uint8Array,
    value: Uint8Array,
    { ttl = TTL_DEFAULT, signal }: LockOptions,
  ): Promise<Lock> {
    const waiting = signal ?? new AbortController().signal;
    try {
      for (;;) {
        const lease = await Lease.await(scope, ttl, waiting);
        const newcomer = { prefix, lease: leaseId(lease.id), value };
        const place = await waitInLine(scope, newcomer, lease, waiting);
        if (place !== null) return new Lock(scope, lease, place);
      }
    } catch (error) {
      throw publicError(error, false, signal);
    }
  }

  /**
   * Gives the lock to the next in line.
   *
   * @example
   * await lock.release();
   */
  release(): Promise<void> {
    return this.#lease.release();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }
}

/** Rejects an ordinary key below the name of a lock or election. It has no lease, so it would block forever. */
function checkContender({ key, lease }: KeyValue): void {
  if (lease !== 0n) return;
  const problem = `the key "${utf8Text(key)}" is stored below the name of this lock or election`;
  throw new KvError("INVALID", `${problem}; choose a name that is not a prefix of your data`);
}

/** Returns the place once it is first, or null if it was lost with its lease or by hand. */
async function waitInLine(
  scope: Scope,
  newcomer: Newcomer,
  lease: Lease,
  waiting: AbortSignal,
): Promise<Place | null> {
  const end = new AbortController();
  const { signal } = end;
  const forget = [waiting, lease.signal].map((each) => abortWith(end, each));
  try {
    const place = await scope.persist({ signal }, async (options) => {
      const taken = await takePlace(scope.etcd, newcomer, options);
      await waitForTurn(scope.etcd, taken, options, async (request: RangeRequestInit) => {
        const response = await scope.etcd.kv.range(request, options);
        response.kvs.forEach(checkContender);
        return response;
      });
      return (await revisionWith(scope, taken, options)) === null ? null : taken;
    });
    if (place !== null) return place;
  } catch (error) {
    const isExpired = lease.signal.aborted || (error as Error).message === errLeaseNotFound.message;
    const isLost = isExpired && !waiting.aborted;
    await lease.release();
    if (!isLost) throw error;
  } finally {
    for (const each of forget) each();
  }
  await lease.release();
  return null;
}

/** Returns the newest revision if the place's key is still there, else null. */
async function revisionWith(
  scope: Scope,
  { key, revision }: Place,
  options: EtcdCallOptions,
): Promise<number | null> {
  const { header, kvs } = await scope.etcd.kv.range({ key }, options);
  return kvs[0]?.create_revision === revision ? header!.revision : null;
}

/** Resolves once the key of the place is deleted. */
function untilGone(scope: Scope, place: Place, signal: AbortSignal): Promise<void> {
  return scope.persist({ signal, isBackground: true }, async (options) => {
    for (;;) {
      const seen = await revisionWith(scope, place, options);
      if (seen === null) return;
      await untilDeleted(scope.etcd, place.key, seen + 1, options);
    }
  });
}
