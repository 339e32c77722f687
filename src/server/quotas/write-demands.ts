/**
 * Calculates how many bytes and puts a write needs from each prefix with a quota. For a transaction
 * the more demanding branch counts, because which one runs is known only when it is applied.
 *
 * Keys that a transaction deletes or shrinks make room for its puts, but each key only once:
 * otherwise a client could exceed every limit by naming one key repeatedly. So the deleted ranges
 * of a branch are merged first. Deletes in nested transactions make no room, because they may
 * overlap any other, nor do keys whose room an unfinished write already uses.
 */
import type { DeleteRangeRequest, PutRequest, RequestOp, TxnRequest } from "../../api/index.ts";
import { budget, type Steps } from "../../base/budget.ts";
import {
  compareBytes,
  isOpenEnd,
  latin1Bytes,
  latin1Text,
  prefixRangeEnd,
} from "../../base/bytes.ts";
import type { PrefixTotal, Store } from "../../mvcc/index.ts";
import { type KeyInterval, KeyIntervals } from "../../state/machine/index.ts";
import { isSingle, type TakenRoom } from "./taken-room.ts";

export interface Demand {
  /** Bytes that the keys and values would grow by; negative if they shrink. */
  bytes: number;
  puts: number;
}

export type Demands = Map<PrefixTotal, Demand>;

/** Inputs for finding the room that a transaction's deletes make. */
export interface Room {
  readonly store: Store;
  readonly taken: TakenRoom;
  /** Filled with the intervals of keys that make room for the transaction. */
  readonly makers: KeyInterval[];
}

/**
 * Most keys counted when a deleted range covers only a part of a prefix. Further keys make no room.
 * The bound keeps the loop short, because no other request runs meanwhile.
 */
const KEYS_COUNTED_MAX = 1000;
/** The same bound for all ranges and prefixes of one transaction together. */
const ALL_KEYS_COUNTED_MAX = 16_000;
/** Keys that take as long to count as a range takes to find. */
const KEYS_PER_LOOKUP = 32;
/** Maximum number of puts in a transaction that make room by shrinking a value. */
const MAKERS_MAX = 1024;
const OPERATION_UNITS = 1;
/** Sorts behind every key, in texts with one character per byte. */
const NO_END = "\u0100";
const OPEN_END = new Uint8Array([0]);

export function demandsOfPut(store: Store, request: PutRequest): Demands {
  const demands: Demands = new Map();
  const inner = store.totals().find(request.key);
  if (inner !== null) addToAll(demands, inner, growthOf(store, request), 1);
  return demands;
}

export function* demandsOfTxn(room: Room, request: TxnRequest): Steps<Demands> {
  // Deletes alone are never refused, and counting the keys of a wide one would be expensive.
  if (!(yield* putsUnderPrefix(room.store, request))) return new Map();
  return yield* demandsOfBranches(room, request, null);
}

/** `outerOpenBegin` is the `openBeginOf` the outermost branch for a nested transaction, and otherwise null. */
function* demandsOfBranches(
  room: Room,
  { success, failure }: TxnRequest,
  outerOpenBegin: string | null,
): Steps<Demands> {
  const demands = yield* demandsOf(room, success, outerOpenBegin);
  const other = yield* demandsOf(room, failure, outerOpenBegin);
  for (const total of new Set([...demands.keys(), ...other.keys()])) {
    const a = demands.get(total) ?? NOTHING;
    const b = other.get(total) ?? NOTHING;
    demands.set(total, { bytes: Math.max(a.bytes, b.bytes), puts: Math.max(a.puts, b.puts) });
  }
  return demands;
}

const NOTHING: Demand = { bytes: 0, puts: 0 };

function* putsUnderPrefix(store: Store, { success, failure }: TxnRequest): Steps<boolean> {
  for (const { request_put, request_txn } of success.concat(failure)) {
    budget.spend(OPERATION_UNITS);
    if (budget.isSpent()) yield;
    if (request_put !== undefined && store.totals().find(request_put.key) !== null) return true;
    if (request_txn !== undefined && (yield* putsUnderPrefix(store, request_txn))) return true;
  }
  return false;
}

function* demandsOf(
  room: Room,
  operations: readonly RequestOp[],
  outerOpenBegin: string | null,
): Steps<Demands> {
  const demands: Demands = new Map();
  const deleted: KeyInterval[] = [];
  const openBegin = outerOpenBegin ?? openBeginOf(operations);
  for (const { request_put, request_delete_range, request_txn } of operations) {
    budget.spend(OPERATION_UNITS);
    if (budget.isSpent()) yield;
    if (request_put !== undefined) addPut(demands, room, request_put, openBegin);
    if (request_delete_range !== undefined) deleted.push(intervalOf(request_delete_range));
    if (request_txn === undefined) continue;
    for (const [total, { bytes, puts }] of yield* demandsOfBranches(room, request_txn, openBegin)) {
      addTo(demands, total, bytes, puts);
    }
  }
  if (outerOpenBegin === null && deleted.length > 0) addDeletes(demands, room, deleted);
  return demands;
}

