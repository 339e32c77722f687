/** The most expensive legal requests, for a store whose keys all have one prefix. */
import type { ClientHttp2Session } from "node:http2";
import {
  encodeCompactionRequest,
  encodeDeleteRangeRequest,
  encodeHashKVRequest,
  encodeLeaseGrantRequest,
  encodeLeaseRevokeRequest,
  encodeLeaseTimeToLiveRequest,
  encodeRangeRequest,
  encodeTxnRequest,
  encodeWatchRequest,
  type RangeRequestInit,
  type RequestOpInit,
  type TxnRequestInit,
} from "../../../src/api/index.ts";
import { utf8 } from "../../../src/base/bytes.ts";
import { keyOf } from "../scale/requests.ts";
import { call, message, type Outcome } from "./grpc-call.ts";

export interface Target {
  readonly session: ClientHttp2Session;
  readonly url: string;
  readonly keys: number;
}

export interface StallCase {
  readonly name: string;
  /** Work before the measurement begins. */
  readonly prepare?: (target: Target) => Promise<unknown>;
  readonly run: (target: Target) => Promise<Outcome>;
  /** True for a route that etcd does not have. */
  readonly isCairnOnly?: boolean;
}

const ALL = { key: utf8("/registry/pods/"), range_end: utf8("/registry/pods0") };
const EMPTY = Buffer.alloc(5);
const LEASE = 7n;
const PUT = { request_put: { key: utf8("z") } };
const [BY_MOD, BY_VALUE, DESCEND] = [3, 4, 2];

const times = <Item>(count: number, item: (i: number) => Item): Item[] =>
  Array.from({ length: count }, (_, i) => item(i));
const range = (init: RangeRequestInit) => (target: Target) =>
  call(target.session, "KV/Range", message(encodeRangeRequest, { ...ALL, ...init }));
const txn = (init: TxnRequestInit) => (target: Target) =>
  call(target.session, "KV/Txn", message(encodeTxnRequest, init));
const deleteAll = (prev_kv: boolean) => (target: Target) =>
  call(target.session, "KV/DeleteRange", message(encodeDeleteRangeRequest, { ...ALL, prev_kv }));
const maintenance = (method: string, request: Uint8Array) => (target: Target) =>
  call(target.session, `Maintenance/${method}`, request);

async function http(url: string, body?: object): Promise<Outcome> {
  try {
    const response = await fetch(url, body && { method: "POST", body: JSON.stringify(body) });
    let bytes = 0;
    for await (const chunk of response.body) bytes += chunk.length;
    return { error: response.ok ? null : `status ${response.status}`, bytes };
  } catch {
    return { error: "connection lost", bytes: 0 };
  }
}

async function revisionOf({ url }: Target): Promise<number> {
  const response = await fetch(`${url}/v3/kv/range`, { method: "POST", body: '{"key":"aw=="}' });
  return Number((await response.json()).header.revision);
}

/** Runs a preparing request until the member has room for it. */
async function insist(request: () => Promise<Outcome>): Promise<void> {
  for (let attempt = 0; ; attempt++) {
    const { error } = await request();
    if (error === null) return;
    if (attempt === 100 || !error.includes("too many requests")) throw new Error(error);
    await Bun.sleep(100);
  }
}

/** Attaches all keys to one lease. */
async function leaseAll(target: Target): Promise<void> {
  const grant = message(encodeLeaseGrantRequest, { ID: LEASE, TTL: 3600 });
  await call(target.session, "Lease/LeaseGrant", grant);
  let next = 0;
  const attach = async (): Promise<void> => {
    for (let from = next; from < target.keys; from = next) {
      next += 100;
      const success = times(100, (i) => ({ request_put: { key: keyOf(from + i), lease: LEASE } }));
      await insist(() => txn({ success })(target));
    }
  };
  await Promise.all(times(8, attach));
}

/** Returns the operations of a transaction that nests as many as the limits allow: 74,088. */
function nested(leaf: (i: number) => RequestOpInit, depth = 3, first = 0): RequestOpInit[] {
  return times(42, (i) =>
    depth === 1
      ? leaf(first * 42 + i)
      : { request_txn: { success: nested(leaf, depth - 1, first * 42 + i) } },
  );
}

