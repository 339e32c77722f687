/** Leases with the keys that vanish with them. */
import * as z from "zod/mini";
import { KEYS_LISTED, LOCKS_MAX, leaseOverview } from "../../api/answers/index.ts";
import { decodeLeaseStatus, PieceReader } from "../../api/index.ts";
import { budget, type Steps } from "../../base/budget.ts";
import { copyBytes, equalBytes, latin1Bytes, latin1Text, utf8 } from "../../base/bytes.ts";
import { largeJsonResponse } from "./json-texts.ts";
import { hold } from "./member-calls.ts";
import { type Call, leaseId, type Operation, operation, optional, revision } from "./operation.ts";
import { runSettled } from "./run-settled.ts";
import { SmallestKeys } from "./smallest-keys.ts";

const LIMIT = 100;
const LIMIT_MAX = 1000;
/** Maximum size of the names of all listed locks. */
const LOCK_BYTES_MAX = 4 * 1024 * 1024;

/** Tags of LeaseLeasesResponse and LeaseTimeToLiveResponse. */
const LEASES_TAG = 0x12;
const TTL_TAG = 0x18;
const GRANTED_TAG = 0x20;
const KEYS_TAG = 0x2a;
const HAS_DEADLINE_TAG = 0x1f40;

export const leasesOperation: Operation = operation({
  method: "GET",
  path: "/leases",
  summary: "List leases and their keys",
  query: z.strictObject({
    id: optional(leaseId, "Return only this lease."),
    limit: optional(revision, "Maximum number of leases to return."),
  }),
  answers: {
    200: "The leases. `count` and `locks` cover all leases, regardless of `limit`.",
  },
  result: leaseOverview,
  async run(call) {
    const { query, encoded, memory } = call;
    if (query.id !== undefined) {
      const lease = await leaseOf(call, query.id, true);
      return largeJsonResponse(call, { count: 1, leases: [lease] });
    }
    const reader = new PieceReader(await encoded.unary("LeaseLeases", {}));
    hold(memory, reader.byteCount);
    const limit = Math.min(query.limit || LIMIT, LIMIT_MAX);
    const { count, firstIds, locks } = await runSettled(call, survey(reader, limit, call));
    memory.release(reader.byteCount);
    const leases: (object | undefined)[] = [];
    for (const id of firstIds) leases.push(await leaseOf(call, id, false));
    return largeJsonResponse(call, { count, leases, locks });
  },
});

interface LeaseSurvey {
  readonly count: number;
  readonly firstIds: readonly bigint[];
  readonly locks: readonly object[];
}

/** Goes through all leases. A client waits for a lock with a key that ends in the id of its lease. */
function* survey(reader: PieceReader, limit: number, { member }: Call): Steps<LeaseSurvey> {
  const firstIds: bigint[] = [];
  const names = new SmallestKeys(LOCKS_MAX, LOCK_BYTES_MAX);
  let clients = new Map<string, number>();
  const counted = (name: Uint8Array): [string, number] => {
    const text = latin1Text(name);
    return [text, clients.get(text)!];
  };
  let count = 0;
  let addedBytes = 0;
  while (reader.leftBytes > 0) {
    const tag = reader.varint();
    const bytes = reader.take(reader.varint());
    if (tag !== LEASES_TAG) continue;
    const { ID } = decodeLeaseStatus(bytes);
    if (count++ < limit) firstIds.push(ID);
    const end = `/${ID.toString(16)}`;
    for (const bytes of member.keysOfLease(ID)) {
      const key = latin1Text(bytes);
      const name = key.endsWith(end) ? key.slice(0, -end.length) : null;
      if (name !== null && names.add(latin1Bytes(name))) {
        clients.set(name, (clients.get(name) ?? 0) + 1);
        addedBytes += name.length;
      }
      if (clients.size > 2 * LOCKS_MAX || addedBytes > LOCK_BYTES_MAX) {
        // The counts of names that have been displaced by smaller ones are dropped.
        clients = new Map(names.keys.map(counted));
        budget.spend(clients.size / 4);
        addedBytes = 0;
      }
      budget.spend(0.125);
      if (budget.isSpent()) yield;
    }
    budget.spend(1);
    if (budget.isSpent()) yield;
  }
  const locks = names.keys.map((name) => ({ name, waiting: counted(name)[1] - 1 }));
  return { count, firstIds, locks };
}

/** Returns a lease with its places in line for locks first, or undefined if it does not exist. */
async function leaseOf(
  { encoded, memory, run }: Call,
  ID: bigint,
  hasAllKeys: boolean,
): Promise<object | undefined> {
  const pieces = await encoded.unary("LeaseTimeToLive", { ID, keys: true });
  const id = ID.toString(16);
  const end = utf8(`/${id}`);
  const isPlace = (key: Uint8Array): boolean => equalBytes(key.subarray(-end.length), end);
  const reader = new PieceReader(pieces);
  hold(memory, reader.byteCount);
  const { ttl, granted, hasDeadline, keyCount, places, others } = await run(
    readLease(reader, isPlace),
  );
  if (ttl < 0) return undefined;
  const lease = { id, ttl, granted, hasDeadline, keyCount };
  if (hasAllKeys) return { ...lease, keys: allKeys(pieces, isPlace) };
  const keys = [...places, ...others.slice(0, Math.max(0, KEYS_LISTED - places.length))];
  memory.release(reader.byteCount - keys.reduce((sum, key) => sum + key.length, 0));
  return { ...lease, keys };
}

interface LeaseSummary {
  ttl: number;
  granted: number;
  hasDeadline?: boolean;
  keyCount: number;
  /** First places in line for locks, and first other keys. */
  readonly places: Uint8Array[];
  readonly others: Uint8Array[];
}

function* readLease(
  reader: PieceReader,
  isPlace: (key: Uint8Array) => boolean,
): Steps<LeaseSummary> {
  const lease: LeaseSummary = { ttl: 0, granted: 0, keyCount: 0, places: [], others: [] };
  while (reader.leftBytes > 0) {
    const tag = reader.varint();
    if (tag === TTL_TAG) {
      const number = reader.number();
      lease.ttl = number.int64(number.bytes.length);
    } else if (tag === GRANTED_TAG) lease.granted = reader.varint();
    else if (tag === HAS_DEADLINE_TAG) lease.hasDeadline = reader.varint() !== 0;
    else if (tag === KEYS_TAG) {
      const key = reader.take(reader.varint());
      const [kept, keptMax] = isPlace(key)
        ? [lease.places, LOCKS_MAX]
        : [lease.others, KEYS_LISTED];
      if (kept.length < keptMax) kept.push(copyBytes(key));
      lease.keyCount++;
      budget.spendItem(key.length);
      if (budget.isSpent()) yield;
    } else reader.skip(tag);
  }
  return lease;
}

/** Yields the places and then the other keys, and undefined for each key that it passes over. */
function* allKeys(
  pieces: readonly Uint8Array[],
  isPlace: (key: Uint8Array) => boolean,
): Generator<Uint8Array | undefined, void> {
  for (const wantsPlaces of [true, false]) {
    for (const reader = new PieceReader(pieces); reader.leftBytes > 0; ) {
      const tag = reader.varint();
      if (tag === KEYS_TAG) {
        const key = reader.take(reader.varint());
        yield isPlace(key) === wantsPlaces ? key : undefined;
      } else reader.skip(tag);
    }
  }
}
