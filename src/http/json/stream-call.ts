/**
 * Call with a stream of results through the gateway, with one line of JSON for each. The HTTP
 * status waits for the first result, so that an earlier error can set it. Unread results wait in
 * their encoded form, and are transcoded as the client reads. Above `queueBytes` the service is
 * asked to pause, and above `queueBytesMax` the call ends.
 */
import {
  type CallContext,
  EtcdError,
  encodedPieces,
  errStopped,
  GrpcCode,
  type MethodRow,
  PieceReader,
  type StreamCall,
} from "../../api/index.ts";
import { encodeJsonLine, measureJsonLine, type Section } from "../../api/json/index.ts";
import { assert } from "../../base/assert.ts";
import type { Steps } from "../../base/budget.ts";
import { utf8 } from "../../base/bytes.ts";
import { type Background, type Clock, every, type Timer } from "../../io/index.ts";
import type { ChunkSizes } from "../fetch/fetch-handler.ts";
import type { ResponseMemory } from "../fetch/response-memory.ts";
import { nextPart } from "../fetch/streamed-response.ts";
import type { MethodCounter } from "./call-counters.ts";
import { CallEnd } from "./call-end.ts";
import { errorLine, httpStatus, JSON_CONTENT_TYPE } from "./http-status.ts";
import { asOneChunk, UNMEASURED_BYTES_MAX } from "./message-chunks.ts";

export interface StreamLimits {
  /** Size of the JSON that is rendered ahead of the client. */
  readonly renderedBytes: number;
  readonly queueBytes: number;
  readonly queueBytesMax: number;
}

export interface StreamCallParts {
  readonly row: MethodRow;
  readonly limits: StreamLimits;
  readonly clock: Clock;
  /** Interval of the lines that show that an idle stream is alive; 0 for none. */
  readonly heartbeatMs: number;
  readonly background: Background;
  readonly memory: ResponseMemory;
  readonly chunks: ChunkSizes | undefined;
  /** Absent if the stream ends by itself, or if its service ends it at shutdown. */
  readonly shutdownHooks: Set<() => void> | undefined;
  readonly counter: MethodCounter;
  readonly respond: (response: Response) => void;
  readonly onFailed: (error: EtcdError, request?: object) => void;
  /** Called once when the call has ended. */
  readonly onEnded: () => void;
}

interface Result extends Section {
  readonly pieces: readonly Uint8Array[];
  /** Size of all sections of the line, without the text that closes it; see `measurePart`. */
  readonly measuredBytes: number;
}

/** Memory that a waiting result takes besides its bytes. */
const RESULT_BYTES = 128;
const HEARTBEAT_LINE = "{}\n";
const PADDING = " ".repeat(4096);
const CLOSING: Section = { isFirst: false, isLast: true };

export class JsonStreamCall implements StreamCall<unknown> {
  readonly context: CallContext;
  /** Memory of the results that have not been transcoded completely. */
  queuedBytes = 0;
  readonly measurePart: StreamCall<unknown>["measurePart"];
  readonly #parts: StreamCallParts;
  readonly #end: CallEnd;
  #results: Result[] = [];
  /** True if the last result was a part of a message, and more of it follows. */
  #isWithinLine = false;
  /** Number of bytes that the announced chunk of an incomplete line still lacks. */
  #missingBytes = 0;
  /** Text of the results that are being transcoded, or null. */
  #texts: Generator<string, void> | null = null;
  /** Text after all results, which is set when the call ends. */
  #ending: Generator<string, void> | null = null;
  #isShutDown = false;
  /** Null before the response has begun. */
  #controller: ReadableStreamDefaultController<Uint8Array> | null = null;
  #isRendering = false;
  #isClosed = false;
  #isFull = false;
  #drainListener: (() => void) | null = null;
  #heartbeats: Timer | null = null;

