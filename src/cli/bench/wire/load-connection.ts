/**
 * Client side of an HTTP/2 connection for calls of one gRPC method, built for little work per call:
 * slot numbers identify the callers, answers are reported in batches, and a successful call
 * allocates nothing.
 *
 * Invariants: each started slot gets exactly one onAnswer, or is listed in onLost. onBatch follows
 * every group of answers, and calls started until then leave in one write.
 */
import type { Socket } from "node:net";
import {
  CLIENT_PREFACE,
  DEFAULT_WINDOW_BYTES,
  Flag,
  FRAME_HEADER_BYTES,
  FrameType,
  HeaderList,
  HpackDecoder,
  HpackResult,
  putNumberFrame,
  putPing,
  putSettings,
  putSettingsAck,
  RepeatedBlock,
  Setting,
  uint31At,
  uint32At,
  WINDOW_BYTES_MAX,
} from "../../../api/http2/index.ts";
import { GrpcCode } from "../../../api/index.ts";
import { statusOf } from "../../../client/index.ts";
import { SendSide } from "./send-side.ts";

const FRAME_BYTES_MAX = 16_384;
const BLOCK_BYTES_MAX = 1 << 17;
/** Window updates are sent after this many bytes: rarely, but long before the window is used up. */
const CREDIT_STEP_BYTES = 1 << 20;
const OK = { code: GrpcCode.OK, message: "" };
const NO_STATUS = { code: GrpcCode.Internal, message: "the response has no gRPC status" };

/** Headers that all requests of a connection share. */
export interface RequestFields {
  readonly path: string;
  readonly authority: string;
  readonly tls: boolean;
  /** Token of the authenticated user, or null. */
  readonly token: string | null;
}

export interface ConnectionOwner {
  /** Called when the server's settings have arrived and calls may start. */
  onReady(connection: LoadConnection): void;
  /** Called when a call ends. `message` is the error text, empty for code 0. */
  onAnswer(connection: LoadConnection, slot: number, code: number, message: string): void;
  /** Called with the bytes of an answer, if the owner defines it. */
  onBytes?(connection: LoadConnection, slot: number, bytes: Buffer, from: number, to: number): void;
  /** Called after all answers of one socket read. Calls started here leave in one write. */
  onBatch(connection: LoadConnection): void;
  /** Called when the connection is lost. `slots` are the calls without an answer. */
  onLost(connection: LoadConnection, slots: readonly number[], reason: string): void;
}

export class LoadConnection {
  readonly #socket: Socket;
  readonly #owner: ConnectionOwner;
  #fields: RequestFields;
  readonly #send: SendSide;
  readonly #decoder = new HpackDecoder(0, BLOCK_BYTES_MAX);
  /** Arrival time of the bytes being handled, in milliseconds of performance.now(). */
  receivedMs = 0;
  #left: Buffer | null = null;
  /** The DATA frame whose payload continues in the next socket read, and its missing bytes. */
  #dataStream = 0;
  #dataFlags = 0;
  #dataMissing = 0;
  #isReady = false;
  /**
   * True when the connection accepts no new calls, because the server is going away or stream ids
   * have run out.
   */
  #retired = false;
  #lost = false;
  /** Header block of the latest successful answer. An equal block needs no decoding. */
  #okBlock: Buffer = Buffer.alloc(0);
  #blockParts: Buffer[] = [];
  #blockBytes = 0;
  #blockStream = 0;
  #blockEnds = false;
  #uncredited = 0;
  readonly #streamUncredited = new Map<number, number>();

