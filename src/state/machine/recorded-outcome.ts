/**
 * Converts the reply of a write to a few numbers, and rebuilds the reply from these numbers and the
 * same request. A rebuilt reply reads its ranges and previous values where the first one did.
 *
 * The first number is 0 for a success, or else the position of the error in RECORDED_ERRORS plus
 * one. A success continues with the revision before the write. Then come, in the order of the
 * operations, the branch of each transaction (1 for `success`) and the count of each delete. A put with a
 * TTL adds the upper and lower half of its lease ID, and 1 if it has only moved the deadline.
 */
import {
  type DeleteRangeRequest,
  type DeleteRangeResponseInit,
  decodeDeleteRangeRequest,
  decodePutRequest,
  decodeTxnRequest,
  EtcdError,
  errCompacted,
  errFutureRev,
  errKeyNotFound,
  errLeaseNotFound,
  type PutRequest,
  type PutResponseInit,
  type RangeRequest,
  type RangeResponseInit,
  type ResponseOpInit,
  type TxnRequest,
  type TxnResponseInit,
} from "../../api/index.ts";
import { budget, type Steps } from "../../base/budget.ts";
import { compareBytes, EMPTY_BYTES } from "../../base/bytes.ts";
import { ALL_CHANGES } from "../../mvcc/index.ts";
import { type Command, CommandKind } from "./command.ts";
import { isAttempt } from "./idempotency-records.ts";
import { decodeLargeTxn, isLargeTxnCommand } from "./large-txn.ts";
import {
  type KvResponse,
  type PendingRead,
  PendingResponse,
  pendingRead,
  type ReadTarget,
  wholeRange,
} from "./pending-response.ts";
import { isExpiringPut } from "./request-checks.ts";

/**
 * Errors that depend on the stored keys and leases. Their positions are stored, so new ones go last.
 * Other errors, such as an expired token or a full disk, are not an outcome: the client may remove
 * the cause and send the same key again.
 */
const RECORDED_ERRORS: readonly EtcdError[] = [
  errKeyNotFound,
  errLeaseNotFound,
  errCompacted,
  errFutureRev,
];

/** Returns null for a reply that is not recorded. */
export function outcomeOf(
  { kind, idempotency }: Command,
  reply: object,
  revisionBefore: number,
): number[] | null {
  const response = reply instanceof PendingResponse ? reply.outline : reply;
  if (isAttempt(idempotency!) && (response as TxnResponseInit).succeeded !== true) return null;
  if (reply instanceof EtcdError) {
    return RECORDED_ERRORS.includes(reply) ? [RECORDED_ERRORS.indexOf(reply) + 1] : null;
  }
  const outcome = [0, revisionBefore];
  if (kind === CommandKind.txn) addTxn(outcome, response);
  else if (kind === CommandKind.deleteRange) addDelete(outcome, response);
  else addPut(outcome, response);
  return outcome;
}

function addTxn(outcome: number[], { succeeded, responses = [] }: TxnResponseInit): void {
  outcome.push(succeeded === true ? 1 : 0);
  for (const {
    response_put: put,
    response_delete_range: deletion,
    response_txn: nested,
  } of responses) {
    if (deletion !== undefined) addDelete(outcome, deletion);
    else if (nested !== undefined) addTxn(outcome, nested);
    else if (put !== undefined) addPut(outcome, put);
  }
}

function addPut(outcome: number[], { lease, is_unchanged }: PutResponseInit): void {
  if (lease === undefined) return;
  const id = BigInt.asUintN(64, lease);
  outcome.push(Number(id >> 32n), Number(BigInt.asUintN(32, id)), is_unchanged ? 1 : 0);
}

function addDelete(outcome: number[], { deleted = 0 }: DeleteRangeResponseInit): void {
  outcome.push(deleted);
}

/** `command` must have the request that had this outcome. */
export function* rebuildReply(
  command: Command,
  outcome: readonly number[],
): Steps<PendingResponse | EtcdError> {
  if (outcome[0] !== 0) return RECORDED_ERRORS[outcome[0]! - 1]!;
  const { kind, request } = command;
  const builder = new ResponseBuilder(outcome);
  if (kind === CommandKind.put) return builder.end(builder.put(decodePutRequest(request)));
  if (kind === CommandKind.deleteRange) {
    return builder.end(builder.deleteRange(decodeDeleteRangeRequest(request)));
  }
  const isLarge = isLargeTxnCommand(command);
  const txn = isLarge ? yield* decodeLargeTxn(command) : decodeTxnRequest(request);
  const pending = builder.end(yield* builder.txn(txn));
  pending.hasManyOperations = isLarge;
  return pending;
}

