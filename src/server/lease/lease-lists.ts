/**
 * Builds the lease responses that can be long, in steps: the list of all leases, and the keys of one
 * lease. Entries are applied between the steps, so a long list has every item that existed all the
 * time, and may have those that came or went meanwhile.
 */
import {
  type CallContext,
  decodeLeaseLeasesResponse,
  decodeLeaseTimeToLiveResponse,
  EncodedMessage,
  EtcdError,
  encoded,
  encodeLeaseLeasesResponse,
  encodeLeaseStatus,
  encodeLeaseTimeToLiveResponse,
  errContextCanceled,
  errTooManyReads,
  type LeaseLeasesResponseInit,
  type LeaseTimeToLiveResponseInit,
  ProtoWriter,
  type ResponseHeaderInit,
  type UnaryCall,
} from "../../api/index.ts";
import { budget, type Steps } from "../../base/budget.ts";
import { concatBytes, copyPart } from "../../base/bytes.ts";
import type { Background } from "../../io/index.ts";
import { RecordList } from "../../mvcc/index.ts";
import type { Lessor } from "../../state/lease/index.ts";
import { leaseNeed } from "../../state/machine/index.ts";
import type { Access } from "../access/access.ts";
import { LongReads } from "../background/long-reads.ts";
import type { MemoryGuard } from "../memory/memory-guard.ts";

const RUNNING_MAX = 2;
/** Protobuf tags of `LeaseLeasesResponse.leases` and `LeaseTimeToLiveResponse.keys`. */
const LEASES_TAG = 0x12;
const KEYS_TAG = 0x2a;
/** Growth of a response at which the memory guard is asked. */
const GUARDED_BYTES = 64 * 1024;
/** Memory that sorting takes for each lease. */
const SORTED_LEASE_BYTES = 24;

export interface LeaseListsParts {
  readonly lessor: Lessor;
  readonly access: Access;
  readonly background: Background;
  readonly memory: Pick<MemoryGuard, "refuseAnswer">;
}

type ListCall = Pick<UnaryCall<never>, "context" | "aborted" | "succeed" | "fail">;

export class LeaseLists {
  readonly #parts: LeaseListsParts;
  readonly #longReads: LongReads;

  constructor(parts: LeaseListsParts) {
    this.#parts = parts;
    this.#longReads = new LongReads(parts.background, RUNNING_MAX);
  }

  /** Responds with all leases, if the caller may read all their keys. */
  listLeases(header: ResponseHeaderInit, call: UnaryCall<LeaseLeasesResponseInit>): void {
    const list = new RecordList(0, LEASES_TAG);
    this.#start(call, list, this.#leaseSteps(header, list, call));
  }

  /** Adds the keys of a lease to a response, if the caller may read all of them. */
  listKeys(times: LeaseTimeToLiveResponseInit, call: UnaryCall<LeaseTimeToLiveResponseInit>): void {
    const list = new RecordList(0, KEYS_TAG);
    this.#start(call, list, this.#keySteps(times, list, call.context));
  }

  *#leaseSteps(header: ResponseHeaderInit, list: RecordList, call: ListCall): Steps<object> {
    const { lessor, memory } = this.#parts;
    const sortedBytes = lessor.count() * SORTED_LEASE_BYTES;
    const refused =
      this.#refuse(call.context, null) ??
      (sortedBytes < GUARDED_BYTES ? null : memory.refuseAnswer(call, sortedBytes));
    if (refused !== null) return refused;
    const writer = new ProtoWriter(16);
    for (const ID of lessor.idsByExpiry()) {
      if (ID === undefined) {
        yield;
        continue;
      }
      const denied = this.#refuse(call.context, ID);
      if (denied !== null) return denied;
      writer.reset();
      encodeLeaseStatus(writer, { ID });
      list.add(copyPart(writer.bytes, 0, writer.position));
      budget.spend(0.5);
    }
    const pieces = [encoded(encodeLeaseLeasesResponse, { header }), ...list.pieces()];
    const plain = () => ({ ...decodeLeaseLeasesResponse(concatBytes(pieces)), header });
    return new EncodedMessage(pieces, plain, 0, { header });
  }

  *#keySteps(
    times: LeaseTimeToLiveResponseInit,
    list: RecordList,
    context: CallContext,
  ): Steps<object> {
    const { lessor } = this.#parts;
    const id = times.ID!;
    const keys = lessor.keysOf(id);
    // The permissions are checked in each step, for the keys that the lease has then.
    for (;;) {
      const denied = this.#refuse(context, id);
      if (denied !== null) return denied;
      if (times.TTL === -1 || !lessor.has(id)) return { header: times.header, ID: id, TTL: -1 };
      if (addSome(keys, list)) break;
      yield;
    }
    const pieces = [encoded(encodeLeaseTimeToLiveResponse, times), ...list.pieces()];
    const plain = () => ({
      ...times,
      keys: decodeLeaseTimeToLiveResponse(concatBytes(pieces)).keys,
    });
    return new EncodedMessage(pieces, plain, 0, times);
  }

  /** Returns the error for a caller who may not read all keys of a lease, or null. */
  #refuse(context: CallContext, id: bigint | null): EtcdError | null {
    const { access, lessor } = this.#parts;
    if (!access.isOn()) return null;
    return access.refuseLeases(context, id === null ? [] : [leaseNeed(id, false, lessor)]);
  }

  #start(call: ListCall, list: RecordList, steps: Steps<object>): void {
    let guardedBytes = 0;
    const advance = (): object | null => {
      if (call.aborted) return errContextCanceled;
      const { done, value } = steps.next();
      if (done) return value;
      const growthBytes = list.bytes - guardedBytes;
      if (growthBytes < GUARDED_BYTES) return null;
      guardedBytes = list.bytes;
      return this.#parts.memory.refuseAnswer(call, growthBytes);
    };
    const step = (): boolean => {
      const outcome = advance();
      if (outcome instanceof EtcdError) call.fail(outcome);
      else if (outcome !== null) call.succeed(outcome as never);
      return outcome === null;
    };
    if (this.#parts.background.mayStart()) {
      budget.renew();
      if (!step()) return;
    }
    const isQueued = this.#longReads.add({
      get aborted() {
        return call.aborted;
      },
      begin() {},
      step,
      abandon: () => call.fail(errContextCanceled),
    });
    if (!isQueued) call.fail(errTooManyReads);
  }
}

/** Adds keys until the budget is spent. Returns whether all are added. */
function addSome(keys: Iterator<Uint8Array, void>, list: RecordList): boolean {
  do {
    const { done, value } = keys.next();
    if (done) return true;
    list.add(value);
  } while (!budget.isSpent());
  return false;
}
