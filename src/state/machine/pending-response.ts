/**
 * A response whose records have not been read yet. Applying an entry only notes which ranges and
 * previous values the response needs, and at which point of the history. The member that has the
 * caller reads them afterwards, so the cost of applying never depends on the size of the response.
 */
import {
  type DeleteRangeResponseInit,
  decodeRangeRequest,
  type PutResponseInit,
  type RangeRequest,
  type RangeResponseInit,
  type ResponseHeaderInit,
  type TxnResponseInit,
} from "../../api/index.ts";
import { budget, runSteps, type Steps } from "../../base/budget.ts";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { ALL_CHANGES, type Store } from "../../mvcc/index.ts";
import type { KeyExpiries } from "./key-expiries.ts";
import { RangeRead } from "./range.ts";

/** Protobuf tag of `prev_kvs` in DeleteRangeResponse. The other two fields have the default tag. */
const PREV_KVS_TAG = 0x1a;
/** Approximate memory of a read apart from its records. A transaction can have tens of thousands. */
const READ_BYTES = 400;
const DEFAULT_RANGE = decodeRangeRequest(EMPTY_BYTES);

export type KvResponse =
  RangeResponseInit | PutResponseInit | DeleteRangeResponseInit | TxnResponseInit;

/** The response of one operation, with the field that receives its records. */
export type ReadTarget =
  | { readonly field: "kvs"; readonly response: RangeResponseInit }
  | { readonly field: "prev_kv"; readonly response: PutResponseInit }
  | { readonly field: "prev_kvs"; readonly response: DeleteRangeResponseInit };

export interface PendingRead {
  readonly target: ReadTarget;
  readonly request: RangeRequest;
  /** The point of the history to read; see `Store.view`. */
  readonly revision: number;
  subLimit: number;
  /** Set once the read has begun. */
  result: RangeRead | null;
}

/** Returns a read of a range at a revision, or inside of it. */
export function pendingRead(
  target: ReadTarget,
  request: RangeRequest,
  revision: number,
  subLimit: number = ALL_CHANGES,
): PendingRead {
  return { target, request, revision, subLimit, result: null };
}

/** Returns a request for all records of a range in key order. */
export function wholeRange(key: Uint8Array, rangeEnd: Uint8Array): RangeRequest {
  return { ...DEFAULT_RANGE, key, range_end: rangeEnd };
}

/** The sizes of a response, which its reader checks between the steps. */
export class ResponseSize {
  /** Lower bound for the final size, if it was computed in advance. */
  expectedBytes = 0;
  finishedBytes = 0;
  readCount = 0;
  current: RangeRead | null = null;

  /** Returns the size of the records that were read so far. */
  recordBytes(): number {
    return this.finishedBytes + (this.current?.records.bytes ?? 0);
  }

  heldBytes(): number {
    return this.recordBytes() + this.readCount * READ_BYTES + (this.current?.sortingBytes() ?? 0);
  }
}

export class PendingResponse<Response extends KvResponse = KvResponse> {
  /** The response with everything but the results of `reads`. */
  readonly outline: Response;
  /** The reads in the order of their operations. */
  readonly reads: readonly PendingRead[];
  /** True if even the outline is too large to be encoded without a pause. */
  hasManyOperations = false;
  /** True if a read needs a version that a later operation of its transaction replaced. A restart drops those. */
  needsReplacedVersions = false;

  constructor(outline: Response, reads: readonly PendingRead[]) {
    this.outline = outline;
    this.reads = reads;
  }

  get header(): ResponseHeaderInit | undefined {
    return this.outline.header;
  }

  set header(header: ResponseHeaderInit | undefined) {
    this.outline.header = header;
  }

  /** Returns whether a compaction has removed history that the reads need. */
  isCompacted(store: Store): boolean {
    if (this.needsReplacedVersions) return true;
    return this.reads.some(
      ({ revision, subLimit }) =>
        (subLimit === ALL_CHANGES ? revision : revision - 1) < store.compactRevision(),
    );
  }

  /** Adds up what the index knows about the size of the records, without reading any. */
  *estimate(store: Store, size: ResponseSize): Steps<void> {
    for (const { request, revision, subLimit } of this.reads) {
      const read = new RangeRead(store.view(revision, subLimit), request);
      size.expectedBytes += yield* read.recordBytesMin();
      if (budget.isSpent()) yield;
    }
  }

  /** Runs the reads. The history must stay pinned until the last step. */
  *read(store: Store, size: ResponseSize, expiries?: KeyExpiries): Steps<void> {
    for (const pending of this.reads) {
      if (size.current !== null && budget.isSpent()) yield;
      const { target, request, revision, subLimit } = pending;
      const tag = target.field === "prev_kvs" ? PREV_KVS_TAG : undefined;
      const read = new RangeRead(store.view(revision, subLimit), request, tag, expiries);
      pending.result = read;
      size.finishedBytes = size.recordBytes();
      size.current = read;
      size.readCount++;
      yield* read.run();
      if (target.field !== "kvs") continue;
      target.response.more = read.more;
      target.response.count = read.count;
    }
  }

  /** Puts the records that were read into the outline, as one object each, and returns it. */
  plain(): Response {
    for (const { target, result } of this.reads) {
      const records = result!.records.records();
      if (target.field === "kvs") target.response.kvs = records;
      else if (target.field === "prev_kvs") target.response.prev_kvs = records;
      else if (records.length > 0) target.response.prev_kv = records[0];
    }
    return this.outline;
  }

  /** Reads the whole response without a pause and without a limit, for tools. */
  readNow(store: Store, expiries?: KeyExpiries): Response {
    runSteps(this.read(store, new ResponseSize(), expiries));
    return this.plain();
  }
}

/** Returns the response to a range request, at its revision or else at `latestRevision`. */
export function pendingRange(
  request: RangeRequest,
  latestRevision: number,
): PendingResponse<RangeResponseInit> {
  const response: RangeResponseInit = { header: { revision: latestRevision } };
  const revision = request.revision > 0 ? request.revision : latestRevision;
  return new PendingResponse(response, [
    pendingRead({ field: "kvs", response }, request, revision),
  ]);
}