/** Builds the responses that KvWriter built, without changing anything. */
class ResponseBuilder {
  readonly #outcome: readonly number[];
  readonly #reads: PendingRead[] = [];
  #next = 2;
  #changeCount = 0;
  #lastPutKey: Uint8Array = EMPTY_BYTES;
  /** First key of the deleted ranges without an end. Only those may contain a key that the transaction also puts. */
  #openDeleteKey: Uint8Array | null = null;

  constructor(outcome: readonly number[]) {
    this.#outcome = outcome;
  }

  put(request: PutRequest): PutResponseInit {
    const { key, prev_kv } = request;
    const response: PutResponseInit = {};
    if (prev_kv) this.#read({ field: "prev_kv", response }, wholeRange(key, EMPTY_BYTES));
    // The recorded attempt of an increment had no TTL if the counter existed then.
    if (isExpiringPut(request) && this.#next < this.#outcome.length) {
      const high = BigInt(this.#outcome[this.#next++]!);
      response.lease = BigInt.asIntN(64, (high << 32n) | BigInt(this.#outcome[this.#next++]!));
      if (this.#outcome[this.#next++] === 1) response.is_unchanged = true;
    }
    if (!response.is_unchanged) this.#changeCount++;
    if (compareBytes(key, this.#lastPutKey) > 0) this.#lastPutKey = key;
    response.header = { revision: this.#revision() };
    return response;
  }

  deleteRange({ key, range_end, prev_kv }: DeleteRangeRequest): DeleteRangeResponseInit {
    const response: DeleteRangeResponseInit = {};
    if (prev_kv) this.#read({ field: "prev_kvs", response }, wholeRange(key, range_end));
    response.deleted = this.#outcome[this.#next++]!;
    this.#changeCount += response.deleted;
    const isOpen = range_end.length === 1 && range_end[0] === 0 && response.deleted > 0;
    if (isOpen && compareBytes(key, this.#openDeleteKey ?? key) <= 0) this.#openDeleteKey = key;
    response.header = { revision: this.#revision() };
    return response;
  }

  *txn({ success, failure }: TxnRequest): Steps<TxnResponseInit> {
    const succeeded = this.#outcome[this.#next++] === 1;
    const responses: ResponseOpInit[] = [];
    for (const operation of succeeded ? success : failure) {
      budget.spend(1 / 4);
      if (budget.isSpent()) yield;
      const { request_put: put, request_range: range, request_delete_range: deletion } = operation;
      if (put !== undefined) responses.push({ response_put: this.put(put) });
      else if (range !== undefined) responses.push({ response_range: this.#range(range) });
      else if (deletion !== undefined) {
        responses.push({ response_delete_range: this.deleteRange(deletion) });
      } else responses.push({ response_txn: yield* this.txn(operation.request_txn!) });
    }
    return { header: {}, succeeded, responses };
  }

  end(response: KvResponse): PendingResponse {
    response.header = { revision: this.#revision() };
    for (const read of this.#reads) {
      if (read.subLimit === this.#changeCount) read.subLimit = ALL_CHANGES;
    }
    const pending = new PendingResponse(response, this.#reads);
    pending.needsReplacedVersions =
      this.#openDeleteKey !== null &&
      compareBytes(this.#lastPutKey, this.#openDeleteKey) >= 0 &&
      this.#reads.some(({ subLimit }) => subLimit !== ALL_CHANGES);
    return pending;
  }

  #range(request: RangeRequest): RangeResponseInit {
    const response: RangeResponseInit = { header: { revision: this.#revision() } };
    const target = { field: "kvs", response } as const;
    if (request.revision > 0) this.#reads.push(pendingRead(target, request, request.revision));
    else this.#read(target, request);
    return response;
  }

  #read(target: ReadTarget, request: RangeRequest): void {
    const subLimit = this.#changeCount > 0 ? this.#changeCount : ALL_CHANGES;
    this.#reads.push(pendingRead(target, request, this.#revision(), subLimit));
  }

  #revision(): number {
    return this.#outcome[1]! + (this.#changeCount > 0 ? 1 : 0);
  }
}
