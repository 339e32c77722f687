/**
 * Checks the space for puts with `ignore_value`. Such a put stores the current value again, so a
 * request of a few bytes can add megabytes. Rewrites that are proposed but not yet applied count as
 * well, because the limit on the size of pending proposals does not bound them.
 */
import {
  type CallContext,
  type EtcdError,
  errRequestTooManyRequests,
  type PutRequest,
  ReceivedWrite,
  type RequestOp,
  type TxnRequest,
} from "../../api/index.ts";
import type { Need } from "../../auth/index.ts";
import type { Store } from "../../mvcc/index.ts";
import { type LeaseKeys, putNeed, txnNeed } from "../../state-machine/index.ts";
import type { Access } from "../access/access.ts";
import type { MemoryGuard } from "../memory/memory-guard.ts";
import type { Waiter } from "../requests/proposal-queue.ts";
import type { QuotaGuard } from "./quota-guard.ts";

export interface RewriteGuardParts {
  readonly store: Pick<Store, "bytesOf">;
  readonly quota: Pick<QuotaGuard, "refuse" | "hasRoom">;
  readonly memory: Pick<MemoryGuard, "refuseStored">;
  readonly access: Pick<Access, "isOn" | "refuse">;
  readonly leases: LeaseKeys;
}

type Call = Waiter & { readonly context: CallContext };

export class RewriteGuard {
  readonly #parts: RewriteGuardParts;
  #pendingBytes = 0;

  constructor(parts: RewriteGuardParts) {
    this.#parts = parts;
  }

  /** Returns the call to use for the rest of a put, or the error if there is no room. */
  admitPut(request: PutRequest, call: Call): Call | EtcdError {
    if (request instanceof ReceivedWrite) return call;
    const bytes = this.#bytesOfPut(request);
    return bytes === 0 ? call : this.#admit(bytes, call, putNeed(request, this.#parts.leases));
  }

  /** Like `admitPut`, for the branch of a transaction that rewrites more. */
  admitTxn(request: TxnRequest, call: Call): Call | EtcdError {
    if (request instanceof ReceivedWrite) return call;
    const bytes = this.#bytesOfTxn(request);
    return bytes === 0 ? call : this.#admit(bytes, call, txnNeed(request, this.#parts.leases));
  }

  #admit(bytes: number, call: Call, need: Need): Call | EtcdError {
    const { quota, memory, access } = this.#parts;
    // A caller without permission must not raise the alarm. Its write fails when it is applied.
    if (access.isOn() && access.refuse(call.context, need) !== null) return call;
    const allBytes = this.#pendingBytes + bytes;
    const problem = quota.refuse(bytes) ?? memory.refuseStored(allBytes);
    if (problem !== null) return problem;
    // The pending rewrites may still fail, so they are no reason for the alarm.
    if (!quota.hasRoom(allBytes)) return errRequestTooManyRequests;
    this.#pendingBytes = allBytes;
    return {
      context: call.context,
      arrivedMs: call.arrivedMs,
      keepRequest: (request) => call.keepRequest?.(request),
      succeed: (reply: never) => {
        this.#pendingBytes -= bytes;
        call.succeed(reply);
      },
      fail: (error) => {
        this.#pendingBytes -= bytes;
        call.fail(error);
      },
    };
  }

  #bytesOfPut(request: PutRequest): number {
    return request.ignore_value ? this.#parts.store.bytesOf(request.key) : 0;
  }

  #bytesOfTxn({ success, failure }: TxnRequest): number {
    return Math.max(this.#bytesOfBranch(success), this.#bytesOfBranch(failure));
  }

  #bytesOfBranch(operations: readonly RequestOp[]): number {
    let bytes = 0;
    for (const { request_put, request_txn } of operations) {
      if (request_put !== undefined) bytes += this.#bytesOfPut(request_put);
      if (request_txn !== undefined) bytes += this.#bytesOfTxn(request_txn);
    }
    return bytes;
  }
}
