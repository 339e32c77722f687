/**
 * Decides which calls are traced and makes their spans, as etcd's interceptor of OpenTelemetry does: a
 * call whose client says that it is part of a trace follows the client's decision, and of the others a
 * share is sampled by the number of their trace.
 */

import {
  type CallSpan,
  type CallTracer,
  GRPC_CODE_NAMES,
  GrpcCode,
  type HttpRoute,
} from "../../api/index.ts";
import { EMPTY_BYTES, TWO_32 } from "../../base/bytes.ts";
import type { Clock, Random } from "../../io/index.ts";
import { type AttributeInit, type SpanInit, SpanKind, StatusCode } from "./generated/messages.ts";
import { parseTraceparent, parseTracestate } from "./trace-context.ts";

const PER_MILLION = 1_000_000;
const TRACE_ID_BYTES = 16;
const SPAN_ID_BYTES = 8;
/** First byte of the half of a trace id that decides whether it is sampled. */
const DECIDING_BYTE = 8;
const RANDOM_WORDS = 1024;
const MESSAGE_CHARACTERS_MAX = 256;
const MS_PER_SECOND = 1000;
const NS_PER_MS = 1_000_000;
const NS_PER_SECOND = 1_000_000_000n;

/** Failures that are the server's; others, such as a key that does not exist, are the client's. */
const SERVER_FAILURES: ReadonlySet<number> = new Set([
  GrpcCode.Unknown,
  GrpcCode.DeadlineExceeded,
  GrpcCode.Unimplemented,
  GrpcCode.Internal,
  GrpcCode.Unavailable,
  GrpcCode.DataLoss,
]);

export interface TracerParts {
  readonly clock: Clock;
  readonly random: Random;
  /** Traces that are sampled out of a million. */
  readonly samplesPerMillion: number;
  readonly onSpan: (span: SpanInit) => void;
}

/** Fields that all spans of one call share. */
interface Trace {
  readonly traceId: Uint8Array;
  readonly tracestate: string;
  /**
   * Difference between monotonic time and time since 1970, which is fixed for a call so that its
   * parts are within it.
   */
  readonly offsetMs: number;
}

/** What a call has requested, and where. */
interface Call {
  readonly target: string | HttpRoute;
  readonly localAddress: string;
}

export class Tracer implements CallTracer {
  readonly #parts: TracerParts;
  readonly #words = new Uint32Array(RANDOM_WORDS);
  #nextWord = RANDOM_WORDS;
  /** Bound for the deciding word of a trace id. Traces below it are sampled. */
  readonly #bound: number;
  #offsetMs = 0;

  constructor(parts: TracerParts) {
    this.#parts = parts;
    this.#bound = (parts.samplesPerMillion / PER_MILLION) * TWO_32;
  }

  start(
    target: string | HttpRoute,
    traceparent: string,
    tracestate: string,
    localAddress: string = "",
  ): CallSpan | null {
    const parent = traceparent === "" ? null : parseTraceparent(traceparent);
    if (parent !== null) {
      if (!parent.isSampled) return null;
      const kept = parseTracestate(tracestate);
      return this.#open({ target, localAddress }, parent.traceId, parent.spanId, kept);
    }
    // Members and clients that sample the same share decide alike, because the id decides.
    const word = this.#randomWord();
    if (word + 1 > this.#bound) return null;
    const traceId = this.newId(TRACE_ID_BYTES);
    new DataView(traceId.buffer).setUint32(DECIDING_BYTE, word);
    return this.#open({ target, localAddress }, traceId, EMPTY_BYTES, "");
  }

  nowMs(): number {
    return this.#parts.clock.monotonicMs();
  }

  newId(byteCount: number): Uint8Array {
    const id = new Uint32Array(byteCount / 4);
    // An id must not be all zeros.
    for (let i = 0; i < id.length; i++) id[i] = this.#randomWord() || 1;
    return new Uint8Array(id.buffer);
  }

  finish(span: SpanInit): void {
    this.#parts.onSpan(span);
  }

  #open(call: Call, traceId: Uint8Array, parentId: Uint8Array, tracestate: string): CallSpan {
    return new TracedCall(this, call, parentId, {
      traceId,
      tracestate,
      offsetMs: this.#wallOffsetMs(),
    });
  }

