/**
 * Checks requests by rules that need no state. They are in etcd's order, because clients see the
 * first error.
 */
import {
  type DeleteRangeRequest,
  EtcdError,
  errDuplicateKey,
  errEmptyKey,
  errInvalidSortOption,
  errKeyNotFound,
  errLeaseProvided,
  errLeaseTTLTooLarge,
  errTooManyOps,
  errValueProvided,
  GrpcCode,
  type PutRequest,
  type RangeRequest,
  ReceivedWrite,
  type RequestOp,
  type TxnRequest,
} from "../../api/index.ts";
import { budget, runSteps, type Steps } from "../../base/budget.ts";
import { latin1Text } from "../../base/bytes.ts";
import { LEASE_TTL_SECONDS_MAX } from "../lease/index.ts";
import { type KeyInterval, KeyIntervals } from "./key-intervals.ts";

const SORT_ORDER_LAST = 2;
const SORT_TARGET_LAST = 4;

const errInvalidTtl = new EtcdError(
  GrpcCode.InvalidArgument,
  "etcdserver: ttl_ms must be positive",
);
const errInvalidDeadline = new EtcdError(
  GrpcCode.InvalidArgument,
  "etcdserver: a deadline must be after 1970, and its TTL must not be negative",
);
/** Leaves room for the longest TTL, counted from any plausible time. */
const DEADLINE_MS_MAX = 2 * LEASE_TTL_SECONDS_MAX * 1000;

export function checkRange(request: RangeRequest): EtcdError | null {
  if (request.key.length === 0) return errEmptyKey;
  if (request.sort_order < 0 || request.sort_order > SORT_ORDER_LAST) return errInvalidSortOption;
  if (request.sort_target < 0 || request.sort_target > SORT_TARGET_LAST) {
    return errInvalidSortOption;
  }
  return null;
}

export function checkPut(request: PutRequest): EtcdError | null {
  // Such a write has a key and a value, and uses both.
  if (request instanceof ReceivedWrite) return null;
  if (request.key.length === 0) return errEmptyKey;
  if (request.ignore_value && request.value.length !== 0) return errValueProvided;
  if (request.deadline !== undefined) {
    const { expires_ms, ttl_ms } = request.deadline;
    if (Math.max(expires_ms, ttl_ms) > DEADLINE_MS_MAX) return errLeaseTTLTooLarge;
    return expires_ms > 0 && ttl_ms >= 0 ? null : errInvalidDeadline;
  }
  if (request.ttl_ms !== undefined) {
    if (request.ttl_ms > LEASE_TTL_SECONDS_MAX * 1000) return errLeaseTTLTooLarge;
    return request.ttl_ms > 0 ? null : errInvalidTtl;
  }
  if (request.ignore_lease && request.lease !== 0n) return errLeaseProvided;
  return null;
}

/** Returns whether a put asks for a lease of its own. */
export function isExpiringPut({ ttl_ms, deadline }: PutRequest): boolean {
  return ttl_ms !== undefined || deadline !== undefined;
}

/** Returns the shortest TTL among the puts of a write: Infinity if none has one, and 0 for an exact deadline. */
export function shortestTtlMs(request: PutRequest | TxnRequest): number {
  if (request instanceof ReceivedWrite) return Infinity;
  if (!("success" in request)) return request.deadline ? 0 : (request.ttl_ms ?? Infinity);
  return Math.min(shortestInBranch(request.success), shortestInBranch(request.failure));
}

function shortestInBranch(operations: readonly RequestOp[]): number {
  let ttlMs = Infinity;
  for (const operation of operations) {
    const write = operation.request_put ?? operation.request_txn;
    if (write !== undefined) ttlMs = Math.min(ttlMs, shortestTtlMs(write));
  }
  return ttlMs;
}

export function checkDeleteRange(request: DeleteRangeRequest): EtcdError | null {
  return request.key.length === 0 ? errEmptyKey : null;
}

/**
 * Checks the sizes of a transaction, then every compare and operation, and then overlapping writes.
 */
export function checkTxn(request: TxnRequest, operationsMax: number): EtcdError | null {
  // Such a transaction has one compare and one put, whose keys are not empty.
  if (request instanceof ReceivedWrite && operationsMax > 0) return null;
  const problem = checkTxnShape(request, operationsMax);
  if (problem !== null || !(mayOverlap(request.success) || mayOverlap(request.failure))) {
    return problem;
  }
  return runSteps(checkBranches(request));
}

/** Like `checkTxn`, for a large transaction. */
export function* checkTxnInSteps(
  request: TxnRequest,
  operationsMax: number,
): Steps<EtcdError | null> {
  return checkTxnShape(request, operationsMax) ?? (yield* checkBranches(request));
}

/** Most transactions have a single write, which overlaps nothing. */
function mayOverlap(operations: readonly RequestOp[]): boolean {
  return operations.length > 1 || operations[0]?.request_txn !== undefined;
}

function* checkBranches({ success, failure }: TxnRequest): Steps<EtcdError | null> {
  return problemOf(yield* checkOverlaps(success)) ?? problemOf(yield* checkOverlaps(failure));
}

function checkTxnShape(request: TxnRequest, operationsMax: number): EtcdError | null {
  const { compare, success, failure } = request;
  const longest = Math.max(compare.length, success.length, failure.length);
  if (longest > operationsMax) return errTooManyOps;
  for (const item of compare) {
    if (item.key.length === 0) return errEmptyKey;
  }
  // A nested transaction may have as many operations as its parent left.
  const left = operationsMax - longest;
  return checkOperations(success, left) ?? checkOperations(failure, left);
}

