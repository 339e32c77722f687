/** Locks with a time to live. They stand in one line with those of `etcdctl lock` and etcd's client libraries. */
import * as z from "zod/mini";
import {
  type EtcdError,
  errContextCanceled,
  errContextDeadlineExceeded,
  errLeaseNotFound,
  errLockSessionExpired,
  RelayedError,
  RangeRequestSortOrder as SortOrder,
  RangeRequestSortTarget as SortTarget,
} from "../../api/index.ts";
import { EMPTY_BYTES, equalBytes, rangeOfPrefix } from "../../base/bytes.ts";
import {
  type EtcdClient,
  etcdErrorOf,
  firstOf,
  keepLeaseAlive,
  linePrefix,
  placeKey,
  renewLease,
  takePlace,
  withoutCode,
} from "../../client/index.ts";
import { jsonAnswer, Refusal } from "./answers.ts";
import {
  type Call,
  duration,
  durationOrZero,
  leaseId,
  type Operation,
  operation,
  optional,
} from "./operation.ts";

const TTL_DEFAULT_MS = 60_000;
const MS_PER_SECOND = 1000;
const PATH = "/locks/{name}";
const LOST = "The lock is no longer held with this id.";
const HELD = "the lock is held";
const idQuery = z.strictObject({
  id: leaseId.check(z.describe("The id that was returned when the lock was acquired.")),
});

const readLock = operation({
  method: "GET",
  path: PATH,
  summary: "Get the state of a lock and its number of waiters",
  query: z.strictObject({}),
  answers: {
    200: "The state of the lock. `token` is a fencing token that increases with every holder.",
  },
  result: z.strictObject({ held: z.boolean(), token: z.optional(z.int()), waiting: z.int() }),
  async run({ name, client, signal }) {
    const range = { ...rangeOfPrefix(linePrefix(name)), keys_only: true, limit: 1 };
    const order = { sort_target: SortTarget.CREATE, sort_order: SortOrder.ASCEND };
    const { kvs, count } = await client.kv.range({ ...range, ...order }, { signal });
    if (count === 0) return jsonAnswer({ held: false, waiting: 0 });
    return jsonAnswer({ held: true, token: kvs[0]!.create_revision, waiting: count - 1 });
  },
});

const takeLock = operation({
  method: "POST",
  path: PATH,
  summary: "Acquire a lock, waiting until it is free",
  query: z.strictObject({
    ttl: optional(
      duration,
      "The lock expires after this time unless it is renewed. The default is one minute.",
    ),
    wait: optional(
      durationOrZero,
      "Maximum time to wait for the lock. With 0, the request does not " +
        "wait. By default, the request waits until the client disconnects.",
    ),
  }),
  answers: {
    200: "The lock was acquired. Use its `id` to renew or release it.",
    404: "The request has lost its place in the queue, because its lease or its key is gone.",
    423: "The lock did not become free in time.",
  },
  result: z.strictObject({ id: z.string(), token: z.int(), ttl: z.int() }),
  async run(call) {
    const { name, query, signal, client, discardLease } = call;
    const TTL = Math.ceil((query.ttl ?? TTL_DEFAULT_MS) / MS_PER_SECOND);
    const lease = await client.lease.leaseGrant({ TTL });
    const key = placeKey(linePrefix(name), lease.ID);
    const waiting = new AbortController();
    const untilEnd = AbortSignal.any([signal, waiting.signal]);
    // The time to live begins when the lock is held.
    keepPlace(call, key, lease.ID, lease.TTL, waiting);
    try {
      await acquire(client, name, lease.ID, query.wait, untilEnd);
      const { TTL: ttl } = await renewLease(client, lease.ID);
      const place = (await client.kv.range({ key, keys_only: true })).kvs[0];
      if (place === undefined) throw errLeaseNotFound;
      // A client that has left would never learn the ID that releases the lock.
      if (signal.aborted) throw errContextCanceled;
      return jsonAnswer({ id: lease.ID.toString(16), token: place.create_revision, ttl });
    } catch (error) {
      const cause = waiting.signal.aborted ? waiting.signal.reason : causeOf(error);
      await discardLease(lease.ID, key);
      if (cause !== errLeaseNotFound && cause !== errLockSessionExpired) throw cause;
      throw new Refusal(404, "the request has lost its place in the queue; send it again");
    } finally {
      waiting.abort();
    }
  },
});

