/**
 * A unary call. The handler runs when the request and the end of the client's stream have arrived,
 * usually in the same chunk, so that the stream closes without a reset. As in grpc-go, a client
 * that does not end its stream, or that sends a second message, gets its answer, too. Answering
 * twice is a programmer's error, except after the call was aborted.
 */
import {
  type AnswerObserver,
  type CallContext,
  droppedResponseError,
  EtcdError,
  GrpcCode,
  outlineOf,
  type UnaryCall,
} from "../../api/index.ts";
import { assert } from "../../base/assert.ts";
import type { Http2Stream, StreamConsumer } from "../http2/index.ts";
import { CallCore, type CallServer } from "./call-core.ts";
import type { CallPlan } from "./call-plan.ts";
import { DeferredRequest } from "./deferred-request.ts";
import type { GrpcPeer } from "./grpc-peer.ts";
import type { MessageSink } from "./message-assembler.ts";
import type { UnaryMethod } from "./method-table.ts";

const UNMARSHAL_TEXT = "grpc: error unmarshalling request";

export class UnaryServerCall implements UnaryCall<unknown>, StreamConsumer, MessageSink {
  readonly #core: CallCore;
  readonly #server: CallServer;
  #request: unknown = null;
  #requestBytes = 0;
  /** Time when the request was complete. */
  arrivedMs = 0;
  /** Part of the request that the service keeps while the call waits. */
  keptRequest: object | null = null;
  #observer: AnswerObserver | null = null;
  #observerNote = 0;
  #requested = false;
  #running = false;
  #isDecoding = false;
  /** True if the handler must run as soon as the request is decoded. */
  #isDue = false;
  /** True if the connection will call `onChunkEnd`. */
  #isCalledAtChunkEnd = false;

  constructor(stream: Http2Stream, plan: CallPlan, server: CallServer, peer: GrpcPeer) {
    this.#core = new CallCore(stream, plan, server, peer);
    this.#server = server;
    this.#callAtChunkEnd();
  }

  get context(): CallContext {
    return this.#core.context;
  }

  get aborted(): boolean {
    return this.#core.aborted;
  }

  succeed(response: unknown): void {
    const core = this.#core;
    this.#takeObserver()?.succeeded(this, this.#observerNote, response as object);
    const { counters } = this.#server;
    const sentBytes = counters.sentBytes;
    if (core.ended) assert(core.aborted, "unary call answered twice");
    else if (core.sendMessage(response, true)) core.endWithSuccess();
    else {
      const method = core.plan.entry.method as UnaryMethod;
      core.endWithError(droppedResponseError(method, outlineOf(response)));
    }
    this.#lookAtTime(response, counters.sentBytes - sentBytes, "");
    // The call lives until the client has read the response.
    this.keptRequest = null;
  }

  fail(error: EtcdError): void {
    const core = this.#core;
    this.#takeObserver()?.failed(this, this.#observerNote, error);
    if (core.ended) assert(core.aborted, "unary call answered twice");
    else core.endWithError(error, this.keptRequest ?? this.#request);
    this.#lookAtTime(null, 0, error.message);
    this.keptRequest = null;
  }

  keepRequest(request: object): void {
    this.keptRequest = request;
  }

  observe(observer: AnswerObserver, note: number): void {
    this.#observer = observer;
    this.#observerNote = note;
  }

  /** Returns the observer once, so that it does not hear of a second answer. */
  #takeObserver(): AnswerObserver | null {
    const observer = this.#observer;
    this.#observer = null;
    return observer;
  }

  /** Reports the call if it was slow. The client may have left long ago. */
  #lookAtTime(response: unknown, responseBytes: number, error: string): void {
    const { slowCalls } = this.#server;
    if (slowCalls === null) return;
    const core = this.#core;
    const tookMs = slowCalls.nowMs() - this.arrivedMs;
    slowCalls.count(core.plan.entry.method.path, tookMs, error === "", this.keptRequest);
    if (tookMs <= slowCalls.thresholdMs) return;
    slowCalls.note({
      path: core.plan.entry.method.path,
      context: core.context,
      tookMs,
      request: this.keptRequest ?? this.#request,
      requestBytes: this.#requestBytes,
      response,
      responseBytes,
      error,
    });
  }

  onAbort(listener: () => void): void {
    this.#core.onAbort(listener);
  }

  onData(bytes: Buffer, start: number, end: number): void {
    const core = this.#core;
    const { stream } = core;
    core.receive(bytes, start, end, this);
    if (!stream.dead) stream.credit(end - start);
    else stream.connection.creditConnection(end - start);
  }

  takeMessage(bytes: Uint8Array, start: number, end: number, isCompressed: boolean): void {
    const core = this.#core;
    if (core.ended || this.#requested) return;
    this.#requested = true;
    this.#requestBytes = end - start;
    const request = core.decode(bytes, start, end, isCompressed, UNMARSHAL_TEXT);
    if (request instanceof DeferredRequest) this.#decodeDeferred(request);
    else this.#request = request;
    if (!core.stream.remoteClosed && !core.ended) this.#callAtChunkEnd();
  }

  #decodeDeferred(deferred: DeferredRequest): void {
    this.#isDecoding = true;
    this.#core.decodeDeferred(deferred, UNMARSHAL_TEXT, (request) => {
      this.#isDecoding = false;
      this.#request = request;
      this.#requestBytes = deferred.bytes.length;
      if (this.#isDue) this.#run();
    });
  }

  #callAtChunkEnd(): void {
    if (this.#isCalledAtChunkEnd) return;
    this.#isCalledAtChunkEnd = true;
    this.#core.stream.connection.callAtChunkEnd(this);
  }

  failMessage(error: EtcdError): void {
    this.#core.endWithError(error);
  }

  onEndStream(): void {
    const core = this.#core;
    if (this.#requested) {
      this.#run();
    } else if (!core.ended) {
      const text = core.hasPartialMessage ? "unexpected EOF" : "EOF";
      core.endWithError(new EtcdError(GrpcCode.Unknown, text));
    }
  }

  onChunkEnd(): void {
    this.#isCalledAtChunkEnd = false;
    if (this.#requested) this.#run();
    else this.#core.watchArrival();
  }

  #run(): void {
    const core = this.#core;
    this.#isDue = true;
    if (core.ended || this.#running || this.#isDecoding) return;
    this.#running = true;
    // The request timeout excludes the wait of a large transaction.
    this.arrivedMs = core.hasWaited ? this.#server.nowMs() : core.stream.connection.nowMs;
    if (core.start()) {
      (core.plan.entry.method as UnaryMethod).handler(this.#request as never, this);
      core.watchDeadline();
    }
    // The request may be a view of a large chunk.
    this.#request = null;
  }

  onReset(): void {
    this.#core.cancel();
  }

  onWritable(): void {}
}
