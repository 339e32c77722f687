/** Follows the leader of an election, for a member's Observe call and for `elect --listen`. */
import {
  EtcdError,
  EventEventType,
  GrpcCode,
  type KeyValue,
  type LeaderResponse,
  WatchCreateRequestFilterType,
} from "../../api/index.ts";
import { rangeOfPrefix } from "../../base/bytes.ts";
import type { EtcdClient } from "../etcd-client.ts";
import { firstOf, watchOnce } from "./line.ts";

/** Sends a leader's key and all its new values. Returns once the key is deleted. */
export async function observeLeader(
  client: EtcdClient,
  prefix: Uint8Array,
  signal: AbortSignal,
  send: (response: LeaderResponse) => Promise<void> | void,
): Promise<void> {
  const { header, kvs } = await client.kv.range(firstOf(prefix), { signal });
  let revision = header!.revision;
  let leader = kvs[0];
  if (leader === undefined) {
    leader = await firstPut(client, prefix, revision + 1, signal);
    revision = leader.mod_revision;
  }
  const { key } = leader;
  await send({ header: { ...header!, revision }, kv: leader });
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
  throw new EtcdError(GrpcCode.Unavailable, "the watch has ended");
}
