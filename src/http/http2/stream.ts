/**
 * Stream of a connection on the server. The request goes to the consumer, and the answer is sent by
 * these methods. A stream ends exactly once: by `finish`, by `reset`, or by the consumer's
 * `onReset`. Later calls do nothing.
 */

import {
  ErrorCode,
  Flag,
  FRAME_HEADER_BYTES,
  FrameType,
  putFrameHeader,
  type RepeatedBlock,
} from "../../api/http2/index.ts";
import type { Http2Connection } from "./connection.ts";
import type { ReceiveAccount } from "./flow-control.ts";
import { OutputQueue } from "./output-queue.ts";

/** Receiver of a stream's data. */
export interface StreamConsumer {
  /** True for a response that may never end, so that a shutdown must not wait for it. */
  readonly isEndless?: boolean;
  /**
   * Receives the payload bytes[start, end), which must be returned by `stream.credit` when they
   * were used.
   */
  onData(bytes: Buffer, start: number, end: number): void;
  /** Called when the client has sent everything. */
  onEndStream(): void;
  /**
   * Called when the client reset the stream or the connection is closed. Nothing can be sent any
   * more.
   */
  onReset(errorCode: number): void;
  /** Called when the queue is short again after `isFull` was true. */
  onWritable(): void;
}

export interface ChunkEndListener {
  onChunkEnd(): void;
}

/** Size from which on a waiting message keeps its buffer instead of being copied. */
const STEAL_BYTES_MIN = 32 * 1024;

export class Http2Stream implements ReceiveAccount {
  readonly id: number;
  readonly connection: Http2Connection;
  consumer: StreamConsumer | null = null;
  /** True if the peer sent END_STREAM. */
  remoteClosed = false;
  /** True if both sides have ended, or one was reset. */
  dead = false;
  headersSent = false;
  /** Bytes that the peer granted beyond the initial window, minus the sent ones. */
  windowOffset = 0;
  receiveWindow: number;
  returnedBytes = 0;
  /** Announced length of the body, or -1. */
  expectedBytes = -1;
  receivedBytes = 0;
  queue: OutputQueue | null = null;
  /** True after `finish` was called. `trailers` follow the queue. */
  finishing = false;
  trailers: readonly string[] | RepeatedBlock | null = null;
  /** True while the stream is in the connection's line of streams that may send. */
  inLine = false;
  nextInLine: Http2Stream | null = null;
  #drainWanted = false;

  constructor(id: number, connection: Http2Connection, receiveWindow: number) {
    this.id = id;
    this.connection = connection;
    this.receiveWindow = receiveWindow;
  }

  /** Bytes that may be sent now. Negative if the peer lowered the initial window. */
  get sendWindow(): number {
    return this.connection.peerInitialWindow + this.windowOffset;
  }

  get queuedBytes(): number {
    return this.queue === null ? 0 : this.queue.byteCount;
  }

  /** Returns whether the producer should wait for `onWritable`. */
  isFull(): boolean {
    const { limits, answers } = this.connection;
    const { queuedBytes } = this;
    if (queuedBytes < limits.streamQueueHighWaterBytes && (queuedBytes === 0 || !answers.isFull)) {
      return false;
    }
    this.#drainWanted = true;
    return true;
  }

