/**
 * Logs slow unary calls in etcd's words: "request stats" for all of them, and "apply request took
 * too long" for reads, which do not go through the log. (Slow writes are logged when they are
 * applied.) "trace" lines give details of calls about keys.
 */
import {
  type DeleteRangeResponseInit,
  EncodedMessage,
  encodeRequestOp,
  METHODS,
  type MethodRow,
  messageText,
  outlineOf,
  ProtoWriter,
  type RangeResponseInit,
  type RequestOp,
  type SlowCall,
  type SlowCallObserver,
  type TxnRequest,
  type TxnResponseInit,
} from "../../api/index.ts";
import type { Clock, LogFields, Logger } from "../../io/index.ts";
import {
  decodeCommand,
  isLargeTxn,
  isLargeTxnCommand,
  isReadOnlyTxn,
} from "../../state/machine/index.ts";
import type { ApplyObserver } from "../replication/apply-observer.ts";
import { traceFields } from "./call-trace.ts";
import type { RequestTimes } from "./request-times.ts";

const TEXT_CHARACTERS_MAX = 4096;
/** Duration from which a call is traced, as in etcd. */
const TRACED_MS = 100;
const RANGE = "/etcdserverpb.KV/Range";
const PUT = "/etcdserverpb.KV/Put";
const DELETE_RANGE = "/etcdserverpb.KV/DeleteRange";
const TXN = "/etcdserverpb.KV/Txn";
const METHODS_BY_PATH = new Map(METHODS.map((row) => [row.path, row]));

export interface SlowCallsParts {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly applyObserver: Pick<ApplyObserver, "warn">;
  /** Returns when the command whose reply is being given was applied; null at other times. */
  readonly replyMs: () => number | null;
  readonly times: RequestTimes;
  readonly limits: { readonly slowApplyMs: number };
  /** Threshold for all unary calls. */
  readonly slowCallMs: number;
}

export class SlowCalls implements SlowCallObserver {
  readonly #parts: SlowCallsParts;
  #traces = 0;

  constructor(parts: SlowCallsParts) {
    this.#parts = parts;
  }

  get thresholdMs(): number {
    const { slowCallMs, limits } = this.#parts;
    return Math.min(slowCallMs, limits.slowApplyMs, TRACED_MS);
  }

  /**
   * Returns the end time of a call. Calls that waited for a command are answered right after it was
   * applied, so the time of that moment is reused.
   */
  nowMs(): number {
    return this.#parts.replyMs() ?? this.#parts.clock.monotonicMs();
  }

  /** Counts a read. Writes are counted when their replies arrive. */
  count(path: string, tookMs: number, isGood: boolean, kept: object | null): void {
    if (path === RANGE) this.#parts.times.range(isGood, tookMs / 1000);
    else if (path === TXN && !(kept instanceof Uint8Array)) {
      // Without a kept request, a transaction was answered at once: a read if it succeeded, and
      // never started if it failed.
      const isRead = kept === null ? isGood : isReadOnlyTxn(kept as TxnRequest);
      if (isRead) this.#parts.times.readOnlyTxn(isGood, tookMs / 1000);
    }
  }

  note(call: SlowCall): void {
    const { applyObserver, limits, slowCallMs } = this.#parts;
    const row = METHODS_BY_PATH.get(call.path);
    // Calls outside etcd's API, such as health checks, have no row.
    if (row === undefined) return;
    const request = requestOf(row, call.request);
    const prefix = readPrefix(call.path, request);
    if (prefix !== "" && call.tookMs > limits.slowApplyMs) {
      applyObserver.warn(call.tookMs, prefix, () => ({
        request: textOf(row, request),
        response: responseText(call),
        ...(call.error === "" ? {} : { error: call.error.replace(/^etcdserver: /, "") }),
      }));
    }
    if (call.tookMs > slowCallMs) this.#warn(call, row, request);
    if (call.tookMs > TRACED_MS) this.#trace(call, request);
  }

