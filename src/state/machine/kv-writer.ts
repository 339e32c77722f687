/**
 * Write transaction of one command. It attaches keys to their leases, and detaches them, together
 * with each put and delete. Ranges and previous values are not read, but noted for the response.
 */
import {
  type DeleteRangeRequest,
  type DeleteRangeResponseInit,
  decodeKeyValue,
  type EtcdError,
  errKeyNotFound,
  type PutRequest,
  type PutResponseInit,
  type RangeRequest,
  type RangeResponseInit,
} from "../../api/index.ts";
import { budget, type Steps } from "../../base/budget.ts";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import type { Database } from "../../database/index.ts";
import { ALL_CHANGES, type Store, type StoreTransaction } from "../../mvcc/index.ts";
import { expiryOf, LeaseRule, type Lessor } from "../lease/index.ts";
import type { Command } from "./command.ts";
import type { ApplyCounters } from "./counters.ts";
import {
  type KvResponse,
  type PendingRead,
  PendingResponse,
  pendingRead,
  type ReadTarget,
  wholeRange,
} from "./pending-response.ts";
import { isExpiringPut } from "./request-checks.ts";

/** The parts of a command that decide how its TTLs apply. */
export type TtlContext = Pick<Command, "startMs" | "recordsDeadlines">;

const NO_TTLS: TtlContext = { startMs: 0, recordsDeadlines: false };

/** Begins the changes of an entry that may take several steps. The database does not commit until the entry ends. */
export function beginSteppedWrite(
  { database, store, lessor }: { database: Database; store: Store; lessor: Lessor },
  counters: ApplyCounters,
  ttls: TtlContext = NO_TTLS,
): KvWriter {
  database.holdCommits();
  return new KvWriter(store, lessor, counters, ttls);
}

/** Returns whether a put has a TTL. Only a command with a start time can give it one. */
export function hasTtl(request: PutRequest, startMs: number): boolean {
  return startMs > 0 && isExpiringPut(request);
}

export class KvWriter {
  readonly #lessor: Lessor;
  readonly #counters: ApplyCounters;
  readonly #transaction: StoreTransaction;
  readonly #beginRevision: number;
  readonly #ttls: TtlContext;
  readonly #reads: PendingRead[] = [];

  constructor(store: Store, lessor: Lessor, counters: ApplyCounters, ttls: TtlContext = NO_TTLS) {
    this.#ttls = ttls;
    this.#lessor = lessor;
    this.#counters = counters;
    this.#beginRevision = store.revision();
    this.#transaction = store.beginTransaction();
  }

  /**
   * Returns the revision for a response's header: one more than at the start once something
   * changed.
   */
  revision(): number {
    return this.#beginRevision + (this.#transaction.changeCount > 0 ? 1 : 0);
  }

  /** Notes a range, which sees the changes made so far. The caller has checked its revision. */
  range(request: RangeRequest): RangeResponseInit {
    const response: RangeResponseInit = { header: { revision: this.revision() } };
    const target = { field: "kvs", response } as const;
    if (request.revision > 0) this.#reads.push(pendingRead(target, request, request.revision));
    else this.#readCurrent(target, request);
    return response;
  }

