/**
 * Send buffer of a connection: bytes ready for the socket, and requests that wait until the server
 * allows more streams or data. A request that need not wait is encoded straight into the buffer.
 *
 * Invariants: requests leave in order; only the first waiting request can be partly sent; DATA
 * never exceeds the windows of the connection and the stream, and no frame exceeds the server's
 * limit.
 */

import {
  DEFAULT_WINDOW_BYTES,
  Flag,
  FRAME_HEADER_BYTES,
  FrameType,
  HpackEncoder,
  MIN_MAX_FRAME_BYTES,
  putFrameHeader,
  RepeatedBlock,
  STREAM_ID_MAX,
  writeHeaders,
} from "../../../api/http2/index.ts";
import { ProtoWriter } from "../../../api/index.ts";

const OUTPUT_BYTES = 1 << 16;

interface Waiting {
  readonly slot: number;
  readonly message: Uint8Array;
  readonly isLast: boolean;
  /** 0 until the HEADERS frame is sent. */
  streamId: number;
  sentBytes: number;
  windowBytes: number;
}

export class SendSide {
  /** Maps each open stream to its slot. */
  readonly streams = new Map<number, number>();
  readonly out = new ProtoWriter(OUTPUT_BYTES);
  readonly encoder = new HpackEncoder();
  streamsMax = Number.POSITIVE_INFINITY;
  frameBytesMax = MIN_MAX_FRAME_BYTES;
  #streamWindowBytes = DEFAULT_WINDOW_BYTES;
  #windowBytes = DEFAULT_WINDOW_BYTES;
  #nextStreamId = 1;
  head: RepeatedBlock;
  #waiting: Waiting[] = [];
  /** Windows of the streams that take further messages. */
  readonly #openWindows = new Map<number, number>();

  /** `head` has the names and values of all requests' headers in turns. */
  constructor(head: readonly string[]) {
    this.head = new RepeatedBlock(head);
  }

  get isExhausted(): boolean {
    return this.#nextStreamId > STREAM_ID_MAX;
  }

  /** Number of requests that are not completely sent. */
  get waitingCount(): number {
    return this.#waiting.length;
  }

  /** Slots of all calls without an answer. */
  allSlots(): number[] {
    const unsent = this.#waiting.filter((each) => each.streamId === 0);
    return [...this.streams.values(), ...unsent.map((each) => each.slot)];
  }

  start(slot: number, message: Uint8Array, isLast: boolean): void {
    const length = message.length;
    const isFree = this.#waiting.length === 0 && this.streams.size < this.streamsMax;
    const fits =
      length <= this.#windowBytes &&
      length <= this.#streamWindowBytes &&
      length <= this.frameBytesMax;
    if (isFree && fits) {
      const streamId = this.#open(slot);
      this.#data(streamId, message, 0, length, isLast);
      if (!isLast) this.#openWindows.set(streamId, this.#streamWindowBytes - length);
      return;
    }
    this.#waiting.push({
      slot,
      message: message.slice(),
      isLast,
      streamId: 0,
      sentBytes: 0,
      windowBytes: 0,
    });
    this.pump();
  }

  /** Adds a message to the open stream of a slot. Returns false unless it fits into one frame now. */
  add(slot: number, message: Uint8Array): boolean {
    for (const [streamId, windowBytes] of this.#openWindows) {
      if (this.streams.get(streamId) !== slot) continue;
      if (message.length > Math.min(this.#windowBytes, windowBytes, this.frameBytesMax)) break;
      this.#data(streamId, message, 0, message.length, false);
      this.#openWindows.set(streamId, windowBytes - message.length);
      return true;
    }
    return false;
  }

  /** Sends waiting requests as far as the windows allow. */
  pump(): void {
    while (this.#waiting.length > 0) {
      const first = this.#waiting[0]!;
      if (first.streamId === 0) {
        if (this.streams.size >= this.streamsMax) return;
        first.streamId = this.#open(first.slot);
        first.windowBytes = this.#streamWindowBytes;
      }
      const left = first.message.length - first.sentBytes;
      const allowed = Math.min(this.#windowBytes, first.windowBytes, this.frameBytesMax);
      const count = Math.min(left, allowed);
      if (count <= 0) return;
      this.#data(
        first.streamId,
        first.message,
        first.sentBytes,
        count,
        first.isLast && count === left,
      );
      first.sentBytes += count;
      first.windowBytes -= count;
      if (count < left) continue;
      this.#waiting.shift();
      if (!first.isLast) this.#openWindows.set(first.streamId, first.windowBytes);
    }
  }

  /**
   * Ends a stream. Returns true if its request was not completely sent, in which case the server
   * needs a reset.
   */
  finish(streamId: number): boolean {
    this.streams.delete(streamId);
    if (this.#openWindows.size > 0) this.#openWindows.delete(streamId);
    if (this.#waiting[0]?.streamId !== streamId) return false;
    this.#waiting.shift();
    return true;
  }

  addWindow(streamId: number, increment: number): void {
    if (streamId === 0) this.#windowBytes += increment;
    else if (this.#waiting[0]?.streamId === streamId) this.#waiting[0].windowBytes += increment;
    else this.#growOpenWindow(streamId, increment);
    this.pump();
  }

  setStreamWindow(bytes: number): void {
    const first = this.#waiting[0];
    if (first !== undefined) first.windowBytes += bytes - this.#streamWindowBytes;
    for (const streamId of this.#openWindows.keys()) {
      this.#growOpenWindow(streamId, bytes - this.#streamWindowBytes);
    }
    this.#streamWindowBytes = bytes;
  }

  #growOpenWindow(streamId: number, increment: number): void {
    const windowBytes = this.#openWindows.get(streamId);
    if (windowBytes !== undefined) this.#openWindows.set(streamId, windowBytes + increment);
  }

  /** Returns a copy of the ready bytes, which the socket may keep, or null. */
  take(): Uint8Array | null {
    if (this.out.position === 0) return null;
    const bytes = this.out.finish();
    this.out.reset();
    return bytes;
  }

  #open(slot: number): number {
    const streamId = this.#nextStreamId;
    this.#nextStreamId += 2;
    this.streams.set(streamId, slot);
    writeHeaders(this.out, this.encoder, streamId, this.head, false, this.frameBytesMax);
    return streamId;
  }

  #data(streamId: number, message: Uint8Array, from: number, count: number, isEnd: boolean): void {
    const { out } = this;
    out.reserve(FRAME_HEADER_BYTES + count);
    const flags = isEnd ? Flag.EndStream : 0;
    putFrameHeader(out.bytes, out.position, count, FrameType.Data, flags, streamId);
    out.position += FRAME_HEADER_BYTES;
    out.bytes.set(
      count === message.length ? message : message.subarray(from, from + count),
      out.position,
    );
    out.position += count;
    this.#windowBytes -= count;
  }
}
