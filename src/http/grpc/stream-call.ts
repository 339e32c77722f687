/**
 * Call with a stream of answers, and maybe a stream of requests. Requests that arrive while the
 * service has paused wait, and so do those behind a request that is decoded in steps. The client
 * gets no credit for them, so at most one window of the stream can wait.
 */
import {
  type CallContext,
  EtcdError,
  GrpcCode,
  isEndless,
  type RangeRequest,
  type RequestStream,
  type StreamCall,
} from "../../api/index.ts";
import { assert } from "../../base/assert.ts";
import { budget } from "../../base/budget.ts";
import { copyBytes } from "../../base/bytes.ts";
import type { Background } from "../../io/index.ts";
import { ErrorCode, type Http2Stream, type StreamConsumer } from "../http2/index.ts";
import { CallCore, type CallServer } from "./call-core.ts";
import type { CallPlan } from "./call-plan.ts";
import { DeferredRequest } from "./deferred-request.ts";
import type { GrpcPeer } from "./grpc-peer.ts";
import type { MessageSink } from "./message-assembler.ts";

const UNMARSHAL_TEXT = "grpc: failed to unmarshal the received message";
/** Number of requests that are delivered between two checks for room in the turn. */
const BATCH_MESSAGES = 64;

export class StreamServerCall
  implements StreamCall<unknown>, RequestStream<unknown>, StreamConsumer, MessageSink
{
  readonly #core: CallCore;
  readonly #background: Background;
  #messageListener: ((request: unknown) => void) | null = null;
  #endListener: (() => void) | null = null;
  #drainListener: (() => void) | null = null;
  #paused = false;
  #waiting: unknown[] = [];
  /** Number of messages in `#waiting` that were delivered. */
  #deliveredCount = 0;
  /** Received bytes for which the client has no credit yet. */
  #owedBytes = 0;
  #clientEnded = false;
  #endDelivered = false;
  #delivering = false;
  /** True while delivery waits for a request to be decoded, or for a later turn. */
  #isSuspended = false;
  #started = false;
  #chunkEnded = false;
  /** The range of a RangeStream, for the log of denials. */
  #range: unknown = null;

  constructor(stream: Http2Stream, plan: CallPlan, server: CallServer, peer: GrpcPeer) {
    this.#core = new CallCore(stream, plan, server, peer);
    this.#background = server.background;
  }

  /** Starts a bidirectional call with its headers. Others start with their request. */
  start(): void {
    const core = this.#core;
    const { method } = core.plan.entry;
    if (method.kind !== "bidiStream") {
      core.stream.connection.callAtChunkEnd(this);
      return;
    }
    if (!core.start()) return;
    method.handler(this as unknown as RequestStream<never>, this as StreamCall<never>);
    core.watchDeadline();
  }

  get context(): CallContext {
    return this.#core.context;
  }

  get isEndless(): boolean {
    return isEndless(this.#core.plan.entry.method);
  }

  get aborted(): boolean {
    return this.#core.aborted;
  }

  get queuedBytes(): number {
    return this.#core.stream.queuedBytes;
  }

  send(response: unknown): boolean {
    const core = this.#core;
    if (!this.#maySend()) return false;
    core.sendMessage(response);
    return !core.stream.isFull();
  }

  sendEncoded(bytes: Uint8Array): boolean {
    const core = this.#core;
    if (!this.#maySend()) return false;
    core.sendEncoded(bytes);
    return !core.stream.isFull();
  }

  sendPart(pieces: readonly Uint8Array[], restBytes: number): boolean {
    const core = this.#core;
    if (!this.#maySend()) return false;
    core.sendPart(pieces, restBytes);
    return !core.stream.isFull();
  }

  #maySend(): boolean {
    const core = this.#core;
    if (core.ended) {
      assert(core.aborted, "message sent after the end of the call");
      return false;
    }
    const { stream } = core;
    if (stream.queuedBytes <= stream.connection.limits.streamQueueBytesMax) return true;
    // The service did not stop when asked to, and the client does not read.
    stream.reset(ErrorCode.EnhanceYourCalm);
    core.cancel();
    return false;
  }

  end(): void {
    const core = this.#core;
    if (core.ended) assert(core.aborted, "stream call ended twice");
    else core.endWithSuccess();
  }

  fail(error: EtcdError, request?: object): void {
    const core = this.#core;
    if (core.ended) assert(core.aborted, "stream call ended twice");
    else core.endWithError(error, request ?? this.#range);
  }

  onAbort(listener: () => void): void {
    this.#core.onAbort(listener);
  }

  onMessage(listener: (request: unknown) => void): void {
    this.#messageListener = listener;
    this.#deliver();
  }

  onEnd(listener: () => void): void {
    this.#endListener = listener;
    this.#deliver();
  }

  onDrain(listener: () => void): void {
    this.#drainListener = listener;
  }

  takeMessage(bytes: Uint8Array, start: number, end: number, isCompressed: boolean): void {
    const core = this.#core;
    const hasOneRequest = core.plan.entry.method.kind === "serverStream";
    if (core.ended || this.#started || (hasOneRequest && this.#waiting.length > 0)) return;
    const message = core.decode(bytes, start, end, isCompressed, UNMARSHAL_TEXT);
    if (core.ended) return;
    this.#waiting.push(message);
    const { stream } = core;
    if (hasOneRequest && !stream.remoteClosed) stream.connection.callAtChunkEnd(this);
  }

  onChunkEnd(): void {
    if (this.#waiting.length === 0) {
      this.#core.watchArrival();
      return;
    }
    this.#chunkEnded = true;
    this.#deliver();
  }

  onEndStream(): void {
    this.#clientEnded = true;
    this.#deliver();
  }

  onWritable(): void {
    // After the end no more messages are needed.
    if (!this.#core.ended) this.#drainListener?.();
  }

  failMessage(error: EtcdError): void {
    this.#core.refuse(error);
  }

  pause(): void {
    this.#paused = true;
  }

  resume(): void {
    if (!this.#paused) return;
    this.#paused = false;
    this.#deliver();
  }

  onData(bytes: Buffer, start: number, end: number): void {
    const core = this.#core;
    const { stream } = core;
    core.receive(bytes, start, end, this);
    // A paused stream must not block the connection's window, which all streams share. Its own
    // window stays blocked.
    stream.connection.creditConnection(end - start);
    this.#owedBytes += end - start;
    this.#deliver();
  }

  onReset(): void {
    this.#waiting = [];
    this.#deliveredCount = 0;
    this.#core.cancel();
  }

  /** Delivers waiting messages until the service pauses. */
  #deliver(): void {
    // A listener may pause, resume or end the call, so only the outermost call continues.
    if (this.#delivering) return;
    this.#delivering = true;
    if (this.#core.plan.entry.method.kind === "serverStream") this.#startOnRequest();
    else this.#deliverMessages();
    this.#delivering = false;
  }

  #deliverMessages(): void {
    const core = this.#core;
    while (
      this.#deliveredCount < this.#waiting.length &&
      !this.#paused &&
      !core.ended &&
      this.#messageListener !== null &&
      this.#isNextReady()
    ) {
      const at = this.#deliveredCount++;
      const message = this.#waiting[at];
      this.#waiting[at] = null;
      this.#messageListener(message);
      budget.spend(1);
      if (this.#deliveredCount % BATCH_MESSAGES === 0) this.#suspendIfBusy();
    }
    // The array is not cut at the front, because that would copy the rest for each message.
    if (this.#deliveredCount === this.#waiting.length) {
      this.#waiting = [];
      this.#deliveredCount = 0;
    }
    core.countWaiting(this.#waiting.length - this.#deliveredCount);
    if (core.ended || this.#paused || this.#waiting.length > 0) return;
    this.#payOwed();
    if (!this.#clientEnded || this.#endDelivered) return;
    if (core.hasPartialMessage) {
      core.refuse(new EtcdError(GrpcCode.Internal, "unexpected EOF"));
    } else if (this.#endListener !== null) {
      this.#endDelivered = true;
      this.#endListener();
    }
  }

  /** Returns whether the next request can be delivered now. If it is deferred, decoding starts. */
  #isNextReady(): boolean {
    if (this.#isSuspended) return false;
    const next = this.#waiting[this.#deliveredCount];
    if (!(next instanceof DeferredRequest)) return true;
    this.#isSuspended = true;
    this.#core.decodeDeferred(next, UNMARSHAL_TEXT, (message) => {
      this.#core.releaseDeferred(next);
      this.#waiting[this.#deliveredCount] = message;
      this.#continue();
    });
    return !this.#isSuspended;
  }

  #suspendIfBusy(): void {
    if (this.#background.mayStart()) return;
    this.#isSuspended = true;
    this.#background.add(() => {
      this.#continue();
      return false;
    });
  }

  #continue(): void {
    this.#isSuspended = false;
    this.#deliver();
  }

  #payOwed(): void {
    const { stream } = this.#core;
    if (this.#owedBytes === 0) return;
    stream.connection.creditStream(stream, this.#owedBytes);
    this.#owedBytes = 0;
  }

  /** Starts the handler of a server-streaming call with its request, once the chunk is read. */
  #startOnRequest(): void {
    const core = this.#core;
    const { method } = core.plan.entry;
    this.#payOwed();
    if (this.#started || core.ended) return;
    if (this.#waiting.length === 0) {
      if (!this.#clientEnded) return;
      core.endWithError(
        core.hasPartialMessage
          ? new EtcdError(GrpcCode.Internal, "unexpected EOF")
          : new EtcdError(GrpcCode.Unknown, "EOF"),
      );
      return;
    }
    if ((!this.#clientEnded && !this.#chunkEnded) || !this.#isNextReady()) return;
    this.#started = true;
    const request = this.#waiting[0];
    this.#waiting = [];
    if (!core.start()) return;
    if (method.path === "/etcdserverpb.KV/RangeStream") {
      const { key, range_end } = request as RangeRequest;
      this.#range = { key: copyBytes(key), range_end: copyBytes(range_end) };
    }
    if (method.kind === "serverStream") {
      method.handler(request as never, this as StreamCall<never>);
    }
    core.watchDeadline();
  }
}
