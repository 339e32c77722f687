/**
 * Applies writes of one key directly from the bytes of a log entry: most puts, and transactions
 * that put one key if its version or revision is as expected, like most of kube-apiserver's. Other
 * commands are decoded first.
 */
import { GuardedPut, PlainPut, type TxnResponseInit } from "../../api/index.ts";
import { copyPart, copyRange } from "../../base/bytes.ts";
import type { Store } from "../../mvcc/index.ts";
import type { Lessor } from "../lease/index.ts";
import type { Command } from "./command.ts";
import type { ApplyCounters } from "./counters.ts";
import { isAsAsked, numberOf } from "./txn-compare.ts";

const plainPut = new PlainPut();
const guardedPut = new GuardedPut();
const REUSED_KEY_BYTES_MAX = 255;
/** One array for each length of a key. The store and the lessor copy the keys that they keep. */
const reusedKeys: (Uint8Array | undefined)[] = new Array(REUSED_KEY_BYTES_MAX + 1).fill(undefined);

/** Applies a command if it is a plain put. Returns the new revision, or 0. */
export function applyPlainPut(
  { bytes, requestStart }: Command,
  store: Store,
  lessor: Lessor,
  counters: ApplyCounters,
): number {
  if (!plainPut.read(bytes, requestStart, bytes.length)) return 0;
  const key = borrowKey(bytes, plainPut.key.start, plainPut.key.end);
  return applyPut(plainPut, key, 0, bytes, store, lessor, counters);
}

/**
 * Applies a command if it is a guarded put, its compare succeeds and its lease exists. Returns null
 * otherwise.
 */
export function applyGuardedPut(
  { bytes, requestStart }: Command,
  store: Store,
  lessor: Lessor,
  counters: ApplyCounters,
): TxnResponseInit | null {
  if (!guardedPut.read(bytes, requestStart, bytes.length)) return null;
  const { comparedKey, target, result, number } = guardedPut;
  const key = borrowKey(bytes, comparedKey.start, comparedKey.end);
  const known = store.keyRevisions(key);
  if (!isAsAsked(result, numberOf(known, target) - number)) return null;
  // Nearly all such transactions put the key that they compare.
  const { put } = guardedPut;
  const revision = isAt(key, bytes, put.key.start, put.key.end)
    ? applyPut(put, key, known?.entry ?? 0, bytes, store, lessor, counters)
    : applyPut(put, copyPart(bytes, put.key.start, put.key.end), 0, bytes, store, lessor, counters);
  if (revision === 0) return null;
  const header = { revision };
  counters.txns++;
  return { header, succeeded: true, responses: [{ response_put: { header } }] };
}

/**
 * Applies a put that was found in these bytes. Returns the new revision, or 0 if its lease is gone, or if it
 * replaces a version with a deadline.
 */
function applyPut(
  put: PlainPut,
  key: Uint8Array,
  entry: number,
  bytes: Uint8Array,
  store: Store,
  lessor: Lessor,
  counters: ApplyCounters,
): number {
  const { value, lease } = put;
  if (lease !== 0n && !lessor.has(lease)) return 0;
  if (lessor.expiringLeaseOf(key) !== undefined) return 0;
  const transaction = store.beginTransaction();
  transaction.putPart(key, bytes, value.start, value.end, lease, entry);
  lessor.attach(key, lease);
  counters.notePut(key.length + value.end - value.start);
  return transaction.end();
}

/** Returns a copy of bytes[start, end) that is valid until the next call. */
function borrowKey(bytes: Uint8Array, start: number, end: number): Uint8Array {
  const length = end - start;
  if (length > REUSED_KEY_BYTES_MAX) return copyPart(bytes, start, end);
  const key = reusedKeys[length] ?? new Uint8Array(length);
  reusedKeys[length] = key;
  copyRange(bytes, start, end, key, 0);
  return key;
}

/** Returns whether bytes[start, end) equal `key`. */
function isAt(key: Uint8Array, bytes: Uint8Array, start: number, end: number): boolean {
  if (key.length !== end - start) return false;
  for (let i = 0; i < key.length; i++) if (key[i] !== bytes[start + i]) return false;
  return true;
}