/** Returns the first key of the deletes without an end, or NO_END. Only those may cover a key that is also put. */
function openBeginOf(operations: readonly RequestOp[]): string {
  let first = NO_END;
  for (const { request_delete_range: deletion } of operations) {
    if (deletion === undefined || !isOpenEnd(deletion.range_end)) continue;
    const begin = latin1Text(deletion.key);
    if (begin < first) first = begin;
  }
  return first;
}

function addPut(
  demands: Demands,
  { store, taken, makers }: Room,
  request: PutRequest,
  openBegin: string,
): void {
  const inner = store.totals().find(request.key);
  if (inner === null) return;
  let bytes = growthOf(store, request);
  // The room of the previous value is already counted for the delete.
  if (openBegin !== NO_END && latin1Text(request.key) >= openBegin)
    bytes += store.bytesOf(request.key);
  if (bytes < 0) {
    const begin = latin1Text(request.key);
    const maker = { begin, end: `${begin}\0` };
    if (makers.length >= MAKERS_MAX || taken.meets(maker)) bytes = 0;
    else makers.push(maker);
  }
  addToAll(demands, inner, bytes, 1);
}

function growthOf(store: Store, { key, value, ignore_value }: PutRequest): number {
  return ignore_value ? 0 : key.length + value.length - store.bytesOf(key);
}

function intervalOf({ key, range_end }: DeleteRangeRequest): KeyInterval {
  const begin = latin1Text(key);
  if (range_end.length === 0) return { begin, end: `${begin}\0` };
  return { begin, end: isOpenEnd(range_end) ? NO_END : latin1Text(range_end) };
}

function addDeletes(
  demands: Demands,
  { store, taken, makers }: Room,
  deleted: readonly KeyInterval[],
): void {
  const joined = new KeyIntervals();
  joined.add(deleted);
  const allowance = { keys: ALL_KEYS_COUNTED_MAX };
  for (const interval of joined.intervals()) {
    if (taken.meets(interval)) continue;
    makers.push(interval);
    const { begin, end } = interval;
    const key = latin1Bytes(begin);
    if (isSingle(interval)) {
      addToAll(demands, store.totals().find(key), -store.bytesOf(key), 0);
      continue;
    }
    const rangeEnd = end === NO_END ? OPEN_END : latin1Bytes(end);
    for (const total of store.totals().list()) {
      const bytes = bytesWithin(store, total, key, rangeEnd, allowance);
      if (bytes > 0) addTo(demands, total, -bytes, 0);
    }
  }
}

/** Returns the bytes of a prefix's keys in [key, rangeEnd), or fewer if there are many keys. */
function bytesWithin(
  store: Store,
  { prefix, bytes }: PrefixTotal,
  key: Uint8Array,
  rangeEnd: Uint8Array,
  allowance: { keys: number },
): number {
  const prefixEnd = prefixRangeEnd(prefix);
  const hasStart = compareBytes(key, prefix) <= 0;
  const hasEnd =
    isOpenEnd(rangeEnd) || (!isOpenEnd(prefixEnd) && compareBytes(prefixEnd, rangeEnd) <= 0);
  if (hasStart && hasEnd) return bytes;
  const from = hasStart ? prefix : key;
  const to = hasEnd ? prefixEnd : rangeEnd;
  if (allowance.keys <= 0 || (!isOpenEnd(to) && compareBytes(from, to) >= 0)) return 0;
  const survey = store.survey();
  const keysMax = Math.min(KEYS_COUNTED_MAX, allowance.keys);
  const counted = survey.bytesOfRange(from, to, keysMax);
  allowance.keys -= KEYS_PER_LOOKUP + counted.keys;
  return counted.bytes;
}

/** Adds to the demand of the longest matching prefix and of all prefixes around it. */
function addToAll(demands: Demands, inner: PrefixTotal | null, bytes: number, puts: number): void {
  for (let total = inner; total !== null; total = total.outer) addTo(demands, total, bytes, puts);
}

function addTo(demands: Demands, total: PrefixTotal, bytes: number, puts: number): void {
  const demand = demands.get(total);
  if (demand === undefined) {
    demands.set(total, { bytes, puts });
    return;
  }
  demand.bytes += bytes;
  demand.puts += puts;
}