const renewLock = operation({
  method: "PUT",
  path: PATH,
  summary: "Renew a lock",
  query: idQuery,
  answers: { 200: "The lock is held for another `ttl` seconds.", 404: LOST },
  result: z.strictObject({ id: z.string(), ttl: z.int() }),
  async run({ name, query: { id }, client }) {
    // On a member that lags, the linearizable check can outlast the lease, so the lease is also renewed meanwhile.
    void checkHeld(client, name, id, true)
      .then(() => renewLease(client, id))
      .catch(() => {});
    await checkHeld(client, name, id);
    const { TTL: ttl } = await renewLease(client, id);
    return jsonAnswer({ id: id.toString(16), ttl });
  },
});

const releaseLock = operation({
  method: "DELETE",
  path: PATH,
  summary: "Release a lock",
  query: idQuery,
  answers: { 200: "The lock was released. The next waiter, if any, acquires it.", 404: LOST },
  result: z.strictObject({ released: z.boolean() }),
  async run({ name, query: { id }, client }) {
    await checkHeld(client, name, id);
    await client.lease.leaseRevoke({ ID: id });
    return jsonAnswer({ released: true });
  },
});

export const lockOperations: readonly Operation[] = [readLock, takeLock, renewLock, releaseLock];

/** Renews the lease of a waiting request until `waiting` is aborted. Aborts it if the request cannot get the lock. */
function keepPlace(
  { client, member, caller }: Call,
  key: Uint8Array,
  lease: bigint,
  ttlSeconds: number,
  waiting: AbortController,
): void {
  const { signal } = waiting;
  const fail = (error: EtcdError): void => waiting.abort(error);
  const keep = (): void => {
    if (signal.aborted) return;
    const onEnd = (error: EtcdError | null): void => {
      signal.removeEventListener("abort", keeper.stop);
      if (error !== null) fail(error);
      // The keeper also gives up during an outage, which the lease may have survived.
      else if (!signal.aborted) renewLease(client, lease, { signal }).then(keep, fail);
    };
    const lifeMs = ttlSeconds * MS_PER_SECOND;
    const keeper = keepLeaseAlive(client, lease, { onRenewed() {}, onEnd }, { lifeMs });
    signal.addEventListener("abort", keeper.stop);
  };
  keep();
  signal.addEventListener("abort", member.whenWriteDenied(caller, key, fail));
}

/** Returns the original error behind one of the lock service. */
function causeOf(error: unknown): unknown {
  if (!(error instanceof RelayedError)) return error;
  const { code, message } = withoutCode(error.cause);
  return message === error.message ? error.cause : etcdErrorOf(code, message);
}

/** Waits until the lease holds the lock. The time to wait begins once another holder has been seen. */
async function acquire(
  client: EtcdClient,
  name: Uint8Array,
  lease: bigint,
  waitMs: number | undefined,
  signal: AbortSignal,
): Promise<void> {
  if (waitMs !== undefined) {
    const prefix = linePrefix(name);
    const place = await takePlace(client, { prefix, lease, value: EMPTY_BYTES }, { signal });
    const { kvs } = await client.kv.range({ ...firstOf(prefix), keys_only: true }, { signal });
    if (kvs[0] !== undefined && equalBytes(kvs[0].key, place.key)) return;
    if (waitMs === 0) throw new Refusal(423, HELD);
  }
  try {
    await client.lock.lock({ name, lease }, { signal, timeoutMs: waitMs });
  } catch (error) {
    throw error === errContextDeadlineExceeded ? new Refusal(423, HELD) : error;
  }
}

async function checkHeld(
  client: EtcdClient,
  name: Uint8Array,
  id: bigint,
  serializable: boolean = false,
): Promise<void> {
  const key = placeKey(linePrefix(name), id);
  const { count } = await client.kv.range({ key, count_only: true, serializable });
  if (count === 0) throw new Refusal(404, "the lock is not held with this id");
}