/** Deletes all keys, and waits until a watcher has received the response that holds them. */
async function deleteWatched(target: Target): Promise<Outcome> {
  const start_revision = (await revisionOf(target)) + 1;
  const create = message(encodeWatchRequest, {
    create_request: { ...ALL, start_revision, prev_kv: true },
  });
  const lastKey = Buffer.from(keyOf(target.keys - 1));
  const isLast = (chunk: Buffer) => chunk.includes(lastKey) || chunk.includes("etcdserver:");
  const watched = call(target.session, "Watch/Watch", create, isLast);
  const deleted = await deleteAll(false)(target);
  return deleted.error !== null && !deleted.error.includes("timed out") ? deleted : watched;
}

const base64 = (bytes: Uint8Array): string => Buffer.from(bytes).toString("base64");
const largeKey = (i: number): Uint8Array => utf8(`/large/${i}`);

export const CASES: readonly StallCase[] = [
  { name: "no request", run: () => Bun.sleep(2000).then(() => ({ error: null, bytes: 0 })) },
  { name: "list all keys", run: range({}) },
  {
    name: "list all keys as JSON",
    run: ({ url }) =>
      http(`${url}/v3/kv/range`, { key: base64(ALL.key), range_end: base64(ALL.range_end) }),
  },
  {
    name: "search all keys over HTTP",
    isCairnOnly: true,
    run: ({ url }) => http(`${url}/kv/?list&contains=99999`),
  },
  {
    name: "sort all keys by revision",
    run: range({ keys_only: true, sort_target: BY_MOD, sort_order: DESCEND }),
  },
  {
    name: "ten largest values",
    run: range({ limit: 10, sort_target: BY_VALUE, sort_order: DESCEND }),
  },
  { name: "filter that matches nothing", run: range({ min_mod_revision: 2 ** 40 }) },
  {
    name: "txn: 128 compares of all keys",
    run: txn({ compare: times(128, () => ({ ...ALL, version: 1 })), success: [PUT] }),
  },
  {
    name: "txn: a put and 127 lists",
    run: txn({ success: [PUT, ...times(127, () => ({ request_range: ALL }))] }),
  },
  {
    name: "txn: 74,088 nested puts",
    run: txn({ success: nested((i) => ({ request_put: { key: utf8(`n${i}`) } })) }),
  },
  {
    name: "txn: 74,088 nested gets",
    run: txn({ success: nested((i) => ({ request_range: { key: utf8(`n${i}`) } })) }),
  },
  {
    name: "txn: rewrite 128 values of 1.4 MB",
    async prepare(target) {
      const value = new Uint8Array(1_400_000);
      for (let i = 0; i < 128; i++) {
        await insist(() =>
          txn({ success: [{ request_put: { key: largeKey(i), value } }] })(target),
        );
      }
    },
    run: txn({
      success: times(128, (i) => ({ request_put: { key: largeKey(i), ignore_value: true } })),
    }),
  },
  { name: "delete all keys", run: deleteAll(false) },
  { name: "delete all keys with prev_kv", run: deleteAll(true) },
  { name: "delete all keys, watched with prev_kv", run: deleteWatched },
  {
    name: "list the keys of a lease that has all",
    prepare: leaseAll,
    run: ({ session }) =>
      call(
        session,
        "Lease/LeaseTimeToLive",
        message(encodeLeaseTimeToLiveRequest, { ID: LEASE, keys: true }),
      ),
  },
  {
    name: "revoke that lease",
    prepare: leaseAll,
    run: ({ session }) =>
      call(session, "Lease/LeaseRevoke", message(encodeLeaseRevokeRequest, { ID: LEASE })),
  },
  { name: "compact all keys away", prepare: makeAllHistory, run: compactAll },
  { name: "hash", run: maintenance("HashKV", message(encodeHashKVRequest, {})) },
  { name: "snapshot", run: maintenance("Snapshot", EMPTY) },
  { name: "defragment", run: maintenance("Defragment", EMPTY) },
  {
    name: "defragment an emptied store",
    prepare: (target) => makeAllHistory(target).then(() => compactAll(target)),
    run: maintenance("Defragment", EMPTY),
  },
];

async function makeAllHistory(target) {
  await deleteAll(false)(target);
  return txn({ success: [PUT] })(target);
}

async function compactAll(target) {
  const request = { revision: await revisionOf(target), physical: true };
  return call(target.session, "KV/Compact", message(encodeCompactionRequest, request));
}