function checkOperations(
  operations: readonly RequestOp[],
  operationsMax: number,
): EtcdError | null {
  for (const operation of operations) {
    const problem = checkOperation(operation, operationsMax);
    if (problem !== null) return problem;
  }
  return null;
}

function checkOperation(operation: RequestOp, operationsMax: number): EtcdError | null {
  if (operation.request_range !== undefined) return checkRange(operation.request_range);
  if (operation.request_put !== undefined) return checkPut(operation.request_put);
  if (operation.request_delete_range !== undefined) {
    return checkDeleteRange(operation.request_delete_range);
  }
  if (operation.request_txn !== undefined) {
    return checkTxnShape(operation.request_txn, operationsMax);
  }
  return errKeyNotFound;
}

/** Keys that one branch puts, and ranges that it deletes, with everything nested in it. */
interface Writes {
  readonly puts: Set<string>;
  readonly deletes: KeyIntervals;
}

function problemOf(result: Writes | EtcdError): EtcdError | null {
  return "code" in result ? result : null;
}

/**
 * Returns the range of a delete for the check of overlaps. As in etcd, an end of one zero byte does
 * not mean "no end" here, so such a delete overlaps no put.
 */
function intervalOf({ key, range_end }: DeleteRangeRequest): KeyInterval {
  const begin = latin1Text(key);
  return { begin, end: range_end.length === 0 ? `${begin}\0` : latin1Text(range_end) };
}

/**
 * Checks that a branch puts a key at most once, and never in a range that is deleted on the same
 * level or by an earlier nested transaction. Only one branch of a nested transaction runs, so its
 * branches may overlap. As in etcd, a put may come before a nested delete of its key.
 */
function* checkOverlaps(operations: readonly RequestOp[]): Steps<Writes | EtcdError> {
  budget.spend(operations.length);
  if (budget.isSpent()) yield;
  const deletes = new KeyIntervals();
  const puts = new Set<string>();
  deletes.add(
    operations.flatMap(({ request_delete_range: deletion }) =>
      deletion === undefined ? [] : [intervalOf(deletion)],
    ),
  );
  for (const operation of operations) {
    if (operation.request_txn === undefined) continue;
    const problem = yield* mergeNested(operation.request_txn, puts, deletes);
    if (problem !== null) return problem;
  }
  for (const operation of operations) {
    if (operation.request_put === undefined) continue;
    const key = latin1Text(operation.request_put.key);
    if (puts.has(key) || deletes.cover(key)) return errDuplicateKey;
    puts.add(key);
  }
  return { puts, deletes };
}

function* mergeNested(
  txn: TxnRequest,
  puts: Set<string>,
  deletes: KeyIntervals,
): Steps<EtcdError | null> {
  const taken = yield* checkOverlaps(txn.success);
  if ("code" in taken) return taken;
  const other = yield* checkOverlaps(txn.failure);
  if ("code" in other) return other;
  for (const key of taken.puts) {
    budget.spend(1 / 2);
    if (budget.isSpent()) yield;
    if (puts.has(key) || deletes.cover(key)) return errDuplicateKey;
    puts.add(key);
  }
  for (const key of other.puts) {
    budget.spend(1 / 2);
    if (budget.isSpent()) yield;
    if (puts.has(key) && !taken.puts.has(key)) return errDuplicateKey;
    if (deletes.cover(key)) return errDuplicateKey;
    puts.add(key);
  }
  yield* deletes.merge(taken.deletes.intervals());
  yield* deletes.merge(other.deletes.intervals());
  return null;
}

/** Returns whether a transaction has only ranges. */
export function isReadOnlyTxn(request: TxnRequest): boolean {
  if (request instanceof ReceivedWrite) return false;
  const isRange = (operation: RequestOp) => operation.request_range !== undefined;
  return request.success.every(isRange) && request.failure.every(isRange);
}

/**
 * Returns whether all ranges of a read-only transaction are serializable. True also for one without
 * any.
 */
export function isSerializableTxn(request: TxnRequest): boolean {
  const local = (operation: RequestOp) => operation.request_range?.serializable === true;
  return request.success.every(local) && request.failure.every(local);
}

/** Returns whether a transaction only reads, and waits for the latest state like a linearizable range. */
export function isLinearizableReadTxn(request: TxnRequest): boolean {
  return isReadOnlyTxn(request) && !isSerializableTxn(request);
}

const PUT_OVERHEAD_BYTES = 256;
const LEASE_COST_BYTES = 64;

/** Returns the most bytes that a request may add to the database, as etcd's quota counts them. */
export function putCost(request: PutRequest): number {
  if (request instanceof ReceivedWrite) return PUT_OVERHEAD_BYTES + request.putBytes;
  const leaseBytes = isExpiringPut(request) ? LEASE_COST_BYTES : 0;
  return PUT_OVERHEAD_BYTES + leaseBytes + request.key.length + request.value.length;
}

export function leaseGrantCost(): number {
  return LEASE_COST_BYTES;
}

export function txnCost(request: TxnRequest): number {
  if (request instanceof ReceivedWrite) return PUT_OVERHEAD_BYTES + request.putBytes;
  return Math.max(costOf(request.success), costOf(request.failure));
}

function costOf(operations: readonly RequestOp[]): number {
  let total = 0;
  for (const operation of operations) {
    if (operation.request_put !== undefined) total += putCost(operation.request_put);
    if (operation.request_txn !== undefined) total += txnCost(operation.request_txn);
  }
  return total;
}