  /** Returns true once, when the queue is short enough for a waiting producer. */
  takeDrain(): boolean {
    if (!this.#drainWanted) return false;
    if (this.queuedBytes * 2 > this.connection.limits.streamQueueHighWaterBytes) return false;
    this.#drainWanted = false;
    return true;
  }

  /** Returns `bytes` to the client's window, because the consumer used them. */
  credit(bytes: number): void {
    this.connection.credit(this, bytes);
  }

  /** Returns whether `bytes` of payload would be sent at once as one frame. */
  fitsNow(bytes: number): boolean {
    const connection = this.connection;
    return (
      this.queuedBytes === 0 &&
      bytes <= this.sendWindow &&
      bytes <= connection.sendWindow &&
      bytes <= connection.peerMaxFrameBytes &&
      connection.out.position <= connection.limits.outputHighWaterBytes
    );
  }

  /** Sends the response headers: name, value, name, value, ... beginning with :status. */
  sendHeaders(fields: readonly string[] | RepeatedBlock, endStream = false): void {
    if (this.dead) return;
    this.headersSent = true;
    this.connection.writeHeaderBlock(this.id, fields, endStream);
    if (endStream) this.connection.closeLocal(this);
  }

  /**
   * Opens a DATA frame, whose payload the caller then writes to connection.out. Returns the frame's
   * offset for `closeData`. Nothing else may be written to the connection in between.
   */
  openData(): number {
    const out = this.connection.beginWrite();
    out.reserve(FRAME_HEADER_BYTES);
    const frameStart = out.position;
    out.position = frameStart + FRAME_HEADER_BYTES;
    return frameStart;
  }

  /**
   * Sends the frame if windows and room allow it, or else queues its payload. With `mayDrop`, it
   * drops a long payload and returns false if too many bytes are waiting.
   */
  closeData(frameStart: number, mayDrop = false): boolean {
    const connection = this.connection;
    const out = connection.out;
    const start = frameStart + FRAME_HEADER_BYTES;
    const length = out.position - start;
    if (this.dead) {
      out.position = frameStart;
      return true;
    }
    if (
      this.queuedBytes === 0 &&
      length <= this.sendWindow &&
      length <= connection.sendWindow &&
      length <= connection.peerMaxFrameBytes &&
      frameStart <= connection.limits.outputHighWaterBytes
    ) {
      putFrameHeader(out.bytes, frameStart, length, FrameType.Data, 0, this.id);
      this.windowOffset -= length;
      connection.sendWindow -= length;
      connection.noteDataSent();
      return true;
    }
    const kept = !mayDrop || length < STEAL_BYTES_MIN || connection.answers.allows(length);
    const end = out.position;
    const bytes = out.bytes;
    out.position = frameStart;
    if (length < STEAL_BYTES_MIN) {
      this.#enqueue(bytes.slice(start, end), 0, length);
      return true;
    }
    const fresh = connection.pool.take();
    out.bytes = fresh;
    out.position = 0;
    out.raw(bytes.subarray(0, frameStart));
    // The buffer goes even if its payload is dropped, because it has grown.
    if (kept) this.#enqueue(bytes, start, end);
    return kept;
  }

  /** Sends bytes[start, end) without a copy. The caller must not change them afterwards. */
  sendBytes(bytes: Uint8Array, start: number, end: number): void {
    if (!this.dead) this.#enqueue(bytes, start, end);
  }

  /** Returns whether a response of this size may wait, or must be dropped because too many do. */
  mayQueue(byteCount: number): boolean {
    return this.dead || byteCount < STEAL_BYTES_MIN || this.connection.answers.allows(byteCount);
  }

  /** Sends many pieces without a copy. The caller must not change them afterwards. */
  sendPieces(pieces: readonly Uint8Array[]): void {
    if (this.dead) return;
    this.queue ??= new OutputQueue();
    const bytesBefore = this.queue.byteCount;
    for (const piece of pieces) this.queue.push(piece);
    this.connection.noteQueued(this, this.queue.byteCount - bytesBefore);
  }

  /** Ends the answer after everything that is queued, with trailers or without. */
  finish(trailers: readonly string[] | RepeatedBlock | null): void {
    if (this.dead || this.finishing) return;
    this.finishing = true;
    this.trailers = trailers;
    if (this.queuedBytes === 0) this.sendEnd();
  }

  /** Writes the end of the answer. The queue is empty. */
  sendEnd(): void {
    const connection = this.connection;
    if (this.trailers !== null) {
      connection.writeHeaderBlock(this.id, this.trailers, true);
    } else {
      const out = connection.beginWrite();
      out.reserve(FRAME_HEADER_BYTES);
      putFrameHeader(out.bytes, out.position, 0, FrameType.Data, Flag.EndStream, this.id);
      out.position += FRAME_HEADER_BYTES;
    }
    connection.closeLocal(this);
  }

  /** Resets the stream without telling the consumer. */
  reset(errorCode: number = ErrorCode.Cancel): void {
    if (!this.dead) this.connection.resetStream(this, errorCode);
  }

  #enqueue(bytes: Uint8Array, start: number, end: number): void {
    if (this.queue === null) this.queue = new OutputQueue();
    this.queue.push(end - start === bytes.length ? bytes : bytes.subarray(start, end));
    this.connection.noteQueued(this, end - start);
  }
}
