/**
 * Queue of clients behind locks and elections. Each client has a key below the queue's name, bound to its lease, and
 * the oldest key is first. Keys and rules are those of etcd's client libraries, whose users share the same queues.
 */
import {
  CompareCompareResult,
  CompareCompareTarget,
  EtcdError,
  EventEventType,
  errInvalidAuthToken,
  GrpcCode,
  type RangeRequestInit,
  RangeRequestSortOrder,
  RangeRequestSortTarget,
  type RangeResponse,
  type RequestOpInit,
  type ResponseHeader,
  type TxnRequestInit,
  WatchCreateRequestFilterType,
  type WatchCreateRequestInit,
  type WatchResponse,
} from "../../api/index.ts";
import { concatBytes, rangeOfPrefix, utf8 } from "../../base/bytes.ts";
import { CompactedHistoryError, isTokenError } from "../calls/caller.ts";
import { MessageQueue } from "../calls/message-queue.ts";
import type { CallOptions } from "../calls/options.ts";
import { withoutCode } from "../calls/retry.ts";
import type { EtcdClient } from "../etcd-client.ts";

export interface Place {
  readonly prefix: Uint8Array;
  readonly key: Uint8Array;
  readonly lease: bigint;
  /** Revision in which the key was created. The lowest one is first in line. */
  readonly revision: number;
  /** The key's value, which an earlier call with the same lease may have written. */
  readonly value: Uint8Array;
  readonly header: ResponseHeader;
  /** False if an earlier call with the same lease created the key. */
  readonly isNew: boolean;
}

export function linePrefix(name: Uint8Array): Uint8Array {
  return concatBytes([name, utf8("/")]);
}

export function placeKey(prefix: Uint8Array, lease: bigint): Uint8Array {
  return concatBytes([prefix, utf8(lease.toString(16))]);
}

/** Returns the request for the first key in the line. */
export function firstOf(prefix: Uint8Array): RangeRequestInit {
  return {
    ...rangeOfPrefix(prefix),
    limit: 1,
    sort_target: RangeRequestSortTarget.CREATE,
    sort_order: RangeRequestSortOrder.ASCEND,
  };
}

/** Returns a transaction that runs only if the key was created at this revision. */
export function ifCreatedAt(
  key: Uint8Array,
  revision: number,
  ...success: RequestOpInit[]
): TxnRequestInit {
  const target = CompareCompareTarget.CREATE;
  return { compare: [{ target, key, create_revision: revision }], success };
}

export interface Newcomer {
  readonly prefix: Uint8Array;
  readonly lease: bigint;
  readonly value: Uint8Array;
}

/** Joins the line. A client that joins again with the same lease keeps its place. */
export async function takePlace(
  client: EtcdClient,
  { prefix, lease, value }: Newcomer,
  options?: CallOptions,
): Promise<Place> {
  const key = placeKey(prefix, lease);
  const txn = ifCreatedAt(key, 0, { request_put: { key, value, lease } });
  const request = { ...txn, failure: [{ request_range: { key } }] };
  const response = await client.kv.txn(request, { ...options, mayRepeat: true });
  const header = response.header!;
  const own = response.responses[0]?.response_range?.kvs[0];
  const revision = own?.create_revision ?? header.revision;
  return {
    prefix,
    key,
    lease,
    revision,
    value: own?.value ?? value,
    header,
    isNew: response.succeeded,
  };
}

/** Waits until no older key is in the line. Returns true if it had to wait. `scan` and `wait` make the requests. */
export async function waitForTurn(
  client: EtcdClient,
  { prefix, revision }: Place,
  options?: CallOptions,
  scan = (request: RangeRequestInit): Promise<RangeResponse> => client.kv.range(request, options),
  wait = (key: Uint8Array, from: number): Promise<void> => untilDeleted(client, key, from, options),
): Promise<boolean> {
  const newestOlder = {
    ...firstOf(prefix),
    sort_order: RangeRequestSortOrder.DESCEND,
    max_create_revision: revision - 1,
  };
  for (let hasWaited = false; ; hasWaited = true) {
    const { header, kvs } = await scan(newestOlder);
    const older = kvs[0];
    if (older === undefined) return hasWaited;
    await wait(older.key, header!.revision + 1);
  }
}

/** Waits until the key is deleted, or until its history is gone. */
export async function untilDeleted(
  client: EtcdClient,
  key: Uint8Array,
  start_revision: number,
  options: CallOptions | undefined,
): Promise<void> {
  const create = { key, start_revision, filters: [WatchCreateRequestFilterType.NOPUT] };
  try {
    for await (const { events } of watchOnce(client, create, options)) {
      if (events.some(({ type }) => type === EventEventType.DELETE)) return;
    }
  } catch (error) {
    if (!(error instanceof CompactedHistoryError)) throw error;
  }
}

/**
 * Leaves the line by deleting the place's key, unless the key was created again since. If that fails, the key goes with
 * its lease.
 */
export async function leavePlace(
  client: EtcdClient,
  { key, revision }: Pick<Place, "key" | "revision">,
  options?: CallOptions,
): Promise<void> {
  await tryToLeave(client, ifCreatedAt(key, revision, { request_delete_range: { key } }), options);
}

/** Like `leavePlace`, but keeps a key that is first in line. */
export function leaveUnlessFirst(
  client: EtcdClient,
  { prefix, key, revision }: Place,
): Promise<void> {
  const noneIsOlder = {
    ...rangeOfPrefix(prefix),
    target: CompareCompareTarget.CREATE,
    result: CompareCompareResult.GREATER,
    create_revision: revision - 1,
  };
  const request_txn = ifCreatedAt(key, revision, { request_delete_range: { key } });
  return tryToLeave(client, { compare: [noneIsOlder], failure: [{ request_txn }] });
}

async function tryToLeave(
  client: EtcdClient,
  request: TxnRequestInit,
  options?: CallOptions,
): Promise<void> {
  try {
    await client.kv.txn(request, { ...options, mayRepeat: true });
  } catch (error) {
    if (!(error instanceof EtcdError)) throw error;
  }
}

/** Watches on a stream of its own. Yields all answers, and throws when the watch ends. */
export async function* watchOnce(
  client: EtcdClient,
  create: WatchCreateRequestInit,
  options?: CallOptions,
  mayNeedLogIn = false,
): AsyncGenerator<WatchResponse, void, void> {
  const queue = new MessageQueue<WatchResponse>(0);
  const listener = {
    onMessage: (response: WatchResponse) => queue.push(response),
    onClose: (error: EtcdError | null) => queue.end(error),
  };
  const stream = await client.stream("/etcdserverpb.Watch/Watch", listener, options);
  queue.attach(stream);
  stream.send({ create_request: create });
  for await (const response of queue) {
    const { canceled, cancel_reason, compact_revision } = response;
    if (compact_revision > 0) throw new CompactedHistoryError(compact_revision);
    if (canceled) {
      // etcd 3.4.16 reports an invalid token as a missing permission, even while authentication is off.
      const isDenied = mayNeedLogIn && cancel_reason.endsWith("permission denied");
      const error = isDenied ? errInvalidAuthToken : new EtcdError(GrpcCode.Unknown, cancel_reason);
      // The rejection tells where the watch would have started, so that a retry gets the changes during its login.
      const isStart = response.created && !create.start_revision && response.header?.revision;
      if (isStart && isTokenError(withoutCode(error))) yield { ...response, canceled: false };
      throw error;
    }
    yield response;
  }
}