  #randomWord(): number {
    if (this.#nextWord === RANDOM_WORDS) {
      this.#parts.random.fill(new Uint8Array(this.#words.buffer));
      this.#nextWord = 0;
    }
    return this.#words[this.#nextWord++]!;
  }

  /** The wall clock counts whole milliseconds: the offset stays while it agrees with it. */
  #wallOffsetMs(): number {
    const { clock } = this.#parts;
    const offsetMs = clock.wallMs() - clock.monotonicMs();
    this.#offsetMs = Math.min(Math.max(this.#offsetMs, offsetMs), offsetMs + 1);
    return this.#offsetMs;
  }
}

class TracedCall implements CallSpan {
  readonly #tracer: Tracer;
  readonly #call: Call;
  /** Empty where the trace begins. */
  readonly #parentId: Uint8Array;
  readonly #trace: Trace;
  readonly #spanId: Uint8Array;
  readonly #startMs: number;

  constructor(tracer: Tracer, call: Call, parentId: Uint8Array, trace: Trace) {
    this.#tracer = tracer;
    this.#call = call;
    this.#parentId = parentId;
    this.#trace = trace;
    this.#spanId = tracer.newId(SPAN_ID_BYTES);
    this.#startMs = tracer.nowMs();
  }

  nowMs(): number {
    return this.#tracer.nowMs();
  }

  addPart(name: string, startMs: number, endMs: number): void {
    const { traceId, tracestate, offsetMs } = this.#trace;
    this.#tracer.finish({
      traceId,
      tracestate,
      spanId: this.#tracer.newId(SPAN_ID_BYTES),
      parentId: this.#spanId,
      name,
      kind: SpanKind.INTERNAL,
      startTime: nanoseconds(startMs + offsetMs),
      endTime: nanoseconds(endMs + offsetMs),
    });
  }

  end(code: number, message: string): void {
    const { target, localAddress } = this.#call;
    const isGrpc = typeof target === "string";
    const { traceId, tracestate, offsetMs } = this.#trace;
    this.#tracer.finish({
      traceId,
      tracestate,
      spanId: this.#spanId,
      parentId: this.#parentId,
      name: isGrpc ? target.slice(1) : `${target.method} ${target.route}`,
      kind: SpanKind.SERVER,
      startTime: nanoseconds(this.#startMs + offsetMs),
      endTime: nanoseconds(this.#tracer.nowMs() + offsetMs),
      attributes: [...attributesOf(target, code), ...addressAttributes(localAddress)],
      status: (isGrpc ? SERVER_FAILURES.has(code) : code >= 500)
        ? { code: StatusCode.ERROR, message: message.slice(0, MESSAGE_CHARACTERS_MAX) }
        : undefined,
    });
  }
}

/** Converts milliseconds since 1970, which have fractions. */
function nanoseconds(timeMs: number): bigint {
  const seconds = Math.floor(timeMs / MS_PER_SECOND);
  const rest = Math.round((timeMs - seconds * MS_PER_SECOND) * NS_PER_MS);
  return BigInt(seconds) * NS_PER_SECOND + BigInt(rest);
}

/** Returns the attributes of OpenTelemetry's conventions, by which dashboards find calls. */
function attributesOf(target: string | HttpRoute, code: number): AttributeInit[] {
  if (typeof target !== "string") {
    return [
      { key: "http.request.method", value: { text: target.method } },
      { key: "http.route", value: { text: target.route } },
      { key: "http.response.status_code", value: { integer: code } },
    ];
  }
  // gRPC's own names are in capitals, and it spells one of them differently than Go.
  const name = code === GrpcCode.Canceled ? "Cancelled" : (GRPC_CODE_NAMES[code] ?? "Unknown");
  const status = name.replace(/([a-z])([A-Z])/g, "$1_$2").toUpperCase();
  return [
    { key: "rpc.system.name", value: { text: "grpc" } },
    { key: "rpc.method", value: { text: target.slice(1) } },
    { key: "rpc.response.status_code", value: { text: status } },
  ];
}

/** A unix socket has no such attributes. */
function addressAttributes(localAddress: string): AttributeInit[] {
  const [, host, port] = /^\[?(.+?)\]?:(\d+)$/.exec(localAddress) ?? [];
  if (host === undefined) return [];
  return [
    { key: "server.address", value: { text: host } },
    { key: "server.port", value: { integer: Number(port) } },
  ];
}