  constructor(context: CallContext, parts: StreamCallParts) {
    this.context = context;
    this.#parts = parts;
    this.#end = new CallEnd(
      parts.counter,
      context.span,
      (error) => this.fail(error),
      () => {
        this.#heartbeats?.cancel();
        parts.shutdownHooks?.delete(this.#shutDown);
        parts.onEnded();
      },
    );
    parts.shutdownHooks?.add(this.#shutDown);
    this.measurePart =
      parts.chunks && ((pieces, isFirst) => this.#measure(pieces, { isFirst, isLast: false }));
  }

  get aborted(): boolean {
    return this.#end.isAborted;
  }

  send(response: unknown): boolean {
    return this.sendPart(encodedPieces(this.#parts.row.encodeResponse, response), 0);
  }

  sendEncoded(bytes: Uint8Array): boolean {
    return this.sendPart([bytes], 0);
  }

  sendPart(pieces: readonly Uint8Array[], restBytes: number, measuredBytes = 0): boolean {
    const { limits, memory, counter } = this.#parts;
    if (this.#end.isReached) {
      assert(this.aborted, "result sent after the end of the call");
      return false;
    }
    if (this.queuedBytes > limits.queueBytesMax) {
      this.#end.abort(new EtcdError(GrpcCode.ResourceExhausted, "client reads too slowly"));
      return false;
    }
    counter.send();
    if (this.#controller === null) this.#openForResults();
    let bytes = 0;
    for (const piece of pieces) bytes += piece.length;
    memory.add(bytes);
    this.queuedBytes += RESULT_BYTES + bytes;
    const isFirst = !this.#isWithinLine;
    this.#results.push({ pieces, isFirst, isLast: restBytes === 0, measuredBytes });
    this.#isWithinLine = restBytes > 0;
    // The service must not be called back before this call returns.
    this.#isFull = false;
    this.#render();
    this.#isFull = this.queuedBytes >= limits.queueBytes;
    return !this.#isFull;
  }

  end(): void {
    if (!this.#end.reach(GrpcCode.OK)) return;
    // A stream without a result has no body and no type.
    if (this.#controller === null) this.#parts.respond(new Response(null, { status: 200 }));
    else this.#finish("");
  }

  fail(error: EtcdError, request?: object): void {
    if (!this.#end.reach(error.code, error.message)) return;
    this.#parts.onFailed(error, request);
    if (this.#controller === null) {
      this.#open(httpStatus(error.code), { "Content-Type": JSON_CONTENT_TYPE });
    }
    this.#finish(this.#isShutDown ? "" : errorLine(error));
  }

  onDrain(listener: () => void): void {
    this.#drainListener = listener;
  }

  onAbort(listener: () => void): void {
    this.#end.onAbort(listener);
  }

  /** Ends the call without its service. */
  refuse(error: EtcdError): void {
    this.#end.abort(error);
  }

  /** Watches the deadline and the client. Called when the service has the call. */
  watch(clock: Clock, signal: AbortSignal): void {
    this.#end.watch(clock, this.context.deadlineMs, signal);
  }

  /**
   * Ends the response between two lines. etcd also ends a watch with an error line, but that makes
   * lua-resty-etcd abort, and clients resume a watch after any end.
   */
  readonly #shutDown = (): void => {
    if (this.#isWithinLine) return;
    this.#isShutDown = this.#controller !== null && this.#parts.row.name === "Watch";
    this.#end.abort(errStopped);
  };

  #finish(lastLine: string): void {
    this.#ending = this.#endingTexts(lastLine);
    this.#render();
  }

  /** Yields the end of an incomplete line, which must fill its announced chunk, and the last line. */
  *#endingTexts(lastLine: string): Generator<string, void> {
    if (this.#isWithinLine) {
      for (let left = this.#missingBytes - 1; left > 0; left -= PADDING.length) {
        yield PADDING.slice(0, left);
      }
      yield "\n";
    }
    if (lastLine === "") return;
    this.#parts.chunks?.announce(Buffer.byteLength(lastLine));
    yield lastLine;
  }

  #openForResults(): void {
    const { clock, heartbeatMs } = this.#parts;
    this.#open(200, {
      "Content-Type": JSON_CONTENT_TYPE,
      "Grpc-Metadata-Content-Type": "application/grpc",
      // Without this header, nginx keeps the end of a message in its buffer.
      "X-Accel-Buffering": "no",
    });
    if (heartbeatMs === 0) return;
    // The first heartbeat tells the client that it can rely on the others.
    this.#beat();
    this.#heartbeats = every(clock, heartbeatMs, () => this.#beat());
  }

  /** Sends a heartbeat, unless a line is incomplete or the client has not read the previous ones. */
  #beat(): void {
    const controller = this.#controller!;
    if (this.#texts !== null || this.#results.length > 0 || this.#isWithinLine) return;
    if (controller.desiredSize! <= 0) return;
    this.#parts.chunks?.announce(HEARTBEAT_LINE.length);
    controller.enqueue(utf8(HEARTBEAT_LINE));
  }

  #open(status: number, headers: Record<string, string>): void {
    const body = new ReadableStream<Uint8Array>(
      {
        start: (controller) => {
          this.#controller = controller;
        },
        pull: () => this.#render(),
        cancel: () => this.#onCancel(),
      },
      new ByteLengthQueuingStrategy({ highWaterMark: this.#parts.limits.renderedBytes }),
    );
    this.#parts.respond(new Response(body, { status, headers }));
  }

  #onCancel(): void {
    this.#isClosed = true;
    this.#results = [];
    this.#parts.memory.releaseAll();
    this.#end.cancel();
  }

  /** Transcodes the next part if the client has room for it, and closes the body after the last. */
  #render(): void {
    const controller = this.#controller!;
    if (this.#isRendering || this.#isClosed) return;
    if (controller.desiredSize! <= 0) return;
    this.#texts ??= this.#results.length > 0 ? this.#lines() : this.#ending;
    const texts = this.#texts;
    if (texts === null) return;
    this.#isRendering = true;
    this.#parts.background.run(nextPart(texts), ({ text, isLast }) => {
      if (isLast) this.#texts = null;
      if (this.#isClosed) return;
      if (text !== "") controller.enqueue(utf8(text));
      if (isLast && texts === this.#ending) {
        this.#isClosed = true;
        controller.close();
      }
      this.#isRendering = false;
      this.#render();
      this.#tellDrain();
    });
  }

  /** Yields the text of the results that wait now. */
  *#lines(): Generator<string, void> {
    const { row, memory, chunks } = this.#parts;
    const results = this.#results.reverse();
    this.#results = [];
    while (results.length > 0) {
      const result = results.pop()!;
      const reader = new PieceReader(result.pieces);
      const texts = memory.releasing(reader, encodeJsonLine(row.responseType, reader, result));
      if (chunks === undefined) yield* texts;
      else if (result.isFirst && result.isLast) {
        const isSmall = reader.byteCount <= UNMEASURED_BYTES_MAX;
        yield* asOneChunk(chunks, texts, isSmall ? null : this.#measure(result.pieces, result));
      } else yield* this.#sectionOfChunk(chunks, result, texts);
      this.queuedBytes -= RESULT_BYTES + reader.byteCount;
    }
  }

  /** Yields one section of a line. The first section announces the chunk for all of them. */
  *#sectionOfChunk(
    chunks: ChunkSizes,
    { isFirst, measuredBytes }: Result,
    texts: Iterable<string, void>,
  ): Generator<string, void> {
    if (isFirst) {
      assert(measuredBytes > 0, "a message in parts must be measured first");
      const closing = encodeJsonLine(this.#parts.row.responseType, new PieceReader([]), CLOSING);
      this.#missingBytes = measuredBytes + [...closing].join("").length;
      chunks.announce(this.#missingBytes);
    }
    for (const text of texts) {
      this.#missingBytes -= Buffer.byteLength(text);
      yield text;
    }
  }

  #measure(pieces: readonly Uint8Array[], section: Section): Steps<number> {
    return measureJsonLine(this.#parts.row.responseType, new PieceReader(pieces), section);
  }

  #tellDrain(): void {
    const hasRoom = this.queuedBytes < this.#parts.limits.queueBytes;
    if (!this.#isFull || this.#end.isReached || !hasRoom) return;
    this.#isFull = false;
    this.#drainListener?.();
  }
}
