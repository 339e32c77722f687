/**
 * A client's HTTP/2 connection to a member in the same process, without a network. The client is
 * slow: it sends a few kilobytes in each turn, and opens its window only when the member has nothing
 * else to do. It keeps only the beginning of each response.
 */
import { EventEmitter } from "node:events";
import type { Socket } from "node:net";
import {
  CLIENT_PREFACE,
  DEFAULT_WINDOW_BYTES,
  ErrorCode,
  Flag,
  FrameType,
  HeaderList,
  HpackDecoder,
} from "../../../src/api/http2/index.ts";
import { Http2Session, type SessionServices } from "../../../src/http/listener/http2-session.ts";
import { BlockWriter, frame, parseFrames, uint32 } from "../../support/http2-peer.ts";
import { uncounted } from "./work-meter.ts";

/**
 * Bytes that the member reads in one turn. A real member ends a long read by the clock, which stands
 * still here.
 */
const CHUNK_BYTES = 2048;
const KEPT_BYTES = 1024;

export interface Request {
  readonly method: string;
  readonly path: string;
  readonly headers: readonly string[];
  readonly body: Uint8Array;
  /** True if the client's side of the stream stays open after the body. */
  readonly staysOpen?: boolean;
  /** Number of bytes to keep of the response, if its beginning is not enough. */
  readonly keptBytes?: number;
}

export class Exchange {
  readonly id: number;
  /** Headers and trailers of the response. */
  readonly headers = new Map<string, string>();
  keptBytes = KEPT_BYTES;
  start = Buffer.alloc(0);
  receivedBytes = 0;
  unacknowledgedBytes = 0;
  isEnded = false;

  constructor(id: number) {
    this.id = id;
  }
}

export class Connection {
  readonly #socket = new EventEmitter();
  readonly #blocks = new BlockWriter();
  readonly #decoder = new HpackDecoder(4096, 1 << 20);
  readonly #open = new Map<number, Exchange>();
  #unsent: Buffer[] = [Buffer.from(CLIENT_PREFACE, "latin1"), frame(FrameType.Settings, 0, 0)];
  #unread: Buffer[] = [];
  #unacknowledgedBytes = 0;
  #nextId = 1;

  constructor(listener: SessionServices) {
    const socket = Object.assign(this.#socket, {
      destroyed: false,
      writableLength: 0,
      isPaused: false,
      pause: () => Object.assign(socket, { isPaused: true }),
      resume: () => Object.assign(socket, { isPaused: false }),
      write: (bytes: Uint8Array) => uncounted(() => this.#unread.push(Buffer.from(bytes)) > 0),
      end: () => socket.destroy(),
      destroy: () => {
        throw new Error("the member closed the connection");
      },
    });
    new Http2Session(listener, socket as unknown as Socket, {
      peerAddress: "127.0.0.1:1",
      peerName: "",
      isVerified: false,
      isTls: false,
      httpVersion: "2",
      requests: listener.pool.requests.open(),
    });
  }

  /** Queues a request. Its body must fit into the member's window for a stream. */
  request({ method, path, headers, body, staysOpen = false, keptBytes }: Request): Exchange {
    const exchange = new Exchange(this.#nextId);
    exchange.keptBytes = keptBytes ?? KEPT_BYTES;
    const { id } = exchange;
    this.#nextId += 2;
    this.#open.set(id, exchange);
    const target = [":method", method, ":scheme", "http", ":path", path];
    const block = this.#blocks.block([...target, ":authority", "localhost:2379", ...headers]);
    const endFlag = (isLast: boolean) => (isLast && !staysOpen ? Flag.EndStream : 0);
    const head = frame(FrameType.Headers, Flag.EndHeaders | endFlag(body.length === 0), id, block);
    this.#unsent.push(head);
    for (let at = 0; at < body.length; at += CHUNK_BYTES) {
      const end = at + CHUNK_BYTES;
      this.#unsent.push(
        frame(FrameType.Data, endFlag(end >= body.length), id, body.subarray(at, end)),
      );
    }
    return exchange;
  }

  cancel({ id }: Exchange): void {
    if (!this.#open.delete(id)) return;
    this.#unsent.push(frame(FrameType.ResetStream, 0, id, uint32(ErrorCode.Cancel)));
  }

  /** Passes the next frame to the member. Returns false if there is none. */
  send(): boolean {
    if (this.#socket.isPaused || this.#unsent.length === 0) return false;
    const chunk = uncounted(() => this.#unsent.shift());
    this.#socket.emit("data", chunk);
    return true;
  }

  /** Reads what the member has written. */
  receive(): void {
    if (this.#unread.length === 0) return;
    const frames = parseFrames(Buffer.concat(this.#unread));
    this.#unread = [];
    for (const { type, flags, streamId, payload } of frames) {
      const exchange = this.#open.get(streamId) ?? new Exchange(streamId);
      if (type === FrameType.Data) this.#readData(exchange, payload);
      else if (type === FrameType.Headers) this.#readHeaders(exchange, payload);
      else if (type === FrameType.ResetStream) exchange.headers.set("reset", payload.toHex());
      else if (type === FrameType.GoAway) throw new Error(`GOAWAY: ${payload.subarray(8)}`);
      else {
        const needsAck = (type === FrameType.Ping || type === FrameType.Settings) && flags === 0;
        const echo = type === FrameType.Ping ? payload : [];
        if (needsAck) this.#unsent.push(frame(type, Flag.Ack, 0, echo));
        continue;
      }
      if (type !== FrameType.ResetStream && (flags & Flag.EndStream) === 0) continue;
      exchange.isEnded = true;
      this.#open.delete(streamId);
    }
  }

  /** Lets the member send more. Returns false if it cannot be waiting for that. */
  openWindows(): boolean {
    if (this.#unacknowledgedBytes === 0) return false;
    const update = (id: number, bytes: number) =>
      frame(FrameType.WindowUpdate, 0, id, uint32(bytes));
    const updates = [update(0, this.#unacknowledgedBytes)];
    this.#unacknowledgedBytes = 0;
    for (const exchange of this.#open.values()) {
      if (exchange.unacknowledgedBytes < DEFAULT_WINDOW_BYTES / 2) continue;
      updates.push(update(exchange.id, exchange.unacknowledgedBytes));
      exchange.unacknowledgedBytes = 0;
    }
    this.#unsent.push(Buffer.concat(updates));
    return true;
  }

  #readData(exchange: Exchange, payload: Buffer): void {
    const room = exchange.keptBytes - exchange.start.length;
    if (room > 0) exchange.start = Buffer.concat([exchange.start, payload.subarray(0, room)]);
    exchange.receivedBytes += payload.length;
    exchange.unacknowledgedBytes += payload.length;
    this.#unacknowledgedBytes += payload.length;
  }

  #readHeaders({ headers }: Exchange, payload: Buffer): void {
    const list = new HeaderList();
    this.#decoder.decode(payload, 0, payload.length, list);
    for (let i = 0; i < list.fields.length; i += 2) headers.set(list.fields[i], list.fields[i + 1]);
  }
}