  constructor(socket: Socket, fields: RequestFields, owner: ConnectionOwner) {
    this.#socket = socket;
    this.#send = new SendSide(headOf(fields));
    this.#fields = fields;
    this.#owner = owner;
    socket.on("data", (chunk: Buffer) => this.#receive(chunk));
    socket.on("error", (error: Error) => this.#end(error.message));
    socket.on("close", () => this.#end("the server closed the connection"));
    const { out } = this.#send;
    out.raw(Buffer.from(CLIENT_PREFACE, "latin1"));
    putSettings(out, [
      // Each header block can be decoded, or skipped, on its own.
      [Setting.HeaderTableSize, 0],
      [Setting.EnablePush, 0],
      [Setting.InitialWindowSize, WINDOW_BYTES_MAX],
    ]);
    this.#credited(0, WINDOW_BYTES_MAX - DEFAULT_WINDOW_BYTES);
    this.flush();
  }

  get isUsable(): boolean {
    return !this.#retired && !this.#lost && this.#isReady;
  }

  get token(): string | null {
    return this.#fields.token;
  }

  setToken(token: string | null): void {
    this.#fields = { ...this.#fields, token };
    this.#send.head = new RepeatedBlock(headOf(this.#fields));
  }

  get isBusy(): boolean {
    return this.#send.streams.size > 0 || this.#send.waitingCount > 0;
  }

  /**
   * Starts a call with gRPC messages in their envelopes. `isLast` ends the client's side of the
   * stream. The bytes leave with `flush`.
   */
  start(slot: number, messages: Uint8Array, isLast = true): void {
    this.#send.start(slot, messages, isLast);
    if (this.#send.isExhausted) this.#retired = true;
  }

  /** Adds a short message to a call that was started without `isLast`. Returns false if it cannot be sent now. */
  send(slot: number, message: Uint8Array): boolean {
    return this.#send.add(slot, message);
  }

  flush(): void {
    const bytes = this.#send.take();
    if (bytes !== null && !this.#lost) this.#socket.write(bytes);
  }

  /** Closes the connection without notifying the owner. */
  close(): void {
    this.#lost = true;
    this.#socket.destroy();
  }

  /** Closes a connection that no longer answers, and notifies the owner. */
  abandon(reason: string): void {
    this.#end(reason);
  }

  #receive(chunk: Buffer): void {
    this.receivedMs = performance.now();
    let bytes = chunk;
    if (this.#left !== null) {
      bytes = Buffer.concat([this.#left, chunk]);
      this.#left = null;
    }
    let at = this.#dataMissing > 0 ? this.#dataPart(bytes, 0) : 0;
    while (bytes.length - at >= FRAME_HEADER_BYTES && !this.#lost) {
      const length = uint32At(bytes, at) >>> 8;
      if (length > FRAME_BYTES_MAX) {
        this.#end("the server does not support HTTP/2");
        return;
      }
      const next = at + FRAME_HEADER_BYTES + length;
      if (next <= bytes.length) {
        this.#frame(bytes, at, next);
        at = next;
        continue;
      }
      if (bytes[at + 3] !== FrameType.Data || (bytes[at + 4]! & Flag.Padded) !== 0) break;
      this.#dataFlags = bytes[at + 4]!;
      this.#dataStream = uint31At(bytes, at + 5);
      this.#dataMissing = length;
      at = this.#dataPart(bytes, at + FRAME_HEADER_BYTES);
    }
    if (this.#lost) return;
    if (at < bytes.length) this.#left = Buffer.from(bytes.subarray(at));
    this.#owner.onBatch(this);
    this.flush();
    if (this.#retired && !this.isBusy) this.#end("the server terminated the connection");
  }

  /**
   * Handles the available part of a DATA frame that spans socket reads, so that large responses are
   * not copied. Returns the position after that part.
   */
  #dataPart(bytes: Buffer, start: number): number {
    const end = Math.min(bytes.length, start + this.#dataMissing);
    this.#dataMissing -= end - start;
    this.#data(bytes, start, end, this.#dataMissing === 0 ? this.#dataFlags : 0, this.#dataStream);
    return end;
  }

  #frame(bytes: Buffer, at: number, end: number): void {
    const type = bytes[at + 3]!;
    const flags = bytes[at + 4]!;
    const streamId = uint31At(bytes, at + 5);
    const start = at + FRAME_HEADER_BYTES;
    switch (type) {
      case FrameType.Data:
        this.#data(bytes, start, end, flags, streamId);
        break;
      case FrameType.Headers:
        this.#headers(bytes, start, end, flags, streamId);
        break;
      case FrameType.Continuation:
        this.#block(bytes, start, end, flags);
        break;
      case FrameType.ResetStream:
        this.#finish(
          streamId,
          GrpcCode.Unavailable,
          `stream reset, code ${uint32At(bytes, start)}`,
        );
        break;
      case FrameType.Settings:
        if ((flags & Flag.Ack) === 0) this.#settings(bytes, start, end);
        break;
      case FrameType.Ping:
        if ((flags & Flag.Ack) === 0) putPing(this.#send.out, bytes, start, true);
        break;
      case FrameType.GoAway:
        this.#retired = true;
        break;
      case FrameType.WindowUpdate:
        this.#send.addWindow(streamId, uint31At(bytes, start));
        break;
    }
  }

  #data(bytes: Buffer, start: number, end: number, flags: number, streamId: number): void {
    this.#credit(streamId, end - start);
    if (this.#owner.onBytes === undefined && (flags & Flag.EndStream) === 0) return;
    const slot = this.#send.streams.get(streamId);
    if (slot === undefined) return;
    if (this.#owner.onBytes !== undefined) {
      const padded = (flags & Flag.Padded) !== 0;
      const to = padded ? end - bytes[start]! : end;
      this.#owner.onBytes(this, slot, bytes, padded ? start + 1 : start, to);
    }
    if ((flags & Flag.EndStream) !== 0) {
      this.#finish(streamId, NO_STATUS.code, NO_STATUS.message);
    }
  }

  #credit(streamId: number, count: number): void {
    this.#uncredited += count;
    if (this.#uncredited >= CREDIT_STEP_BYTES) {
      this.#credited(0, this.#uncredited);
      this.#uncredited = 0;
    }
    if (this.#owner.onBytes === undefined) return;
    // Only long-lived streams use up enough of their window to need an update.
    const sum = (this.#streamUncredited.get(streamId) ?? 0) + count;
    if (sum >= CREDIT_STEP_BYTES) this.#credited(streamId, sum);
    this.#streamUncredited.set(streamId, sum >= CREDIT_STEP_BYTES ? 0 : sum);
  }

  #credited(streamId: number, count: number): void {
    putNumberFrame(this.#send.out, FrameType.WindowUpdate, streamId, count);
  }

  #headers(bytes: Buffer, start: number, end: number, flags: number, streamId: number): void {
    let from = start;
    let to = end;
    if ((flags & Flag.Padded) !== 0) {
      to -= bytes[from]!;
      from += 1;
    }
    if ((flags & Flag.Priority) !== 0) from += 5;
    const isEnd = (flags & Flag.EndStream) !== 0;
    if ((flags & Flag.EndHeaders) !== 0) {
      // The first headers of an answer hold nothing that the load generator needs.
      if (isEnd) this.#trailers(bytes, from, to, streamId);
      return;
    }
    this.#blockStream = streamId;
    this.#blockEnds = isEnd;
    this.#blockParts = [];
    this.#blockBytes = 0;
    this.#block(bytes, from, to, flags);
  }

  /** Adds a part of a header block that spans several frames. */
  #block(bytes: Buffer, start: number, end: number, flags: number): void {
    this.#blockBytes += end - start;
    if (this.#blockBytes > BLOCK_BYTES_MAX) {
      this.#end("the server sent an unterminated header block");
      return;
    }
    this.#blockParts.push(Buffer.from(bytes.subarray(start, end)));
    if ((flags & Flag.EndHeaders) === 0) return;
    const block = Buffer.concat(this.#blockParts);
    this.#blockParts = [];
    if (this.#blockEnds) this.#trailers(block, 0, block.length, this.#blockStream);
  }

  #trailers(bytes: Buffer, from: number, to: number, streamId: number): void {
    if (this.#isOkBlock(bytes, from, to)) {
      this.#finish(streamId, 0, "");
      return;
    }
    const list = new HeaderList();
    const isRead = this.#decoder.decode(bytes, from, to, list) === HpackResult.Ok;
    const status = isRead ? statusOf(recordOf(list.fields)) : undefined;
    if (status === null) this.#okBlock = Buffer.from(bytes.subarray(from, to));
    const { code, message } = status === undefined ? NO_STATUS : (status ?? OK);
    this.#finish(streamId, code, message);
  }

  #isOkBlock(bytes: Buffer, from: number, to: number): boolean {
    const known = this.#okBlock;
    if (known.length !== to - from || known.length === 0) return false;
    for (let i = 0; i < known.length; i++) {
      if (known[i] !== bytes[from + i]) return false;
    }
    return true;
  }

  #finish(streamId: number, code: number, message: string): void {
    const slot = this.#send.streams.get(streamId);
    if (slot === undefined) return;
    if (this.#send.finish(streamId)) {
      putNumberFrame(this.#send.out, FrameType.ResetStream, streamId, 0);
    }
    if (this.#streamUncredited.size > 0) this.#streamUncredited.delete(streamId);
    this.#owner.onAnswer(this, slot, code, message);
    if (this.#send.waitingCount > 0) this.#send.pump();
  }

  #settings(bytes: Buffer, start: number, end: number): void {
    for (let at = start; at + 6 <= end; at += 6) {
      const value = uint32At(bytes, at + 2);
      const setting = bytes.readUInt16BE(at);
      if (setting === Setting.HeaderTableSize) this.#send.encoder.setPeerTableBytes(value);
      else if (setting === Setting.MaxConcurrentStreams) this.#send.streamsMax = value;
      else if (setting === Setting.InitialWindowSize) this.#send.setStreamWindow(value);
      else if (setting === Setting.MaxFrameSize) this.#send.frameBytesMax = value;
    }
    putSettingsAck(this.#send.out);
    if (!this.#isReady) {
      this.#isReady = true;
      this.#owner.onReady(this);
    }
    this.#send.pump();
  }

  #end(reason: string): void {
    if (this.#lost) return;
    this.#lost = true;
    this.#socket.destroy();
    this.#owner.onLost(this, this.#send.allSlots(), reason);
  }
}

function headOf({ path, authority, tls, token }: RequestFields): string[] {
  return [
    ...[":method", "POST", ":scheme", tls ? "https" : "http"],
    ...[":path", path, ":authority", authority],
    ...["content-type", "application/grpc", "te", "trailers", "user-agent", "cairn-bench"],
    ...(token === null ? [] : ["token", token]),
  ];
}

function recordOf(fields: readonly string[]): Record<string, string> {
  const record: Record<string, string> = {};
  for (let i = 0; i < fields.length; i += 2) record[fields[i]!] = fields[i + 1]!;
  return record;
}