  /** Puts a key. The caller has checked that the lease exists. */
  put(request: PutRequest): PutResponseInit | EtcdError {
    const { key } = request;
    let { value, lease } = request;
    const isExpiring = hasTtl(request, this.#ttls.startMs);
    const keepsLease = request.ignore_lease && !isExpiring;
    if (request.ignore_value || keepsLease) {
      const record = this.#transaction.getRecord(key);
      if (record === undefined) return errKeyNotFound;
      const kv = decodeKeyValue(record);
      if (request.ignore_value) value = kv.value;
      // A database from elsewhere may name a lease that is gone.
      if (keepsLease) lease = this.#lessor.has(kv.lease) ? kv.lease : 0n;
    }
    const response: PutResponseInit = { header: { revision: this.#beginRevision + 1 } };
    if (request.prev_kv) {
      this.#readCurrent({ field: "prev_kv", response }, wholeRange(key, EMPTY_BYTES));
    }
    if (isExpiring) {
      const own = this.#lessor.ownLeaseOf(key);
      const isRefresh = own !== 0n && request.is_refresh && request.ignore_value;
      if (!isRefresh) this.#recordExpiry(key);
      lease = own || this.#newLeaseId(request);
      this.#setTtl(lease, request);
      response.lease = lease;
      if (own === 0n) this.#counters.leasesGranted++;
      if (isRefresh) {
        response.header = { revision: this.revision() };
        response.is_unchanged = true;
        return response;
      }
    } else this.#recordExpiry(key);
    this.#transaction.put(key, value, lease);
    this.#lessor.attach(key, lease, this.#transaction.nextRevision);
    this.#counters.notePut(key.length + value.length);
    return response;
  }

  *deleteRange({ key, range_end, prev_kv }: DeleteRangeRequest): Steps<DeleteRangeResponseInit> {
    const response: DeleteRangeResponseInit = {};
    if (prev_kv) this.#readCurrent({ field: "prev_kvs", response }, wholeRange(key, range_end));
    const detach = (leased: Uint8Array): void => {
      this.#recordExpiry(leased);
      this.#lessor.detach(leased);
    };
    const deleted = yield* this.#transaction.deleteSteps(key, range_end, detach);
    this.#counters.deletes += deleted;
    response.header = { revision: this.revision() };
    response.deleted = deleted;
    return response;
  }

  /** Removes a lease, and deletes its keys in the order of their bytes, as etcd does. */
  *revokeLease(id: bigint): Steps<void> {
    const lease = this.#lessor.get(id)!;
    const expiry = lease.rule === LeaseRule.plain ? null : expiryOf(lease);
    for (const key of this.#lessor.beginRevoke(id)) {
      if (expiry !== null) this.#transaction.recordExpiry(key, expiry);
      if (this.#transaction.deleteKey(key)) this.#counters.deletes++;
      this.#lessor.detach(key);
      if (budget.isSpent()) yield;
    }
  }

  /** Ends the transaction. Returns the response with its header, still pending if it needs reads. */
  end<Response extends KvResponse>(response: Response): Response | PendingResponse<Response> {
    const { changeCount } = this.#transaction;
    response.header = { revision: this.#transaction.end() };
    if (this.#reads.length === 0) return response;
    // Reads after the last change see a whole revision, in which keys are counted faster.
    for (const read of this.#reads) if (read.subLimit === changeCount) read.subLimit = ALL_CHANGES;
    return new PendingResponse(response, this.#reads);
  }

  /** A key that goes back to an earlier version also gets the lease of that version, if that has remained. */
  #newLeaseId({ lease, deadline }: PutRequest): bigint {
    if (deadline !== undefined && this.#lessor.isDetached(lease)) return lease;
    return this.#lessor.freeId(lease, this.#ttls.startMs + this.#lessor.count());
  }

  #setTtl(lease: bigint, { ttl_ms, deadline }: PutRequest): void {
    const { startMs, recordsDeadlines } = this.#ttls;
    if (deadline === undefined) {
      this.#lessor.setTtl(lease, ttl_ms!, startMs, recordsDeadlines);
      return;
    }
    // The leader's timer runs for the TTL, and must not end the lease before its deadline.
    const ttlMs = Math.max(deadline.ttl_ms, deadline.expires_ms - startMs, 1);
    this.#lessor.setTtl(lease, ttlMs, deadline.expires_ms - ttlMs, recordsDeadlines);
  }

  /** Keeps the deadline of a key in its history, before the key is overwritten or deleted. */
  #recordExpiry(key: Uint8Array): void {
    const lease = this.#lessor.expiringLeaseOf(key);
    if (lease === undefined) return;
    if (lease.rule !== LeaseRule.plain || this.#ttls.recordsDeadlines) {
      this.#transaction.recordExpiry(key, expiryOf(lease));
    }
  }

  #readCurrent(target: ReadTarget, request: RangeRequest): void {
    const { changeCount } = this.#transaction;
    const subLimit = changeCount > 0 ? changeCount : ALL_CHANGES;
    this.#reads.push(pendingRead(target, request, this.revision(), subLimit));
  }
}