  #trace(call: SlowCall, request: object | null): void {
    const { clock, logger } = this.#parts;
    const fields = traceFields(call, request, clock.wallMs());
    if (fields !== null) logger.info("trace", { trace_id: ++this.#traces, ...fields });
  }

  #warn(call: SlowCall, row: MethodRow, request: object | null): void {
    const { clock, logger } = this.#parts;
    logger.warn("request stats", () => ({
      "start time": new Date(clock.wallMs() - call.tookMs).toISOString(),
      "time spent": `${call.tookMs.toFixed(3)}ms`,
      remote: call.context.peerAddress,
      "response type": call.path,
      ...countsOf(call, request),
      "request content": textOf(row, request),
    }));
  }
}

/** Returns the request of a call, or null if it is too large to describe. Writes may keep only their command. */
export function requestOf(row: MethodRow, request: unknown): object | null {
  if (request === null) return null;
  if (!(request instanceof Uint8Array)) {
    return row.path === TXN && isLargeTxn(request as TxnRequest) ? null : (request as object);
  }
  const command = decodeCommand(request);
  return command === null || isLargeTxnCommand(command)
    ? null
    : (row.decodeRequest(command.request) as object);
}

/** Returns the request as text if it is about keys. Others may contain secrets. */
function textOf({ path, requestType }: MethodRow, request: object | null): string {
  if (request === null || ![RANGE, PUT, DELETE_RANGE, TXN].includes(path)) return "";
  return messageText(requestType, request).slice(0, TEXT_CHARACTERS_MAX);
}

function readPrefix(path: string, request: object | null): string {
  if (path === RANGE) return "read-only range ";
  const isRead = path === TXN && request !== null && isReadOnlyTxn(request as TxnRequest);
  return isRead ? "read-only txn " : "";
}

function responseText({ path, response, responseBytes }: SlowCall): string {
  if (response === null) return "";
  if (response instanceof EncodedMessage) {
    const count = `range_response_count:${response.keyCount}`;
    return `${path === RANGE ? count : `responses:<${count}>`} size:${responseBytes}`;
  }
  if (path === RANGE) {
    const { kvs = [] } = response as RangeResponseInit;
    return `range_response_count:${kvs.length} size:${responseBytes}`;
  }
  const { responses = [] } = response as TxnResponseInit;
  const counts = responses.map(
    ({ response_range }) => `range_response_count:${response_range?.kvs?.length ?? 0}`,
  );
  return `responses:<${counts.join(" ")}> size:${responseBytes}`;
}

function bytesOf(operations: readonly RequestOp[]): number {
  return operations.reduce((bytes, operation) => {
    const writer = new ProtoWriter();
    encodeRequestOp(writer, operation);
    return bytes + writer.position;
  }, 0);
}

/** Returns the counts that etcd logs, or -1 for calls whose counts it does not know. */
function countsOf(call: SlowCall, request: object | null): LogFields {
  const { path, response, requestBytes, responseBytes } = call;
  const counts = (requests: number, responses: number, bytes = requestBytes): LogFields => ({
    "request count": requests,
    "request size": bytes,
    "response count": responses,
    "response size": responseBytes,
  });
  const answer = response === null ? {} : outlineOf(response);
  switch (path) {
    case RANGE:
      return counts(0, (answer as RangeResponseInit).count ?? 0);
    case PUT:
      return counts(1, 0);
    case DELETE_RANGE:
      return counts(0, (answer as DeleteRangeResponseInit).deleted ?? 0);
    case TXN: {
      const { success = [], failure = [] } = (request ?? {}) as Partial<TxnRequest>;
      const done = (answer as TxnResponseInit).succeeded ? success : failure;
      return counts(done.length, 0, bytesOf(done));
    }
    default:
      return {
        "request count": -1,
        "request size": -1,
        "response count": -1,
        "response size": -1,
      };
  }
}
