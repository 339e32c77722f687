/**
 * Serves one Observe call. It sends the current leader's key, then each new value of that key, then
 * the next leader's key, and never ends by itself.
 */
import {
  EtcdError,
  EventEventType,
  errContextCanceled,
  GrpcCode,
  type KeyValue,
  type LeaderResponseInit,
  RelayedError,
  type StreamCall,
  WatchCreateRequestFilterType,
} from "../../api/index.ts";
import { rangeOfPrefix } from "../../base/bytes.ts";
import { CompactedHistoryError, type EtcdClient, firstOf, watchOnce } from "../../client/index.ts";
import { type RecipeParts, serveRecipe } from "./serve-recipe.ts";

/** etcd gives no reason either. */
const CLOSED_EARLY = "election: observe closed early";

export function observeLeaders(
  parts: RecipeParts,
  prefix: Uint8Array,
  call: StreamCall<LeaderResponseInit>,
): void {
  let onRoom = () => {};
  call.onDrain(() => onRoom());
  serveRecipe(parts, call, async (client, signal) => {
    signal.addEventListener("abort", () => onRoom());
    /** Resolves once the client can receive more. */
    const send = async (response: LeaderResponseInit): Promise<void> => {
      if (signal.aborted) throw errContextCanceled;
      const room = Promise.withResolvers<void>();
      onRoom = room.resolve;
      if (!call.send(response)) await room.promise;
    };
    for (;;) {
      try {
        await observeOne(client, prefix, signal, send);
      } catch (error) {
        if (!(error instanceof EtcdError)) throw error;
        if (signal.aborted) throw errContextCanceled;
        // The missed events were compacted, but the current leader can still be found.
        if (!(error instanceof CompactedHistoryError)) throw new RelayedError(error, CLOSED_EARLY);
      }
    }
  });
}

/** Sends a leader's key and all its new values. Returns once the key is deleted. */
async function observeOne(
  client: EtcdClient,
  prefix: Uint8Array,
  signal: AbortSignal,
  send: (response: LeaderResponseInit) => Promise<void>,
): Promise<void> {
  const { header, kvs } = await client.kv.range(firstOf(prefix), { signal });
  let revision = header!.revision;
  let leader = kvs[0];
  if (leader === undefined) {
    leader = await firstPut(client, prefix, revision + 1, signal);
    revision = leader.mod_revision;
  }
  const { key } = leader;
  await send({ header: { ...header, revision }, kv: leader });
  const changes = watchOnce(client, { key, start_revision: revision + 1 }, { signal });
  for await (const response of changes) {
    for (const { type, kv } of response.events) {
      if (type === EventEventType.DELETE) return;
      await send({ header: response.header, kv });
    }
  }
}

async function firstPut(
  client: EtcdClient,
  prefix: Uint8Array,
  start_revision: number,
  signal: AbortSignal,
): Promise<KeyValue> {
  const filters = [WatchCreateRequestFilterType.NODELETE];
  const create = { ...rangeOfPrefix(prefix), start_revision, filters };
  for await (const { events } of watchOnce(client, create, { signal })) {
    if (events.length > 0) return events[0]!.kv!;
  }
  throw new EtcdError(GrpcCode.Unknown, CLOSED_EARLY);
}
